/* Copies small messages that wait on a stream next to each other.
 *
 * One thread queues a stream's messages and another sends them. With thousands at once, as when
 * many watchers get an event, allocating each costs more than encoding it: every allocation and
 * every piece is a cache miss for the other thread. */
#ifndef PHALANX_RPC_PACKER_H
#define PHALANX_RPC_PACKER_H

#include <grpc/slice.h>
#include <stddef.h>

/* All zeros: empty. */
struct rpc__packer {
    grpc_slice block;
    size_t used;
};

struct rpc__packed {
    void *head;       /* valid as long as the reference to `piece` */
    grpc_slice piece; /* all pieces in one */
};

/* Reserves `head_bytes` for the caller, followed by a copy of the pieces. `head` is NULL if the
 * message is large or the backlog short. A block is never larger than the backlog, so its unused
 * part needs no budget of its own. */
struct rpc__packed rpc__packer_add(struct rpc__packer *packer, size_t backlog_bytes,
                                   size_t head_bytes, const grpc_slice *pieces, size_t count);

/* Lets go of its block, which stays until its last message is sent. */
void rpc__packer_clear(struct rpc__packer *packer);

#endif
