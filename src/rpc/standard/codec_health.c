#include "rpc/standard/codec_health.h"

#include "base/check.h"
#include "rpc/codec/codec_map.h"

#include "grpc/health/v1/health.upb.h"

_Static_assert((int)RPC__HEALTH_UNKNOWN == grpc_health_v1_HealthCheckResponse_UNKNOWN &&
                   (int)RPC__HEALTH_SERVING == grpc_health_v1_HealthCheckResponse_SERVING &&
                   (int)RPC__HEALTH_NOT_SERVING == grpc_health_v1_HealthCheckResponse_NOT_SERVING &&
                   (int)RPC__HEALTH_SERVICE_UNKNOWN ==
                       grpc_health_v1_HealthCheckResponse_SERVICE_UNKNOWN,
               "the protocol's values");

bool rpc__health_decode(struct bytes body, struct bytes *ret_service) {
    upb_Arena *arena = upb_Arena_New();
    const grpc_health_v1_HealthCheckRequest *request =
        RPC__PARSE(grpc_health_v1_HealthCheckRequest, body, arena);
    if (request != NULL) {
        upb_StringView service = grpc_health_v1_HealthCheckRequest_service(request);
        *ret_service = rpc__bytes_in_body(body, service.data, service.size);
    }
    upb_Arena_Free(arena);
    return request != NULL;
}

grpc_slice rpc__health_encode(enum rpc__health_status status) {
    struct rpc__map m;
    grpc_health_v1_HealthCheckResponse *response =
        RPC__MAP_NEW_OF(&m, grpc_health_v1_HealthCheckResponse);
    grpc_health_v1_HealthCheckResponse_set_status(response, (int32_t)status);
    return rpc__map_encode(&m);
}
