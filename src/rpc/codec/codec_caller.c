/* GetCallerResponse. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static void map_caller(struct rpc__map *m, phalanx_v1_GetCallerResponse *message,
                       struct rpc_caller *caller) {
    RPC__MAP(GetCallerResponse, auth_enabled, caller->has_auth);
    RPC__MAP_BYTES(GetCallerResponse, user, caller->user);
    RPC__MAP(GetCallerResponse, token_expires_at_s, caller->token_expires_at_s);
}

grpc_slice rpc__caller_encode(const struct rpc_caller *caller) {
    struct rpc__map m;
    struct rpc_caller copy = *caller;
    map_caller(&m, RPC__MAP_NEW(&m, GetCallerResponse), &copy);
    return rpc__map_encode(&m);
}

bool rpc__caller_decode(struct bytes body, struct rpc_caller *ret_caller) {
    struct rpc__map m;
    map_caller(&m, RPC__MAP_PARSE(&m, GetCallerResponse, body), ret_caller);
    ret_caller->user = rpc__view_in_body(body, rpc__view_of(ret_caller->user));
    return rpc__map_finish(&m) == NULL;
}
