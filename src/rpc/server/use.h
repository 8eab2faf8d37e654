/* Statistics of calls. They only observe: no function here changes what becomes of a call. */
#ifndef PHALANX_RPC_SERVER_USE_H
#define PHALANX_RPC_SERVER_USE_H

#include "rpc/server/call.h"

/* It has arrived; its answer is being sent. Queue's thread. */
void rpc__use_begin(struct rpc_call *call);
/* After the beginning: a call inside the server is one of its method's. */
void rpc__use_count(struct rpc_call *call);
void rpc__use_end(struct rpc_call *call, const struct rpc__answer *answer);

/* A call has ended, or a stream that it became. `detail` may be NULL. Any thread. */
void rpc__use_ended(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                    const char *detail);

#endif
