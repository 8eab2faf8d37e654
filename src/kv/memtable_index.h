/* A hash index that finds a memtable's node by its exact key, in one or two steps where the tree
 * needs one for each level. It uses open addressing. Nothing is ever removed. */
#ifndef PHALANX_KV_MEMTABLE_INDEX_H
#define PHALANX_KV_MEMTABLE_INDEX_H

#include "kv/kv.h"

struct kv_memtable_node;

struct kv_memtable_slot {
    struct kv_memtable_node *node; /* NULL: free */
    uint32_t hash;                 /* of its key; of a free slot: of the key last looked for */
};

/* About what a node costs in this index: a quarter to five eighths of the slots are free. */
#define KV_MEMTABLE_INDEX_BYTES (2 * sizeof(struct kv_memtable_slot))

struct kv_memtable_index {
    struct kv_memtable_slot *slots; /* from the kernel, like the memtable's chunks */
    size_t capacity;                /* a power of two, or 0 */
    size_t count;
};

/* An index of zeros is empty. */
void kv__memtable_index_free(struct kv_memtable_index *index);

/* Make space for one more node. STATUS_NO_MEMORY: nothing changed. */
enum status kv__memtable_index_reserve(struct kv_memtable_index *index);

/* The slot of `key`. kv__memtable_index_fill() may put the key's node there, or a newer one, until
 * another node is added. kv__memtable_index_reserve() has made space for it. */
struct kv_memtable_slot *kv__memtable_index_slot(struct kv_memtable_index *index, struct bytes key);
void kv__memtable_index_fill(struct kv_memtable_index *index, struct kv_memtable_slot *slot,
                             struct kv_memtable_node *node);

/* Prefetches the slot of `key`. */
void kv__memtable_index_expect(const struct kv_memtable_index *index, struct bytes key);

/* NULL: none. */
struct kv_memtable_node *kv__memtable_index_find(const struct kv_memtable_index *index,
                                                 struct bytes key);

#endif
