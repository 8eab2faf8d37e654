/* Answers that leave together.
 *
 * gRPC sends each answer by a system call of its own, and the kernel makes a packet of it. While a
 * queue's thread sends many answers one after the other, their connections are corked (tcp(7),
 * TCP_CORK): what is written gathers in the kernel and leaves in one packet. */
#ifndef PHALANX_RPC_BURST_H
#define PHALANX_RPC_BURST_H

#include <stdbool.h>
#include <stddef.h>

/* Further connections send as they always do. */
#define RPC__CORKED_MAX ((size_t)16)

/* All zeros: no burst is under way. */
struct rpc__burst {
    bool is_open;
    unsigned answers; /* since the connections were last uncorked */
    size_t count;
    int corked[RPC__CORKED_MAX]; /* descriptors */
};

/* Several answers will follow. */
void rpc__burst_open(struct rpc__burst *burst);
/* A response is about to be sent on this connection. Does nothing outside of a burst. */
void rpc__burst_join(struct rpc__burst *burst, int fd);
/* Send what has gathered. */
void rpc__burst_close(struct rpc__burst *burst);

#endif
