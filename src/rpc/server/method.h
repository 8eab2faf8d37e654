/* Registers services, and finds their methods by path. */
#ifndef PHALANX_RPC_SERVER_METHOD_H
#define PHALANX_RPC_SERVER_METHOD_H

#include "rpc/server/service.h"

/* Registers the services of all listeners, and opens each once. */
void rpc__services_open(struct rpc_server *server, const struct rpc_server_config *config);
void rpc__services_close(struct rpc_server *server);

/* Never NULL: an unknown path has a route that responds with UNIMPLEMENTED. */
struct rpc__route *rpc__route_find(struct rpc_server *server, struct bytes path);

#endif
