/* RaftService.Exchange: links that other nodes dial. */
#include "rpc/peer/link.h"
#include "rpc/server/finish.h"
#include "rpc/server/send.h"
#include "rpc/transport/connections.h"

#include <stdlib.h>
#include <string.h>

/* The newest first. Who has said hello may still be anybody, but is rather kept than who has
 * not. */
static struct rpc_link *oldest_stranger(struct rpc__links *links) {
    struct rpc_link *oldest = NULL, *oldest_silent = NULL;
    struct rpc_link *link;
    LIST_FOREACH (link, &links->list, place) {
        if (atomic_load(&link->node.is_trusted))
            continue;
        oldest = link;
        if (!atomic_load(&link->is_known))
            oldest_silent = link;
    }
    return oldest_silent != NULL ? oldest_silent : oldest;
}

/* False: no place is left. Whoever holds one and is not trusted makes room for the next. */
static bool enter(struct rpc__links *links, struct rpc_link *link) {
    pthread_mutex_lock(&links->lock);
    struct rpc_link *leaving = links->count < RPC__LINKS_MAX ? NULL : oldest_stranger(links);
    bool has_entered = links->count < RPC__LINKS_MAX || leaving != NULL;
    if (leaving != NULL) {
        LIST_REMOVE(leaving, place);
        leaving->has_place = false;
        rpc__link_ref(leaving);
    } else if (has_entered) {
        links->count++;
    }
    if (has_entered) {
        LIST_INSERT_HEAD(&links->list, link, place);
        link->has_place = true;
    }
    pthread_mutex_unlock(&links->lock);
    if (leaving != NULL) {
        rpc_link_cancel(leaving);
        rpc__link_unref(leaving);
    }
    return has_entered;
}

/* "ipv4:a.b.c.d:port", or with a v6 address. */
static uint16_t port_of(const struct rpc_link *link) {
    const char *colon = strrchr(link->remote, ':');
    return colon != NULL ? (uint16_t)strtoul(colon + 1, NULL, 10) : 0;
}

void rpc__exchange_known(struct rpc_link *link) {
    if (!link->is_kept)
        rpc__connection_keep(port_of(link), true);
    link->is_kept = true;
}

void rpc__exchange_over(struct rpc_link *link) {
    struct rpc__links *links = rpc__links_of(link->server);
    if (link->is_kept)
        rpc__connection_keep(port_of(link), false);
    pthread_mutex_lock(&links->lock);
    if (link->has_place) {
        LIST_REMOVE(link, place);
        links->count--;
    }
    pthread_mutex_unlock(&links->lock);
    rpc__server_release(link->server);
}

/* ---- Arrival ------------------------------------------------------------------------------- */

/* Says that the stream was taken, which a bare refusal does not. */
static void start(struct rpc_link *link) {
    struct rpc__link_metadata metadata;
    grpc_op end = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER,
                   .data.recv_close_on_server.cancelled = &link->cancelled};
    grpc_op begin = rpc__link_metadata_init(link, &metadata);
    rpc__batch_start(link->grpc, &end, 1, &link->closed);
    link->is_sending = true; /* nobody else knows it yet */
    rpc__batch_start(link->grpc, &begin, 1, &link->sent);
    rpc__link_metadata_close(&metadata);
}

void rpc__exchange_on_call(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    if (server->handlers.links.on_link_up == NULL) {
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server has no peers");
        return;
    }
    if (rpc__refuse_if_draining(call))
        return;
    struct rpc_link *link = rpc__link_new(call->queue, call->grpc);
    link->endpoint = call->endpoint;
    rpc__link_metadata_read(link, &call->metadata);
    if (!enter(rpc__links_of(server), link)) {
        rpc__link_forget(link);
        rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, "too many peer streams");
        return;
    }
    (void)rpc__call_detach(call); /* link->grpc */
    rpc__server_hold(server);
    start(link);
    rpc__link_up(link);
    rpc__link_go_on(link);
}
