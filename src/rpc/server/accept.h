/* Stage 1: accepts a call and looks up its method and client. The next stage is receive.h. */
#ifndef PHALANX_RPC_SERVER_ACCEPT_H
#define PHALANX_RPC_SERVER_ACCEPT_H

#include "rpc/server/queue.h"

/* Awaits calls on all endpoints, before the queue's thread starts. */
void rpc__accept_start(struct rpc__queue *queue);

#endif
