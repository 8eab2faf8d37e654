/* A large response to a write. The write has taken effect and its results are only borrowed, so the
 * response cannot wait for memory as that of a read does. Any thread. */
#ifndef PHALANX_RPC_SERVER_WRITE_REPLY_H
#define PHALANX_RPC_SERVER_WRITE_REPLY_H

#include "rpc/server/internal.h"

/* A smaller one takes the usual path, unless many responses wait. */
#define RPC__WRITE_REPLY_BYTES_MIN MIB

/* The size of what the method's appender makes of `results`. 0: it has none, or they are NULL. */
size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results);

/* Sends the answer's body, which it takes, followed by `results` unless they are NULL. If there is
 * no memory, the client is told that its request was executed. */
void rpc__write_reply_send(struct rpc_call *call, struct rpc__answer answer,
                           const struct kv_result *results);

#endif
