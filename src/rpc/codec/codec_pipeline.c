#include "rpc/codec/codec_pipeline.h"

#include "base/check.h"
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"
#include "rpc/codec/fields.h"

#include "phalanx/v1/kv.upb.h"

#include <stdlib.h>

/* Room for a part without its strings. */
#define BLOCK_BYTES 1024

/* What a part takes beside its strings: tags, lengths and numbers, each of at most 10 bytes, and
 * the same of the messages around it. */
#define HEAD_BYTES_MAX ((size_t)160)

/* ---- Parts ----------------------------------------------------------------------------------- */

phalanx_v1_PipelinedRequest *rpc__pipelined_request_make(const struct rpc__pipelined_request *from,
                                                         upb_Arena *arena) {
    phalanx_v1_PipelinedRequest *to = phalanx_v1_PipelinedRequest_new(arena);
    CHECK(to != NULL);
    phalanx_v1_PipelinedRequest_set_id(to, from->id);
    phalanx_v1_PipelinedRequest_set_method(to, rpc__view_of(from->method));
    phalanx_v1_PipelinedRequest_set_message(to, rpc__view_of(from->message));
    phalanx_v1_PipelinedRequest_set_timeout_ms(to, from->timeout_ms);
    phalanx_v1_PipelinedRequest_set_caller(to, rpc__view_of(from->caller));
    phalanx_v1_PipelinedRequest_set_sender(to, rpc__view_of(from->sender));
    return to;
}

phalanx_v1_PipelinedResponse *
rpc__pipelined_response_make(const struct rpc__pipelined_response *from, upb_Arena *arena) {
    phalanx_v1_PipelinedResponse *to = phalanx_v1_PipelinedResponse_new(arena);
    CHECK(to != NULL);
    phalanx_v1_PipelinedResponse_set_id(to, from->id);
    phalanx_v1_PipelinedResponse_set_message(to, rpc__view_of(from->message));
    phalanx_v1_PipelinedResponse_set_has_more(to, from->has_more);
    phalanx_v1_PipelinedResponse_set_code(to, from->code);
    phalanx_v1_PipelinedResponse_set_detail(to, rpc__view_of(from->detail));
    phalanx_v1_PipelinedResponse_set_not_applied(to, from->is_not_applied);
    phalanx_v1_PipelinedResponse_set_index(to, from->index);
    phalanx_v1_PipelinedResponse_set_term(to, from->term);
    phalanx_v1_PipelinedResponse_set_cluster_id(to, from->cluster_id);
    return to;
}

size_t rpc__pipelined_request_bytes_max(const struct rpc__pipelined_request *request) {
    return HEAD_BYTES_MAX + request->method.len + request->message.len + request->caller.len +
           request->sender.len;
}

size_t rpc__pipelined_response_bytes_max(const struct rpc__pipelined_response *response) {
    return HEAD_BYTES_MAX + response->message.len + response->detail.len;
}

void rpc__pipelined_request_take(const phalanx_v1_PipelinedRequest *from,
                                 struct rpc__pipelined_request *ret_request) {
    *ret_request = (struct rpc__pipelined_request){
        .id = phalanx_v1_PipelinedRequest_id(from),
        .method = rpc__bytes_of(phalanx_v1_PipelinedRequest_method(from)),
        .message = rpc__bytes_of(phalanx_v1_PipelinedRequest_message(from)),
        .timeout_ms = phalanx_v1_PipelinedRequest_timeout_ms(from),
        .caller = rpc__bytes_of(phalanx_v1_PipelinedRequest_caller(from)),
        .sender = rpc__bytes_of(phalanx_v1_PipelinedRequest_sender(from)),
    };
}

void rpc__pipelined_response_take(const phalanx_v1_PipelinedResponse *from,
                                  struct rpc__pipelined_response *ret_response) {
    *ret_response = (struct rpc__pipelined_response){
        .id = phalanx_v1_PipelinedResponse_id(from),
        .message = rpc__bytes_of(phalanx_v1_PipelinedResponse_message(from)),
        .has_more = phalanx_v1_PipelinedResponse_has_more(from),
        .code = phalanx_v1_PipelinedResponse_code(from),
        .detail = rpc__bytes_of(phalanx_v1_PipelinedResponse_detail(from)),
        .is_not_applied = phalanx_v1_PipelinedResponse_not_applied(from),
        .index = phalanx_v1_PipelinedResponse_index(from),
        .term = phalanx_v1_PipelinedResponse_term(from),
        .cluster_id = phalanx_v1_PipelinedResponse_cluster_id(from),
    };
}

/* ---- Messages -------------------------------------------------------------------------------- */

static char *serialize_response(const void *message, upb_Arena *arena, size_t *ret_size) {
    return phalanx_v1_PipelineResponse_serialize(message, arena, ret_size);
}

grpc_slice rpc__pipeline_response_encode(const struct rpc__pipelined_response *response) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    phalanx_v1_PipelineResponse *message = phalanx_v1_PipelineResponse_new(arena);
    CHECK(message != NULL);
    phalanx_v1_PipelinedResponse **parts =
        phalanx_v1_PipelineResponse_resize_responses(message, 1, arena);
    CHECK(parts != NULL);
    parts[0] = rpc__pipelined_response_make(response, arena);
    grpc_slice slice =
        rpc__encode(message, serialize_response, rpc__pipelined_response_bytes_max(response));
    upb_Arena_Free(arena);
    return slice;
}

struct rpc__pipelined {
    upb_Arena *arena;
    const phalanx_v1_PipelinedRequest *const *requests;
    size_t count;
    size_t next;
    struct bytes portion;    /* of the message, which `requests` were parsed from */
    struct wire_reader rest; /* requests that are not parsed yet */
};

static struct rpc__pipelined *pipelined_new(void) {
    struct rpc__pipelined *pipelined = calloc(1, sizeof *pipelined);
    CHECK(pipelined != NULL);
    pipelined->arena = upb_Arena_New();
    CHECK(pipelined->arena != NULL);
    return pipelined;
}

void rpc__pipelined_free(struct rpc__pipelined *pipelined) {
    if (pipelined == NULL)
        return;
    upb_Arena_Free(pipelined->arena);
    free(pipelined);
}

/* Requests that are parsed at a time. */
#define PORTION_REQUESTS 2048

/* Any sequence of a message's fields is a message too. */
static bool parse_portion(struct rpc__pipelined *pipelined) {
    struct wire_reader *rest = &pipelined->rest;
    struct bytes portion = bytes_of(rest->data, rest->len);
    struct rpc__field field;
    for (size_t i = 0; i < PORTION_REQUESTS && rpc__field_next(rest, &field); i++)
        continue;
    if (rest->has_failed)
        return false;
    portion.len -= rest->len;
    pipelined->portion = portion;
    const phalanx_v1_PipelineRequest *message =
        RPC__PARSE(phalanx_v1_PipelineRequest, portion, pipelined->arena);
    if (message != NULL)
        pipelined->requests = phalanx_v1_PipelineRequest_requests(message, &pipelined->count);
    return message != NULL;
}

static bool parse_next_portion(struct rpc__pipelined *pipelined) {
    upb_Arena_Free(pipelined->arena);
    pipelined->arena = upb_Arena_New();
    CHECK(pipelined->arena != NULL);
    pipelined->next = pipelined->count = 0;
    return parse_portion(pipelined);
}

/* No request of a malformed message begins, so one of several portions is parsed twice. */
struct rpc__pipelined *rpc__pipeline_request_parse(struct bytes body) {
    struct rpc__pipelined *pipelined = pipelined_new();
    pipelined->rest = wire_reader_of(body);
    bool is_valid = parse_portion(pipelined);
    if (is_valid && pipelined->rest.len == 0)
        return pipelined;
    while (is_valid && pipelined->rest.len > 0)
        is_valid = parse_next_portion(pipelined);
    if (!is_valid) {
        rpc__pipelined_free(pipelined);
        return NULL;
    }
    pipelined->rest = wire_reader_of(body);
    pipelined->count = 0;
    return pipelined;
}

bool rpc__pipelined_next_request(struct rpc__pipelined *pipelined,
                                 struct rpc__pipelined_request *ret_request) {
    while (pipelined->next == pipelined->count)
        if (pipelined->rest.len == 0 || !parse_next_portion(pipelined))
            return false;
    rpc__pipelined_request_take(pipelined->requests[pipelined->next++], ret_request);
    ret_request->message =
        rpc__bytes_in_body(pipelined->portion, (const char *)ret_request->message.data,
                           ret_request->message.len);
    return true;
}
