/* Names the user of a request that was denied. etcd's error texts stay as they are. */
#ifndef PHALANX_RPC_SERVER_DENIAL_H
#define PHALANX_RPC_SERVER_DENIAL_H

#include "rpc/server/call.h"

/* The error's text; with the user, if it is a denial of the native API. Lives as long as the
 * call. */
const char *rpc__denial_detail(struct rpc_call *call, struct rpc__error error);

/* Adds the user to the trailers of an op from rpc__ending_init(). The CLI shows it. */
void rpc__denial_add_trailer(grpc_op *op, const struct rpc__caller *caller);

#endif
