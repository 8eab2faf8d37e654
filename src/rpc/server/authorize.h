/* Stage 3: who sends a call, and whether it may. Then its method's handler runs.
 *
 * The state machine checks each request that it answers. For all other methods their row
 * (service.h) says what they need, and the machine is asked before the method runs. So nothing is
 * decided here. */
#ifndef PHALANX_RPC_SERVER_AUTHORIZE_H
#define PHALANX_RPC_SERVER_AUTHORIZE_H

#include "rpc/server/call.h"

/* A call has arrived with its message: find out who sends it, and run its method, or refuse it.
 * Queue's thread. */
void rpc__call_begin(struct rpc_call *call);

/* The same for a request that came over a link. `caller` is the client's identity, as signed by the
 * forwarding member with rpc__caller_sign(). */
void rpc__call_begin_forwarded(struct rpc_call *call, struct bytes caller);
/* The same for one that came over a client's stream, whose caller is known. */
void rpc__call_begin_pipelined(struct rpc_call *call);

#endif
