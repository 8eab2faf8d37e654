/* Operations on all streams of a queue. Call them on the queue's thread. */
#ifndef PHALANX_RPC_SERVER_STREAMS_H
#define PHALANX_RPC_SERVER_STREAMS_H

#include "rpc/server/queue.h"

void rpc__streams_init(struct rpc__queue *queue);
/* Drains every stream of the queue when the server stops. */
void rpc__streams_drain(struct rpc__queue *queue);

#endif
