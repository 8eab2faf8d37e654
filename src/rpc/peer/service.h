/* phalanx.v1.RaftService: links and snapshots between nodes. */
#ifndef PHALANX_RPC_PEER_SERVICE_H
#define PHALANX_RPC_PEER_SERVICE_H

#include "rpc/server/call.h"

/* Limit on snapshots being received concurrently. */
#define RPC__INSTALLS_MAX 4

extern const struct rpc_service rpc__peer_service;

/* Streams to and from other nodes. */
struct rpc__links {
    pthread_mutex_t lock;
    LIST_HEAD(, rpc_link) list; /* accepted ones */
    size_t count;
    size_t dial_count;
    unsigned dial_turn;  /* picks the queue for the next outgoing link */
    atomic_int installs; /* open InstallSnapshot streams */
};

struct rpc__links *rpc__links_of(const struct rpc_server *server);

rpc__handler rpc__exchange_on_call, rpc__install_on_call;

#endif
