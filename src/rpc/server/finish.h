/* Stage 6: a call gives back what it holds, and its object is used again. Queue's thread. */
#ifndef PHALANX_RPC_SERVER_FINISH_H
#define PHALANX_RPC_SERVER_FINISH_H

#include "rpc/server/call.h"

/* Ends a call whose response has been sent, or whose client is gone. */
void rpc__call_finish(struct rpc_call *call);
/* gRPC has given `call->received` back. */
void rpc__call_stop_receiving(struct rpc_call *call);
/* For a call that never arrived. */
void rpc__call_recycle(struct rpc_call *call);
/* Take gRPC's call out, to go on as a stream; the call object is free again. Queue's thread. */
grpc_call *rpc__call_detach(struct rpc_call *call);

/* Asks to be told in `is_closed` if the client cancels the call. That costs another event, so it is
 * for calls that take long. On the thread that owns the call. */
void rpc__call_await_close(struct rpc_call *call);

/* After the queue's thread has ended. */
void rpc__calls_free(struct rpc__queue *queue);

#endif
