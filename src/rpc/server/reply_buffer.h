/* The buffer of a large response. Its memory returns to the system and to the ledger piece by
 * piece, as gRPC sends it. */
#ifndef PHALANX_RPC_SERVER_REPLY_BUFFER_H
#define PHALANX_RPC_SERVER_REPLY_BUFFER_H

#include "base/wire.h"
#include "rpc/server/charge.h"

struct rpc__reply_buffer {
    struct wire_writer writer; /* its `data` is NULL if there was no memory */
    struct rpc__charge *charge;
    bool is_mapped;
};

/* Borrows the charge, which has reserved the memory. */
struct rpc__reply_buffer rpc__reply_buffer_new(struct rpc__charge *charge, size_t bytes);
void rpc__reply_buffer_free(struct rpc__reply_buffer *buffer);

/* Turns a full buffer into charged slices. Returns the last, and adds the others to `leading`. If
 * that is NULL, there is only one. */
grpc_slice rpc__reply_buffer_take(struct rpc__reply_buffer *buffer, grpc_slice_buffer *leading);

#endif
