/* Bounds the TLS handshakes in progress on one listener. Its thread makes all calls.
 *
 * A handshake takes as much CPU time as dozens of requests, on the threads that also serve peers
 * and clients. A connection counts as in progress only until the node has responded to its
 * ClientHello, so a distant or silent client holds nobody up. */
#ifndef PHALANX_RPC_TRANSPORT_HANDSHAKES_H
#define PHALANX_RPC_TRANSPORT_HANDSHAKES_H

#include "rpc/transport/connections.h"

/* The limit is proportional to the CPU time that the process gets, and at least one. So the
 * handshakes in progress delay other work about equally on every machine. Unlike a quota, that time
 * is also visible in a virtual machine that its host throttles. */
#define RPC__HANDSHAKES_PER_CORE 12
#define RPC__HANDSHAKES_MAX ((size_t)128)

/* Starts zeroed. */
struct rpc__handshakes {
    struct rpc__socket in_progress[RPC__HANDSHAKES_MAX];
    size_t count;
    size_t limit;
    uint64_t sampled_at_ms;
    uint64_t sampled_cpu_ms;
};

/* Whether another handshake may begin. `cpu_ms` is the CPU time that the process has used. */
bool rpc__handshakes_may_begin(struct rpc__handshakes *handshakes, uint64_t now_ms,
                               uint64_t cpu_ms);

/* Counts a connection that has sent a whole ClientHello, after rpc__handshakes_may_begin(). */
void rpc__handshakes_begin(struct rpc__handshakes *handshakes, struct rpc__socket socket);

#endif
