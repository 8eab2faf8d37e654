#include "rpc/codec/codec_revision.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__floor_encode(const struct revision_floor *floor) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_RaiseRevisionRequest *request = phalanx_v1_RaiseRevisionRequest_new(arena);
    size_t size = 0;
    CHECK(request != NULL);
    phalanx_v1_RaiseRevisionRequest_set_revision(request, floor->revision);
    phalanx_v1_RaiseRevisionRequest_set_compact(request, floor->compacts);
    const char *data = phalanx_v1_RaiseRevisionRequest_serialize(request, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

const char *rpc__floor_decode(struct bytes body, struct revision_floor *ret_floor) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_RaiseRevisionRequest *request =
        RPC__PARSE(phalanx_v1_RaiseRevisionRequest, body, arena);
    if (request != NULL) {
        ret_floor->revision = phalanx_v1_RaiseRevisionRequest_revision(request);
        ret_floor->compacts = phalanx_v1_RaiseRevisionRequest_compact(request);
    }
    upb_Arena_Free(arena);
    return request != NULL ? NULL : "the body is not a RaiseRevisionRequest";
}
