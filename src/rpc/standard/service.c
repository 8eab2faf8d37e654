#include "rpc/standard/service.h"

#include "rpc/standard/reflection_index.h"

#include <stdlib.h>

static const struct rpc__method methods[] = {
    {"/grpc.health.v1.Health/Check", RPC__UNARY, RPC__FOR_ALL, RPC__SMALL,
     .on_call = rpc__health_on_check},
    {"/grpc.health.v1.Health/Watch", RPC__SERVER_STREAM, RPC__FOR_ALL, RPC__SMALL,
     .on_call = rpc__health_on_watch},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", RPC__BIDI_STREAM, RPC__FOR_ALL,
     RPC__SMALL, .on_call = rpc__reflection_on_call},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", RPC__BIDI_STREAM,
     RPC__FOR_ALL, RPC__SMALL, .on_call = rpc__reflection_on_call},
};

static void *open_state(const struct rpc_server_config *config) {
    (void)config;
    struct rpc__standard *standard = calloc(1, sizeof *standard);
    CHECK(standard != NULL && pthread_mutex_init(&standard->health.lock, NULL) == 0);
    LIST_INIT(&standard->health.watches);
    standard->index = rpc__index_new();
    return standard;
}

static void close_state(void *state) {
    struct rpc__standard *standard = state;
    CHECK(LIST_EMPTY(&standard->health.watches));
    pthread_mutex_destroy(&standard->health.lock);
    rpc__index_free(standard->index);
    free(standard);
}

const struct rpc_service rpc__standard_service = {
    .methods = methods,
    .method_count = sizeof methods / sizeof methods[0],
    .api = &rpc__plain_api,
    .open = open_state,
    .close = close_state,
};

struct rpc__standard *rpc__standard_of(const struct rpc_server *server) {
    return rpc__service_state(server, &rpc__standard_service);
}
