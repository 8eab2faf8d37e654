/* The messages of GetPage, for the server. */
#ifndef PHALANX_RPC_NATIVE_CODEC_PAGE_H
#define PHALANX_RPC_NATIVE_CODEC_PAGE_H

#include "base/bytes.h"

#include <grpc/slice.h>

/* The HTTP request lies in `body`. False: that is not a GetPageRequest. */
bool rpc__page_request_decode(struct bytes body, struct bytes *ret_request);
grpc_slice rpc__page_response_encode(struct bytes response);

#endif
