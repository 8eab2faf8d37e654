/* Statistics of calls. They only observe: no function here changes what becomes of a call. */
#ifndef PHALANX_RPC_SERVER_USE_H
#define PHALANX_RPC_SERVER_USE_H

#include "rpc/server/call.h"

/* Call these on the queue's thread: _begin when a call arrives, _end when its response is sent. */
void rpc__use_begin(struct rpc_call *call);
/* After rpc__use_begin(): counts an internal call as a pipelined call of its method. */
void rpc__use_count(struct rpc_call *call);
void rpc__use_end(struct rpc_call *call, const struct rpc__answer *answer);

/* Records the end of a call or of its stream. `detail` may be NULL. Any thread. */
void rpc__use_ended(struct rpc_server *server, struct rpc__route *route, grpc_status_code code,
                    const char *detail);

#endif
