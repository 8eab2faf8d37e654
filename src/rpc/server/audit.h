/* The audit log's lines for calls. */
#ifndef PHALANX_RPC_SERVER_AUDIT_H
#define PHALANX_RPC_SERVER_AUDIT_H

#include "rpc/server/call.h"

/* Logs a call that is being answered, if its method is RPC__AUDITED or its caller lacks a login or
 * a permission, and records the values that it gets (access.h). The call still has its message.
 * Queue's thread. */
void rpc__audit(struct rpc_call *call, const struct rpc__answer *answer);
/* The same for the response to a request on a stream, if it is a denial. */
void rpc__audit_denial(const struct rpc__origin *stream, const struct rpc__route *route,
                       const struct rpc__answer *answer);

#endif
