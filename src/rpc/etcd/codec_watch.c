#include "rpc/etcd/codec_watch.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"
#include "rpc/etcd/codec.h"

#include "etcd/header.upb.h"
#include "etcd/mvccpb.upb.h"
#include "etcd/watch.upb.h"

/* A message without events is built, and encoded, in a block on the stack. */
#define BLOCK_BYTES 1024

/* ---- Requests -------------------------------------------------------------------------------- */

static struct watch_wish read_create(struct bytes message,
                                     const etcdserverpb_WatchCreateRequest *create) {
    upb_StringView key = etcdserverpb_WatchCreateRequest_key(create);
    upb_StringView end = etcdserverpb_WatchCreateRequest_range_end(create);
    size_t filter_count = 0;
    const int32_t *filters = etcdserverpb_WatchCreateRequest_filters(create, &filter_count);
    struct watch_wish wish = {
        .id = etcdserverpb_WatchCreateRequest_watch_id(create),
        .span = {.key = rpc__bytes_in_body(message, key.data, key.size),
                 .end = rpc__bytes_in_body(message, end.data, end.size)},
        .from = etcdserverpb_WatchCreateRequest_start_revision(create),
        .wants_previous = etcdserverpb_WatchCreateRequest_prev_kv(create),
        .wants_progress = etcdserverpb_WatchCreateRequest_progress_notify(create),
        .wants_fragments = etcdserverpb_WatchCreateRequest_fragment(create),
    };
    for (size_t i = 0; i < filter_count; i++) {
        wish.drops_puts |= filters[i] == etcdserverpb_WatchCreateRequest_NOPUT;
        wish.drops_deletes |= filters[i] == etcdserverpb_WatchCreateRequest_NODELETE;
    }
    return wish;
}

static enum rpc__etcd_watch_kind read_request(struct bytes message,
                                              const etcdserverpb_WatchRequest *request,
                                              struct watch_wish *wish) {
    if (etcdserverpb_WatchRequest_has_create_request(request)) {
        *wish = read_create(message, etcdserverpb_WatchRequest_create_request(request));
        return RPC__ETCD_WATCH_CREATE;
    }
    if (etcdserverpb_WatchRequest_has_cancel_request(request)) {
        wish->id = etcdserverpb_WatchCancelRequest_watch_id(
            etcdserverpb_WatchRequest_cancel_request(request));
        return RPC__ETCD_WATCH_CANCEL;
    }
    return etcdserverpb_WatchRequest_has_progress_request(request) ? RPC__ETCD_WATCH_PROGRESS
                                                                   : RPC__ETCD_WATCH_NOTHING;
}

bool rpc__etcd_watch_decode(struct bytes message, enum rpc__etcd_watch_kind *ret_kind,
                            struct watch_wish *ret_wish) {
    struct rpc__parser parser;
    upb_Arena *arena = rpc__parser_init(&parser, RPC__PARSED_BYTES_MAX(message));
    const etcdserverpb_WatchRequest *request =
        RPC__PARSE(etcdserverpb_WatchRequest, message, arena);
    if (request != NULL)
        *ret_kind = read_request(message, request, ret_wish);
    upb_Arena_Free(arena); /* the strings lie in `message` */
    return request != NULL;
}

/* ---- Answers --------------------------------------------------------------------------------- */

static grpc_slice serialize(const etcdserverpb_WatchResponse *response, upb_Arena *arena) {
    size_t size = 0;
    char *data = etcdserverpb_WatchResponse_serialize(response, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

static void fill_header(etcdserverpb_ResponseHeader *header, const struct rpc_watch *watch,
                        int64_t revision) {
    CHECK(header != NULL);
    etcdserverpb_ResponseHeader_set_cluster_id(header, watch->cluster_id);
    etcdserverpb_ResponseHeader_set_member_id(header, watch->member_id);
    etcdserverpb_ResponseHeader_set_revision(header, revision);
}

grpc_slice rpc__etcd_watch_encode(const struct rpc_watch *watch, const struct watch_answer *answer,
                                  bool is_fragment) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    etcdserverpb_WatchResponse *response = etcdserverpb_WatchResponse_new(arena);
    bool is_refused = answer->kind == WATCH_REFUSED;
    CHECK(response != NULL);
    fill_header(etcdserverpb_WatchResponse_mutable_header(response, arena), watch,
                answer->revision);
    etcdserverpb_WatchResponse_set_watch_id(response, answer->id);
    etcdserverpb_WatchResponse_set_created(response, answer->kind == WATCH_CREATED || is_refused);
    etcdserverpb_WatchResponse_set_canceled(response, answer->kind == WATCH_CANCELLED ||
                                                          answer->kind == WATCH_COMPACTED ||
                                                          is_refused);
    etcdserverpb_WatchResponse_set_compact_revision(response, answer->compact_revision);
    if (is_refused)
        etcdserverpb_WatchResponse_set_cancel_reason(response,
                                                     upb_StringView_FromString(answer->reason));
    etcdserverpb_WatchResponse_set_fragment(response, is_fragment);
    return serialize(response, arena);
}

static mvccpb_Event *make_event(const struct kv_event *from, bool has_previous, upb_Arena *arena) {
    mvccpb_Event *event = mvccpb_Event_new(arena);
    CHECK(event != NULL);
    mvccpb_Event_set_type(event, from->is_delete ? mvccpb_Event_DELETE : mvccpb_Event_PUT);
    mvccpb_Event_set_kv(event, rpc__etcd_item_make(&from->item, arena));
    if (has_previous && from->has_previous)
        mvccpb_Event_set_prev_kv(event, rpc__etcd_item_make(&from->previous, arena));
    return event;
}

grpc_slice rpc__etcd_watch_encode_events(const struct kv_event *const *events, size_t count,
                                         bool has_previous) {
    upb_Arena *arena = upb_Arena_New();
    etcdserverpb_WatchResponse *response = etcdserverpb_WatchResponse_new(arena);
    CHECK(response != NULL);
    mvccpb_Event **list = etcdserverpb_WatchResponse_resize_events(response, count, arena);
    CHECK(list != NULL);
    for (size_t i = 0; i < count; i++)
        list[i] = make_event(events[i], has_previous, arena);
    return serialize(response, arena);
}
