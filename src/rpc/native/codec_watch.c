#include "rpc/native/codec_watch.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/kv.upb.h"

bool rpc__watch_decode(struct bytes body, struct rpc__watch_request *ret_request) {
    struct rpc__map m;
    const phalanx_v1_WatchRequest *message = RPC__MAP_PARSE(&m, WatchRequest, body);
    ret_request->key = rpc__view_in_body(body, RPC__GET(WatchRequest, key));
    ret_request->is_prefix = RPC__GET(WatchRequest, prefix);
    ret_request->from = RPC__GET(WatchRequest, from_revision);
    return rpc__map_finish(&m) == NULL;
}

grpc_slice rpc__watch_encode_revision(int64_t revision) {
    struct rpc__map m;
    phalanx_v1_WatchResponse_set_revision(RPC__MAP_NEW(&m, WatchResponse), revision);
    return rpc__map_encode(&m);
}

grpc_slice rpc__watch_encode_events(const struct kv_event *const *events, size_t count,
                                    bool has_previous) {
    (void)has_previous; /* WatchResponse has no field for previous values */
    struct rpc__map m;
    phalanx_v1_WatchResponse *response = RPC__MAP_NEW(&m, WatchResponse);
    phalanx_v1_Change **changes = phalanx_v1_WatchResponse_resize_changes(response, count, m.arena);
    CHECK(changes != NULL);
    for (size_t i = 0; i < count; i++) {
        changes[i] = phalanx_v1_Change_new(m.arena);
        CHECK(changes[i] != NULL);
        phalanx_v1_Change_set_deleted(changes[i], events[i]->is_delete);
        phalanx_v1_Change_set_item(changes[i], rpc__item_make(&events[i]->item, m.arena));
    }
    return rpc__map_encode(&m);
}
