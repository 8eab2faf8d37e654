/* Snapshot streams, as the cluster service opens them. Private to the room. */
#ifndef PHALANX_RPC_SAVE_SNAPSHOT_H
#define PHALANX_RPC_SAVE_SNAPSHOT_H

#include "rpc/server/internal.h"

/* Makes a stream of the call. Ends by rpc_stream_finish(). */
struct rpc_stream *rpc__save_snapshot_new(struct rpc_call *call);

#endif
