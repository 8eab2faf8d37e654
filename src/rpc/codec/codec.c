#include "rpc/codec/codec.h"

#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/cluster.upb.h"

/* Room for any request's own fields; only a client that sends unknown ones makes us allocate. */
#define BLOCK_BYTES 1024

static void point_into(struct bytes body, struct bytes *string) {
    *string = rpc__view_in_body(body, rpc__view_of(*string));
}

bool rpc__decode_request(enum kv_operation operation, struct bytes body,
                         struct kv_request *ret_request) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    *ret_request = (struct kv_request){.operation = operation};
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    struct rpc__map m = {.is_decoding = true, .arena = arena};
    rpc__map_kv_request(&m, body, ret_request);
    point_into(body, &ret_request->key); /* as the strings must outlive the arena */
    point_into(body, &ret_request->value);
    point_into(body, &ret_request->end);
    for (size_t i = 0; ret_request->changes != NULL && i < ret_request->change_count; i++)
        point_into(body, (struct bytes *)&ret_request->changes[i].key);
    return rpc__map_finish(&m) == NULL;
}

bool rpc__decode_empty(struct bytes body) {
    upb_Arena *arena = upb_Arena_New();
    bool is_ok = RPC__PARSE(phalanx_v1_StatusRequest, body, arena) != NULL;
    upb_Arena_Free(arena);
    return is_ok;
}
