#include "rpc/codec/codec.h"

#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/cluster.upb.h"

static void point_into(struct bytes body, struct bytes *string) {
    *string = rpc__view_in_body(body, rpc__view_of(*string));
}

bool rpc__decode_request(enum kv_operation operation, struct bytes body,
                         struct kv_request *ret_request) {
    struct rpc__parser parser;
    *ret_request = (struct kv_request){.operation = operation};
    upb_Arena *arena = rpc__parser_init(&parser, RPC__PARSED_BYTES_MAX(body));
    struct rpc__map m = {.is_decoding = true, .arena = arena};
    rpc__map_kv_request(&m, body, ret_request);
    point_into(body, &ret_request->key); /* as the strings must outlive the arena */
    point_into(body, &ret_request->value);
    point_into(body, &ret_request->end);
    point_into(body, &ret_request->prefix);
    point_into(body, &ret_request->delimiter);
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
