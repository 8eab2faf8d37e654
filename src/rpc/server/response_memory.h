/* Charges responses to their memory class. Any thread. */
#ifndef PHALANX_RPC_SERVER_RESPONSE_MEMORY_H
#define PHALANX_RPC_SERVER_RESPONSE_MEMORY_H

#include "rpc/server/call.h"
#include "rpc/server/reply_buffer.h"

/* Goes with ABORTED, because clients would repeat the write after RESOURCE_EXHAUSTED. */
#define RPC__RESPONSE_DROPPED \
    "the request was executed, but its response was dropped: unsent responses exceed their " \
    "share of MEMORY_MB"

/* Whether the call is a write or changes the cluster, so its client must not be told to retry. */
bool rpc__call_may_have_changed(const struct rpc_call *call);
/* Whether a write's response of this size should leave its results to `rpc__answer.results`. */
bool rpc__is_large_write(const struct rpc_call *call, size_t bytes);
/* The size of what the method's appender makes of `results`. 0: it has none, or they are NULL. */
size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results);
/* Makes a full buffer the body of `answer`. */
void rpc__answer_take_buffer(struct rpc_call *call, struct rpc__answer *answer,
                             struct rpc__reply_buffer *buffer);
/* Charges the body to the call's client, or replaces the answer by an error. */
void rpc__answer_charge(struct rpc_call *call, struct rpc__answer *answer);

#endif
