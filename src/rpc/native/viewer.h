/* Finds out what the caller of a report may see. */
#ifndef PHALANX_RPC_NATIVE_VIEWER_H
#define PHALANX_RPC_NATIVE_VIEWER_H

#include "node/node_viewer.h"

struct rpc_call;

/* Responds to the call, or hands it over. `viewer` is borrowed for the call. */
typedef void rpc__on_viewer(struct rpc_call *call, const struct node_viewer *viewer);

/* Checks the caller's permissions, then calls `then` or refuses. Runs on the queue's thread. */
void rpc__viewer_find(struct rpc_call *call, rpc__on_viewer *then);

#endif
