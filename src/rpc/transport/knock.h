/* A knock asks whether the machine at the other end of a connection still runs: it is a new TCP
 * connection, to which a kernel responds even while its process stands still.
 *
 * The old connection cannot tell. After a short outage, TCP's backoff keeps it silent for up to as
 * long again. */
#ifndef PHALANX_RPC_TRANSPORT_KNOCK_H
#define PHALANX_RPC_TRANSPORT_KNOCK_H

#include "rpc/rpc.h"

#include <grpc/grpc.h>

/* As rpc_link_knock(). */
bool rpc__knock(grpc_call *call, uint64_t within_ms, struct rpc_knock *ret_knock);

#endif
