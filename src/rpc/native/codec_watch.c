#include "rpc/native/codec_watch.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/kv.upb.h"

bool rpc__watch_decode(struct bytes body, struct rpc__watch_request *ret_request) {
    upb_Arena *arena = upb_Arena_New();
    CHECK(arena != NULL);
    const phalanx_v1_WatchRequest *request = RPC__PARSE(phalanx_v1_WatchRequest, body, arena);
    if (request != NULL) {
        upb_StringView key = phalanx_v1_WatchRequest_key(request);
        ret_request->key = rpc__bytes_in_body(body, key.data, key.size);
        ret_request->is_prefix = phalanx_v1_WatchRequest_prefix(request);
        ret_request->from = phalanx_v1_WatchRequest_from_revision(request);
    }
    upb_Arena_Free(arena);
    return request != NULL;
}

static grpc_slice serialize(const phalanx_v1_WatchResponse *response, upb_Arena *arena) {
    size_t size = 0;
    char *data = phalanx_v1_WatchResponse_serialize(response, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

grpc_slice rpc__watch_encode_revision(int64_t revision) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_WatchResponse *response = phalanx_v1_WatchResponse_new(arena);
    CHECK(response != NULL);
    phalanx_v1_WatchResponse_set_revision(response, revision);
    return serialize(response, arena);
}

grpc_slice rpc__watch_encode_events(const struct kv_event *const *events, size_t count,
                                    bool has_previous) {
    (void)has_previous; /* the message has no place for them */
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_WatchResponse *response = phalanx_v1_WatchResponse_new(arena);
    CHECK(response != NULL);
    phalanx_v1_Change **changes = phalanx_v1_WatchResponse_resize_changes(response, count, arena);
    CHECK(changes != NULL);
    for (size_t i = 0; i < count; i++) {
        changes[i] = phalanx_v1_Change_new(arena);
        CHECK(changes[i] != NULL);
        phalanx_v1_Change_set_deleted(changes[i], events[i]->is_delete);
        phalanx_v1_Change_set_item(changes[i], rpc__item_make(&events[i]->item, arena));
    }
    return serialize(response, arena);
}
