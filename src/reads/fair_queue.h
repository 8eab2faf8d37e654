/* A queue in which clients take turns, however many entries each has. */
#ifndef PHALANX_READS_FAIR_QUEUE_H
#define PHALANX_READS_FAIR_QUEUE_H

#include "rpc/server/large_reply.h"

#include <bsd/sys/queue.h>

struct fair_entry {
    TAILQ_ENTRY(fair_entry) link;
    unsigned client;
};

struct fair_client {
    TAILQ_ENTRY(fair_client) link;
    TAILQ_HEAD(, fair_entry) entries; /* oldest first */
};

struct fair_queue {
    TAILQ_HEAD(, fair_client) turns; /* the clients with entries, next first */
    struct fair_client clients[RPC_CLIENT_SLOTS];
};

static inline void fair_queue_init(struct fair_queue *queue) {
    TAILQ_INIT(&queue->turns);
    for (size_t i = 0; i < RPC_CLIENT_SLOTS; i++)
        TAILQ_INIT(&queue->clients[i].entries);
}

static inline void fair_queue_add(struct fair_queue *queue, struct fair_entry *entry) {
    struct fair_client *client = &queue->clients[entry->client];
    if (TAILQ_EMPTY(&client->entries))
        TAILQ_INSERT_TAIL(&queue->turns, client, link);
    TAILQ_INSERT_TAIL(&client->entries, entry, link);
}

/* Its client goes to the back. */
static inline void fair_queue_remove(struct fair_queue *queue, struct fair_entry *entry) {
    struct fair_client *client = &queue->clients[entry->client];
    TAILQ_REMOVE(&client->entries, entry, link);
    TAILQ_REMOVE(&queue->turns, client, link);
    if (!TAILQ_EMPTY(&client->entries))
        TAILQ_INSERT_TAIL(&queue->turns, client, link);
}

#endif
