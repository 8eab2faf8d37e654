/* The buffer of a large response. Its memory is freed once gRPC has sent all of it. */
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

/* Turns a full buffer into a charged slice. */
grpc_slice rpc__reply_buffer_take(struct rpc__reply_buffer *buffer);

#endif
