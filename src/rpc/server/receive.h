/* Stage 2: a call's message waits for memory, and is received. Then authorize.h. */
#ifndef PHALANX_RPC_SERVER_RECEIVE_H
#define PHALANX_RPC_SERVER_RECEIVE_H

#include "rpc/server/call.h"

/* These on the queue's thread. */
void rpc__receive(struct rpc_call *call);
/* For a call from another node, whose `message_bytes` are here already: on_admitted() follows, at
 * once or later. False: too many wait, and the caller has to refuse it. */
MUST_USE bool rpc__receive_forwarded(struct rpc_call *call, rpc__handler *on_admitted);

#endif
