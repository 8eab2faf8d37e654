/* The messages of GetPage. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

bool rpc__page_response_decode(struct bytes body, struct bytes *ret_response) {
    struct rpc__map m;
    const phalanx_v1_GetPageResponse *message = RPC__MAP_PARSE(&m, GetPageResponse, body);
    *ret_response = rpc__view_in_body(body, RPC__GET(GetPageResponse, http_response));
    return rpc__map_finish(&m) == NULL;
}

grpc_slice rpc__page_request_encode(struct bytes request) {
    struct rpc__map m;
    phalanx_v1_GetPageRequest *message = RPC__MAP_NEW(&m, GetPageRequest);
    RPC__SET(GetPageRequest, http_request, rpc__view_of(request));
    return rpc__map_encode(&m);
}

bool rpc__page_request_decode(struct bytes body, struct bytes *ret_request) {
    struct rpc__map m;
    const phalanx_v1_GetPageRequest *message = RPC__MAP_PARSE(&m, GetPageRequest, body);
    *ret_request = rpc__view_in_body(body, RPC__GET(GetPageRequest, http_request));
    return rpc__map_finish(&m) == NULL;
}

grpc_slice rpc__page_response_encode(struct bytes response) {
    struct rpc__map m;
    phalanx_v1_GetPageResponse *message = RPC__MAP_NEW(&m, GetPageResponse);
    RPC__SET(GetPageResponse, http_response, rpc__view_of(response));
    return rpc__map_encode(&m);
}
