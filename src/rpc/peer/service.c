#include "rpc/peer/service.h"

#include <stdlib.h>

static const struct rpc__method methods[] = {
    {"/phalanx.v1.RaftService/Exchange", RPC__BIDI_STREAM, RPC__FOR_NODES, LARGE_MESSAGE_BYTES_MAX,
     .on_call = rpc__exchange_on_call},
    {"/phalanx.v1.RaftService/InstallSnapshot", RPC__CLIENT_STREAM, RPC__FOR_NODES,
     MESSAGE_BYTES_MAX, .on_call = rpc__install_on_call},
};

static void *open_state(const struct rpc_server_config *config) {
    (void)config;
    struct rpc__links *links = calloc(1, sizeof *links);
    CHECK(links != NULL && pthread_mutex_init(&links->lock, NULL) == 0);
    LIST_INIT(&links->list);
    return links;
}

static void close_state(void *state) {
    struct rpc__links *links = state;
    CHECK(LIST_EMPTY(&links->list) && links->dial_count == 0);
    pthread_mutex_destroy(&links->lock);
    free(links);
}

const struct rpc_service rpc__peer_service = {
    .methods = methods,
    .method_count = sizeof methods / sizeof methods[0],
    .api = &rpc__plain_api,
    .open = open_state,
    .close = close_state,
};

struct rpc__links *rpc__links_of(const struct rpc_server *server) {
    return rpc__service_state(server, &rpc__peer_service);
}
