#include "rpc/codec/codec_pipeline.h"

#include "base/check.h"
#include "rpc/codec/codec_map.h"
#include "rpc/codec/fields.h"

#include "phalanx/v1/kv.upb.h"

#include <stdlib.h>

/* Arena space for one pipelined response, excluding its strings. */
#define BLOCK_BYTES 1024

/* The encoded size of a pipelined request or response without its strings: tags, lengths and
 * numbers of at most 10 bytes each, including those of the enclosing messages. */
#define HEAD_BYTES_MAX ((size_t)160)

/* PipelineResponse.responses and PipelinedResponse.message, both length-delimited. */
#define RESPONSES_TAG (1 << 3 | 2)
#define MESSAGE_TAG (2 << 3 | 2)

/* ---- Parts ----------------------------------------------------------------------------------- */

void rpc__map_request(struct rpc__map *m, phalanx_v1_PipelinedRequest *message,
                      struct rpc__pipelined_request *request) {
    RPC__MAP(PipelinedRequest, id, request->id);
    RPC__MAP_BYTES(PipelinedRequest, method, request->method);
    RPC__MAP_BYTES(PipelinedRequest, message, request->message);
    RPC__MAP(PipelinedRequest, timeout_ms, request->timeout_ms);
    RPC__MAP_BYTES(PipelinedRequest, caller, request->caller);
    RPC__MAP_BYTES(PipelinedRequest, sender, request->sender);
}

void rpc__map_response(struct rpc__map *m, phalanx_v1_PipelinedResponse *message,
                       struct rpc__pipelined_response *response) {
    RPC__MAP(PipelinedResponse, id, response->id);
    RPC__MAP_BYTES(PipelinedResponse, message, response->message);
    RPC__MAP(PipelinedResponse, has_more, response->has_more);
    RPC__MAP(PipelinedResponse, code, response->code);
    RPC__MAP_BYTES(PipelinedResponse, detail, response->detail);
    RPC__MAP(PipelinedResponse, not_applied, response->is_not_applied);
    RPC__MAP(PipelinedResponse, index, response->index);
    RPC__MAP(PipelinedResponse, term, response->term);
    RPC__MAP(PipelinedResponse, cluster_id, response->cluster_id);
}

size_t rpc__pipelined_request_bytes_max(const struct rpc__pipelined_request *request) {
    return HEAD_BYTES_MAX + request->method.len + request->message.len + request->caller.len +
           request->sender.len;
}

size_t rpc__pipelined_response_bytes_max(const struct rpc__pipelined_response *response) {
    return HEAD_BYTES_MAX + response->message.len + response->detail.len;
}

/* ---- Messages -------------------------------------------------------------------------------- */

static void put_response(struct wire_writer *w, struct bytes fields, struct bytes message) {
    wire_put(w, fields.data, fields.len);
    if (message.len > 0) {
        wire_put_u8(w, MESSAGE_TAG);
        wire_put_bytes(w, message);
    }
}

static void put_responses(struct wire_writer *w, struct bytes fields, struct bytes message) {
    struct wire_writer counter = wire_counter();
    put_response(&counter, fields, message);
    wire_put_u8(w, RESPONSES_TAG);
    wire_put_varint(w, counter.len);
    put_response(w, fields, message);
}

/* upb encodes all fields but the message. Its buffer is a power of two, and an unread response
 * would hold up to twice the memory that it is charged for. */
grpc_slice rpc__pipeline_response_encode(const struct rpc__pipelined_response *response) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    struct rpc__pipelined_response head = *response;
    head.message = bytes_of(NULL, 0);
    phalanx_v1_PipelinedResponse *mapped = rpc__allocated(phalanx_v1_PipelinedResponse_new(arena));
    rpc__map_response(&(struct rpc__map){.arena = arena}, mapped, &head);
    struct bytes fields = {0};
    fields.data =
        rpc__allocated(phalanx_v1_PipelinedResponse_serialize(mapped, arena, &fields.len));

    struct wire_writer counter = wire_counter();
    put_responses(&counter, fields, response->message);
    grpc_slice slice = grpc_slice_malloc_large(counter.len);
    struct wire_writer writer = wire_writer_of(GRPC_SLICE_START_PTR(slice), counter.len);
    put_responses(&writer, fields, response->message);
    upb_Arena_Free(arena);
    return slice;
}

struct rpc__pipelined {
    upb_Arena *arena;
    const phalanx_v1_PipelinedRequest *const *requests;
    size_t count;
    size_t next;
    struct bytes portion;    /* the part of the message that `requests` were parsed from */
    struct wire_reader rest; /* requests that are not parsed yet */
};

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

/* No request of a malformed message may start, so a multi-portion message is parsed twice. */
struct rpc__pipelined *rpc__pipeline_request_parse(struct bytes body) {
    struct rpc__pipelined *pipelined = rpc__allocated(calloc(1, sizeof *pipelined));
    pipelined->arena = rpc__allocated(upb_Arena_New());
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
    rpc__map_request(&(struct rpc__map){.is_decoding = true},
                     (void *)pipelined->requests[pipelined->next++], ret_request);
    ret_request->message =
        rpc__bytes_in_body(pipelined->portion, (const char *)ret_request->message.data,
                           ret_request->message.len);
    return true;
}
