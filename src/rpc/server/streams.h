/* What happens to all streams of a queue at once. Queue's thread. */
#ifndef PHALANX_RPC_SERVER_STREAMS_H
#define PHALANX_RPC_SERVER_STREAMS_H

#include "rpc/server/queue.h"

void rpc__streams_init(struct rpc__queue *queue);
/* The server is stopping. */
void rpc__streams_drain(struct rpc__queue *queue);

#endif
