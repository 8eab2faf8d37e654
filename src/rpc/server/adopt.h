/* Hands the connections that the listeners have accepted to gRPC. */
#ifndef PHALANX_RPC_ADOPT_H
#define PHALANX_RPC_ADOPT_H

#include "rpc/server/call.h"

/* The argument for creating a shard's gRPC server, and the setup to run after creation. */
grpc_arg rpc__adoption_arg(struct rpc__shard *shard);
void rpc__adoption_open(struct rpc__endpoint *endpoint);
/* Any thread, while the server runs. Takes the descriptor over. */
void rpc__adopt(struct rpc__shard *shard, int fd);
/* Ends the process unless gRPC responds on a connection to `shard`, which has no TLS. */
void rpc__adoption_check(struct rpc__shard *shard);
/* Before gRPC's servers are shut down. Connections that still wait are closed. May be repeated. */
void rpc__adoption_stop(struct rpc_server *server);

#endif
