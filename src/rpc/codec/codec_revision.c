/* RaiseRevisionRequest. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__floor_encode(const struct revision_floor *floor) {
    struct rpc__map m;
    phalanx_v1_RaiseRevisionRequest *message = RPC__MAP_NEW(&m, RaiseRevisionRequest);
    RPC__SET(RaiseRevisionRequest, revision, floor->revision);
    RPC__SET(RaiseRevisionRequest, compact, floor->compacts);
    return rpc__map_encode(&m);
}

const char *rpc__floor_decode(struct bytes body, struct revision_floor *ret_floor) {
    struct rpc__map m;
    const phalanx_v1_RaiseRevisionRequest *message = RPC__MAP_PARSE(&m, RaiseRevisionRequest, body);
    ret_floor->revision = RPC__GET(RaiseRevisionRequest, revision);
    ret_floor->compacts = RPC__GET(RaiseRevisionRequest, compact);
    return rpc__map_finish(&m);
}
