/* The messages of GetPage, for the client. */
#ifndef PHALANX_RPC_CLIENT_CODEC_PAGE_H
#define PHALANX_RPC_CLIENT_CODEC_PAGE_H

#include "base/bytes.h"

#include <grpc/slice.h>

/* The HTTP response lies in `body`. False: that is not a GetPageResponse. */
bool rpc__page_response_decode(struct bytes body, struct bytes *ret_response);
grpc_slice rpc__page_request_encode(struct bytes request);

#endif
