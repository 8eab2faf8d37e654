/* Adds the values that calls and watches are about to get to the record of reads. The node that has
 * the client records them, except for an inspection: only the node that runs it sees its result. */
#ifndef PHALANX_RPC_SERVER_ACCESS_H
#define PHALANX_RPC_SERVER_ACCESS_H

#include "rpc/server/call.h"

/* For a call with a request that is being answered, unless it was denied. Queue's thread. */
void rpc__access_note_answer(struct rpc_call *call, const struct rpc__answer *answer);

/* For the response to a KV_INSPECT. Any thread. */
void rpc__access_note_inspection(struct rpc_call *call, const struct kv_response *response);

void rpc__access_note_snapshot(struct rpc_call *call);

/* For the events of a watcher of `span`. Any thread. */
void rpc__access_note_stream(const struct rpc__origin *stream, const struct kv_span *span);

#endif
