/* The buffer of a large response. Its memory returns to the system and to the budget piece by
 * piece, as gRPC sends it. */
#ifndef PHALANX_RPC_SERVER_REPLY_BUFFER_H
#define PHALANX_RPC_SERVER_REPLY_BUFFER_H

#include "base/wire.h"
#include "rpc/server/internal.h"
#include "rpc/server/reply_budget.h"

struct rpc__reply_buffer {
    struct wire_writer writer; /* its `data` is NULL if there was no memory */
    bool is_mapped;
};

/* `granted_bytes` are those of all responses, this one included. */
struct rpc__reply_buffer rpc__reply_buffer_new(size_t bytes, size_t granted_bytes);
void rpc__reply_buffer_free(struct rpc__reply_buffer *buffer);

/* Makes a full buffer the body of `answer`, as slices that hold references to the grant, and
 * watches for a stall. False: the body will be copied for another node, and the copy outlasts the
 * grant. */
bool rpc__reply_buffer_attach(struct rpc__reply_buffer *buffer, struct rpc__grant *grant,
                              struct rpc_call *call, struct rpc__answer *answer);

/* `copy`, which keeps `original` and so its grant until it is sent. Takes both. */
grpc_slice rpc__reply_copy_keeping(grpc_slice copy, grpc_slice original);

#endif
