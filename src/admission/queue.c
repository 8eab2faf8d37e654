#include "admission/queue.h"

void admission_queue_init(struct admission_queue *queue) {
    *queue = (struct admission_queue){0};
    TAILQ_INIT(&queue->turns);
}

static size_t bucket_of(admission_client client) {
    return client % ADMISSION_QUEUE_BUCKETS;
}

struct admission_entry *admission_queue_find(const struct admission_queue *queue,
                                             admission_client client) {
    struct admission_entry *entry;
    LIST_FOREACH (entry, &queue->buckets[bucket_of(client)], bucket)
        if (entry->client == client)
            break;
    return entry;
}

static void become_oldest(struct admission_queue *queue, struct admission_entry *entry) {
    entry->is_oldest = true;
    TAILQ_INSERT_TAIL(&queue->turns, entry, turn);
    LIST_INSERT_HEAD(&queue->buckets[bucket_of(entry->client)], entry, bucket);
}

void admission_queue_add(struct admission_queue *queue, struct admission_entry *entry) {
    struct admission_entry *oldest = admission_queue_find(queue, entry->client);
    if (oldest == NULL) {
        entry->older = entry->newer = entry;
        become_oldest(queue, entry);
        return;
    }
    entry->is_oldest = false;
    entry->older = oldest->older;
    entry->newer = oldest;
    oldest->older->newer = entry;
    oldest->older = entry;
}

void admission_queue_remove(struct admission_queue *queue, struct admission_entry *entry) {
    entry->older->newer = entry->newer;
    entry->newer->older = entry->older;
    if (!entry->is_oldest)
        return;
    TAILQ_REMOVE(&queue->turns, entry, turn);
    LIST_REMOVE(entry, bucket);
    if (entry->newer != entry)
        become_oldest(queue, entry->newer);
}

void admission_queue_filter(struct admission_queue *queue,
                            bool (*keep)(void *context, struct admission_entry *entry),
                            void *context) {
    struct admission_entry *oldest = admission_queue_first(queue);
    admission_queue_init(queue);
    while (oldest != NULL) {
        struct admission_entry *entry = oldest;
        oldest->older->newer = NULL;
        oldest = admission_queue_next(oldest);
        while (entry != NULL) {
            struct admission_entry *newer = entry->newer;
            if (keep(context, entry))
                admission_queue_add(queue, entry);
            entry = newer;
        }
    }
}
