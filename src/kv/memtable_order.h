/* The nodes of a memtable in key order: a B+tree.
 *
 * A search compares numbers, not keys. All keys below a page of the tree begin with the same bytes,
 * and the page has the next eight of each key in an array. Only where these are equal does it look
 * at the key itself, which mostly means to wait for memory.
 *
 * A copy of the struct is a snapshot: pages older than `shared_epoch` are copied on write. */
#ifndef PHALANX_KV_MEMTABLE_ORDER_H
#define PHALANX_KV_MEMTABLE_ORDER_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"
#include "kv/memtable_memory.h"

struct kv_memtable_node;
struct kv_memtable_page;

/* All zeros: empty. Nothing is ever removed. */
struct kv_memtable_order {
    struct kv_memtable_page *root;
    size_t count;          /* of nodes */
    size_t changes;        /* nodes added or replaced */
    uint32_t epoch;        /* of new pages and nodes */
    uint32_t shared_epoch; /* 0: there is no snapshot */
};

/* A place in the order. It stays valid when nodes are added. */
struct kv_memtable_place {
    const struct kv_memtable_node *node; /* NULL: behind the last one */
    const struct kv_memtable_order *order;
    const struct kv_memtable_page *leaf;
    size_t index;   /* of the node in its leaf, */
    size_t changes; /* after so many changes of the order */
};

/* Add a node whose key is not there yet. STATUS_NO_MEMORY: it was not added. */
MUST_USE enum status kv__memtable_order_add(struct kv_memtable_order *order,
                                            struct kv_memtable_memory *memory,
                                            struct kv_memtable_node *node);

/* Replace the node that has the same key. STATUS_NO_MEMORY: the old one stays. */
MUST_USE enum status kv__memtable_order_replace(struct kv_memtable_order *order,
                                                struct kv_memtable_memory *memory,
                                                struct kv_memtable_node *node);

/* The first node at or after `key`, and the one after a place. */
struct kv_memtable_place kv__memtable_order_seek(const struct kv_memtable_order *order,
                                                 struct bytes key);
struct kv_memtable_place kv__memtable_order_next(struct kv_memtable_place place);

#endif
