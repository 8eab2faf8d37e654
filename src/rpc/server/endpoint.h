/* Listeners, and which credentials and services each of their connections gets. */
#ifndef PHALANX_RPC_SERVER_ENDPOINT_H
#define PHALANX_RPC_SERVER_ENDPOINT_H

#include "rpc/server/call.h"

/* Binds the listeners; on failure, as rpc_server_new(), none stays bound. */
enum status rpc__ports_bind(struct rpc_server *server, const struct rpc_server_config *config);
void rpc__ports_start(struct rpc_server *server);
void rpc__ports_close(struct rpc_server *server);
/* After the queues are made. */
void rpc__endpoints_open(struct rpc_server *server, const struct rpc_server_config *config);
/* The highest limit on concurrent calls that any connection gets. */
size_t rpc__endpoint_streams_max(size_t memory_bytes);
bool rpc__endpoint_serves(const struct rpc__endpoint *endpoint, const struct rpc__route *route);
/* Whether the listener on which a call arrived lets this caller use the method. */
struct rpc__error rpc__endpoint_check(const struct rpc_call *call);

/* Sends GOAWAY on its connections; gRPC takes no new call on them. May be repeated. */
void rpc__endpoint_shut_down(struct rpc__endpoint *endpoint);

#endif
