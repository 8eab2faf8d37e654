/* TCP congestion control between distant nodes. CUBIC, the usual default, takes every lost packet
 * for congestion and restarts slowly after a pause. BBR does neither. */
#ifndef PHALANX_RPC_TRANSPORT_CONGESTION_H
#define PHALANX_RPC_TRANSPORT_CONGESTION_H

#include <grpc/grpc.h>
#include <stdbool.h>
#include <stdint.h>

struct rpc__path {
    uint64_t rtt_ms; /* 0: the other end is near, or the connection is not TCP */
    bool lacks_bbr;  /* the kernel has no BBR, or does not let this process select it */
};

/* Selects BBR for the connection of a call, if its other end is distant. Any thread. */
struct rpc__path rpc__congestion_tune(grpc_call *call);
bool rpc__congestion_is_distant(int fd);

/* Whether TCP has received no data from the other end of a call for this long. That tells a dead
 * peer from a large message on a slow link. */
bool rpc__congestion_is_silent(grpc_call *call, uint64_t for_ms);
/* Whether data waits for an acknowledgment, and none has come for this long. A kernel acknowledges
 * for a process that stands still. */
bool rpc__congestion_is_unacknowledged(grpc_call *call, uint64_t for_ms);

#endif
