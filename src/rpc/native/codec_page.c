#include "rpc/native/codec_page.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"

bool rpc__page_request_decode(struct bytes body, struct bytes *ret_request) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_GetPageRequest *message = RPC__PARSE(phalanx_v1_GetPageRequest, body, arena);
    if (message != NULL) {
        upb_StringView view = phalanx_v1_GetPageRequest_http_request(message);
        *ret_request = rpc__bytes_in_body(body, view.data, view.size);
    }
    upb_Arena_Free(arena);
    return message != NULL;
}

grpc_slice rpc__page_response_encode(struct bytes response) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_GetPageResponse *message = phalanx_v1_GetPageResponse_new(arena);
    size_t size = 0;
    CHECK(message != NULL);
    phalanx_v1_GetPageResponse_set_http_response(message, rpc__view_of(response));
    const char *data = phalanx_v1_GetPageResponse_serialize(message, arena, &size);
    return rpc__slice_copied(arena, data, size);
}
