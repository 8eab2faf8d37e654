#include "rpc/client/codec_page.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

bool rpc__page_response_decode(struct bytes body, struct bytes *ret_response) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetPageResponse *message = RPC__PARSE(phalanx_v1_GetPageResponse, body, arena);
    if (message != NULL) {
        upb_StringView view = phalanx_v1_GetPageResponse_http_response(message);
        *ret_response = rpc__bytes_in_body(body, view.data, view.size);
    }
    upb_Arena_Free(arena);
    return message != NULL;
}

grpc_slice rpc__page_request_encode(struct bytes request) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetPageRequest *message = phalanx_v1_GetPageRequest_new(arena);
    size_t size = 0;
    CHECK(message != NULL);
    phalanx_v1_GetPageRequest_set_http_request(message, rpc__view_of(request));
    const char *data = phalanx_v1_GetPageRequest_serialize(message, arena, &size);
    return rpc__slice_copied(arena, data, size);
}
