#include "rpc/server/linked_nodes.h"

#include "auth/auth.h"
#include "base/check.h"

void rpc__linked_nodes_init(struct rpc__linked_nodes *nodes) {
    CHECK(pthread_mutex_init(&nodes->lock, NULL) == 0);
    LIST_INIT(&nodes->list);
    atomic_init(&nodes->auth_count, 0);
}

void rpc__linked_nodes_close(struct rpc__linked_nodes *nodes) {
    CHECK(LIST_EMPTY(&nodes->list));
    pthread_mutex_destroy(&nodes->lock);
}

void rpc__linked_nodes_add(struct rpc__linked_nodes *nodes, struct rpc__linked_node *node) {
    pthread_mutex_lock(&nodes->lock);
    LIST_INSERT_HEAD(&nodes->list, node, place);
    atomic_fetch_add(&nodes->auth_count, node->auth_revision != 0);
    pthread_mutex_unlock(&nodes->lock);
}

void rpc__linked_nodes_remove(struct rpc__linked_nodes *nodes, struct rpc__linked_node *node) {
    pthread_mutex_lock(&nodes->lock);
    LIST_REMOVE(node, place);
    atomic_fetch_sub(&nodes->auth_count, node->auth_revision != 0);
    pthread_mutex_unlock(&nodes->lock);
}

bool rpc__linked_nodes_have_ticket(struct rpc__linked_nodes *nodes, struct bytes ticket) {
    const struct rpc__linked_node *node;
    pthread_mutex_lock(&nodes->lock);
    LIST_FOREACH (node, &nodes->list, place)
        if (atomic_load(&node->is_trusted) &&
            auth_secrets_are_equal(bytes_of_text(node->ticket), ticket))
            break;
    pthread_mutex_unlock(&nodes->lock);
    return node != NULL;
}

int64_t rpc__linked_nodes_auth_revision(struct rpc__linked_nodes *nodes) {
    const struct rpc__linked_node *node;
    int64_t revision = 0;
    if (atomic_load(&nodes->auth_count) == 0)
        return 0;
    pthread_mutex_lock(&nodes->lock);
    LIST_FOREACH (node, &nodes->list, place)
        if (atomic_load(&node->is_trusted) && node->auth_revision > revision)
            revision = node->auth_revision;
    pthread_mutex_unlock(&nodes->lock);
    return revision;
}
