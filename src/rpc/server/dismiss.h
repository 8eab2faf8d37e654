/* Sends the clients to other nodes before a stop. */
#ifndef PHALANX_RPC_SERVER_DISMISS_H
#define PHALANX_RPC_SERVER_DISMISS_H

#include "rpc/server/state.h"

void rpc__dismiss_init(struct rpc__queue *queue);
/* Releases the held responses, and tells streams to end. May be repeated. */
void rpc__dismiss_streams(struct rpc_server *server);

#endif
