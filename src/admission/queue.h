/* A queue in which clients take turns, however many entries each has. One thread at a time. */
#ifndef PHALANX_ADMISSION_QUEUE_H
#define PHALANX_ADMISSION_QUEUE_H

#include "base/bounds.h"

#include <stdbool.h>
#include <sys/queue.h>

/* A client is a connection. The low bits of its number select its account; the others tell it from
 * earlier connections with that account. Other nodes and the server itself share account 0. */
typedef uint32_t admission_client;
#define ADMISSION_ACCOUNTS OPEN_FILES_MAX

static inline size_t admission_account(admission_client client) {
    return client % ADMISSION_ACCOUNTS;
}

#define ADMISSION_QUEUE_BUCKETS 128

/* Embedded in the object that waits. Only `client` is public. */
struct admission_entry {
    admission_client client;
    struct admission_entry *older; /* a ring of the client's entries */
    struct admission_entry *newer;
    bool is_oldest; /* only a client's oldest entry is linked into the two lists below */
    TAILQ_ENTRY(admission_entry) turn;
    LIST_ENTRY(admission_entry) bucket;
};

struct admission_queue {
    TAILQ_HEAD(, admission_entry) turns;
    LIST_HEAD(, admission_entry) buckets[ADMISSION_QUEUE_BUCKETS];
};

void admission_queue_init(struct admission_queue *queue);
void admission_queue_add(struct admission_queue *queue, struct admission_entry *entry);
/* If `entry` was its client's oldest, that client moves to the back of the queue. */
void admission_queue_remove(struct admission_queue *queue, struct admission_entry *entry);

/* The oldest entry of a client, or NULL. */
struct admission_entry *admission_queue_find(const struct admission_queue *queue,
                                             admission_client client);

/* The oldest entry of the client whose turn it is, and that of the client after it; or NULL. */
static inline struct admission_entry *admission_queue_first(const struct admission_queue *queue) {
    return TAILQ_FIRST(&queue->turns);
}
static inline struct admission_entry *admission_queue_next(const struct admission_entry *oldest) {
    return TAILQ_NEXT(oldest, turn);
}

/* Offers every entry to keep(), which owns those that it returns false for. The order stays. */
void admission_queue_filter(struct admission_queue *queue,
                            bool (*keep)(void *context, struct admission_entry *entry),
                            void *context);

#endif
