/* RaiseRevisionRequest. */
#ifndef PHALANX_RPC_CODEC_REVISION_H
#define PHALANX_RPC_CODEC_REVISION_H

#include "node/revision_floor.h"

#include <grpc/slice.h>

grpc_slice rpc__floor_encode(const struct revision_floor *floor);

/* NULL, or a static text that says what is wrong. */
const char *rpc__floor_decode(struct bytes body, struct revision_floor *ret_floor);

#endif
