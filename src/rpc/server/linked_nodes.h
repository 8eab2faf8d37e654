/* What the server knows about the nodes that it has links with.
 *
 * A link proves who is at its other end; a separate call proves nothing without mutual TLS. So the
 * two ends of a link share a random ticket, which a node sends with the calls that it forwards.
 *
 * All functions may be called on any thread. */
#ifndef PHALANX_RPC_SERVER_LINKED_NODES_H
#define PHALANX_RPC_SERVER_LINKED_NODES_H

#include "base/bytes.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/queue.h>

#define RPC__TICKET_LEN ((size_t)32)

/* Only `is_trusted` changes while it is listed. */
struct rpc__linked_node {
    LIST_ENTRY(rpc__linked_node) place;
    atomic_bool is_trusted; /* rpc_link_trust() */
    int64_t auth_revision;  /* auth_enabled_revision() when the link opened */
    char ticket[RPC__TICKET_LEN + 1];
};

struct rpc__linked_nodes {
    pthread_mutex_t lock;
    LIST_HEAD(, rpc__linked_node) list;
    atomic_size_t auth_count; /* of nodes with an `auth_revision` */
};

void rpc__linked_nodes_init(struct rpc__linked_nodes *nodes);
void rpc__linked_nodes_close(struct rpc__linked_nodes *nodes);

/* The node's memory stays the caller's. */
void rpc__linked_nodes_add(struct rpc__linked_nodes *nodes, struct rpc__linked_node *node);
void rpc__linked_nodes_remove(struct rpc__linked_nodes *nodes, struct rpc__linked_node *node);

/* Whether any trusted node has this ticket. */
bool rpc__linked_nodes_have_ticket(struct rpc__linked_nodes *nodes, struct bytes ticket);
/* The highest `auth_revision` of the trusted nodes, or 0. */
int64_t rpc__linked_nodes_auth_revision(struct rpc__linked_nodes *nodes);

#endif
