/* The memtable: records that were applied and are not flushed yet, in key order. Two threads may
 * read an immutable memtable. */
#ifndef PHALANX_KV_MEMTABLE_H
#define PHALANX_KV_MEMTABLE_H

#include "kv/kv.h"
#include "kv/memtable_order.h"

struct kv_memtable_node {
    uint8_t *record;   /* sealed */
    uint32_t capacity; /* allocated bytes at `record` */
    uint32_t record_len;
    uint32_t epoch; /* as in struct kv_memtable_order */
    uint16_t key_len;
    bool is_deleted; /* a tombstone: hides the key in the layers below */
    uint8_t key[];
};

enum status kv__memtable_new(struct kv_memtable **ret_memtable);
void kv__memtable_free(struct kv_memtable *memtable); /* its memory stays until the last pin ends */
/* Frees `memtable`. Unless it is pinned, `heir` gets its memory for reuse. */
void kv__memtable_recycle(struct kv_memtable *memtable, struct kv_memtable *heir,
                          size_t spare_bytes_max);
struct kv_memtable_memory *kv__memtable_memory(struct kv_memtable *memtable);

/* A read-only memtable with the current records, made in constant time. Any thread may read it, but
 * these three functions belong to the thread that writes. The last two accept NULL. */
enum status kv__memtable_pin(struct kv_memtable *memtable, struct kv_memtable **ret_pinned);
void kv__memtable_unpin(struct kv_memtable *pinned);
/* Its share of the memory, once the original was freed. */
size_t kv__memtable_retained_bytes(const struct kv_memtable *pinned);

/* Reserve memory for a sealed record of `len` bytes under `key`; it replaces the older record. The
 * caller fills it before anyone reads. If the new record fits, it overwrites the older one in
 * place, so a key that is written often costs its bytes only once. STATUS_NO_MEMORY: nothing
 * changed. */
enum status kv__memtable_put(struct kv_memtable *memtable, struct bytes key, size_t len,
                             uint8_t **ret_record);

/* Write a tombstone for `key`. STATUS_NO_MEMORY: nothing changed. */
enum status kv__memtable_delete(struct kv_memtable *memtable, struct bytes key);

/* NULL when the memtable has neither a record nor a tombstone for `key`. */
const struct kv_memtable_node *kv__memtable_find(const struct kv_memtable *memtable,
                                                 struct bytes key);

/* `key` will soon be looked up: begin to load its part of the index into the CPU's cache. */
void kv__memtable_expect(const struct kv_memtable *memtable, struct bytes key);

/* For a caller that writes very many keys in order and looks up few: keeping the hash index would
 * cost more than the writes. From now on, lookups search the tree. */
void kv__memtable_drop_index(struct kv_memtable *memtable);

/* The place of the first node at or after `key`. */
struct kv_memtable_place kv__memtable_seek(const struct kv_memtable *memtable, struct bytes key);

size_t kv__memtable_count(const struct kv_memtable *memtable); /* nodes, tombstones included */
size_t kv__memtable_bytes(const struct kv_memtable *memtable); /* memory in use */

static inline struct bytes kv__memtable_key(const struct kv_memtable_node *node) {
    return bytes_of(node->key, node->key_len);
}

static inline struct bytes kv__memtable_record(const struct kv_memtable_node *node) {
    return bytes_of(node->is_deleted ? NULL : node->record,
                    node->is_deleted ? 0 : node->record_len);
}

/* A walk reads one node after the other, and each is somewhere else in memory. */
#define KV_MEMTABLE_NODES_AHEAD 12

/* The place after one that has a node. Inline, as a flush takes this step several times for each
 * record. */
static inline struct kv_memtable_place kv__memtable_next(struct kv_memtable_place place) {
    if (place.changes != place.order->changes || place.rest_count == 0)
        return kv__memtable_order_seek(place.order, kv__memtable_key(place.node), false);
    if (place.rest_count > KV_MEMTABLE_NODES_AHEAD) {
        const uint8_t *ahead = (const uint8_t *)place.rest[KV_MEMTABLE_NODES_AHEAD];
        __builtin_prefetch(ahead);
        __builtin_prefetch(ahead + 64);
    }
    place.node = *place.rest++;
    place.rest_count--;
    return place;
}

#endif
