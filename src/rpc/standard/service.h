/* gRPC's standard services: health and reflection. */
#ifndef PHALANX_RPC_STANDARD_SERVICE_H
#define PHALANX_RPC_STANDARD_SERVICE_H

#include "rpc/server/call.h"

extern const struct rpc_service rpc__standard_service;

/* Who watches this server's health. */
struct rpc__health {
    pthread_mutex_t lock;
    bool is_serving;
    LIST_HEAD(, rpc__watch) watches;
};

struct rpc__standard {
    struct rpc__health health;
    struct rpc__index *index; /* descriptor index, for reflection */
};

struct rpc__standard *rpc__standard_of(const struct rpc_server *server);

rpc__handler rpc__health_on_check, rpc__health_on_watch, rpc__reflection_on_call;

#endif
