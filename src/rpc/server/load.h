/* Records calls and messages in the load statistics. Runs on their queue's thread. */
#ifndef PHALANX_RPC_SERVER_LOAD_H
#define PHALANX_RPC_SERVER_LOAD_H

#include "rpc/server/call.h"
#include "rpc/server/clients.h"

/* Borrows the user from the call's caller. */
struct rpc__identity rpc__identity_of(const struct rpc_call *call);

/* A call is being answered, or a stream moves a message. Under load, these take samples. */
void rpc__load_call(struct rpc_call *call, size_t bytes, uint64_t wait_us);
void rpc__load_message(struct rpc__queue *queue, const struct rpc__identity *who, size_t bytes);

void rpc__load_init(struct rpc__load *load);
void rpc__load_close(struct rpc__load *load);
/* A call has failed. `detail` may be NULL. Any thread. */
void rpc__load_failed(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                      const char *detail);

#endif
