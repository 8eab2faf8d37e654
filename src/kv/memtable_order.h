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

/* The keys below a page are at or after `low`, and before `high`. NULL: there is no bound. */
struct kv_memtable_bounds {
    const struct kv_memtable_node *low;
    const struct kv_memtable_node *high;
};

/* The leaf that was last written in a table. Keys that ascend need no search from the root. */
struct kv_memtable_finger {
    struct kv_memtable_page *leaf; /* NULL: none */
    struct kv_memtable_bounds bounds;
};

#define KV_MEMTABLE_FINGERS 16

/* All zeros: empty. Nothing is ever removed. */
struct kv_memtable_order {
    struct kv_memtable_page *root;
    size_t count;          /* of nodes */
    size_t changes;        /* times that it was opened for writing */
    uint32_t epoch;        /* of new pages and nodes */
    uint32_t shared_epoch; /* 0: there is no snapshot */
    struct kv_memtable_finger fingers[KV_MEMTABLE_FINGERS]; /* by the first byte of the key */
};

/* A place in the order. It stays valid when nodes are added. */
struct kv_memtable_place {
    const struct kv_memtable_node *node; /* NULL: behind the last one */
    const struct kv_memtable_order *order;
    struct kv_memtable_node *const *rest; /* the nodes that follow in its leaf, */
    size_t rest_count;
    size_t changes; /* after so many changes of the order */
};

/* Where a key is, or belongs, in a leaf that may be written. Valid until the order changes. */
struct kv_memtable_spot {
    struct kv_memtable_page *leaf;
    size_t index;
    struct kv_memtable_node *node; /* that has the key; NULL: none */
};

/* STATUS_NO_MEMORY: the nodes are as before. */
enum status kv__memtable_order_open(struct kv_memtable_order *order,
                                    struct kv_memtable_memory *memory, struct bytes key,
                                    struct kv_memtable_spot *ret_spot);

/* Add a node with the spot's key, or replace the one that has it. */
void kv__memtable_order_put(struct kv_memtable_order *order, const struct kv_memtable_spot *spot,
                            struct kv_memtable_node *node);

/* The first node after `key`; with `is_included`, the one at it if there is one. */
struct kv_memtable_place kv__memtable_order_seek(const struct kv_memtable_order *order,
                                                 struct bytes key, bool is_included);

#endif
