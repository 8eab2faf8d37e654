/* Reads of key ranges, at any revision that is not compacted. */
#ifndef PHALANX_KV_RANGE_H
#define PHALANX_KV_RANGE_H

#include "kv/key_index.h"

/* Which keys, as they were at `revision`. */
struct kv_walk {
    struct kv_span span;
    int64_t revision;
    bool is_old;       /* keys may have been deleted since */
    bool wants_values; /* else items have none */
    bool is_counting;  /* items need only their key */
    size_t work_max;   /* stop after about so much (KV_KEY_WORK); 0: never */
    /* Filled in: where it has stopped. data NULL: it has visited all. Borrowed like a cursor's
     * key. */
    struct bytes next;
    struct kv_place place; /* filled in: of the item that is being visited */
    /* Filled in for the budget of transactions, so the same on all replicas and in all versions. */
    size_t value_bytes;   /* of the item that is being visited, also without `wants_values` */
    size_t history_bytes; /* the cost of keys that have changed since `revision`, or are deleted */
};

/* Like bytes_compare(), for revisions, versions and leases. */
static inline int kv__order_numbers(int64_t a, int64_t b) {
    return (a > b) - (a < b);
}

/* What `is_old` is for a walk at `revision`, while the store's is `newest`. */
static inline bool kv__walk_is_old(const struct kv_machine *m, int64_t revision, int64_t newest) {
    return revision < newest && m->meta.deleted_count > 0;
}

/* The work of a walk is counted in bytes of its items. To step to a key, and to look up a version
 * of it, cost as much as so many (measured: some 0.5 and 3 microseconds). */
#define KV_KEY_WORK ((size_t)256)
#define KV_VERSION_WORK ((size_t)1024)

/* Visits the keys in order. The visitor may end the walk with STATUS_STALE, which then counts as
 * OK. */
typedef enum status kv_item_visit(void *context, const struct kv_item *item);
enum status kv__range_each(struct kv_machine *m, struct kv_walk *walk, kv_item_visit *visit,
                           void *context);

static inline int64_t kv__range_revision(const struct kv_machine *m, const struct kv_range *range) {
    return range->revision > 0 ? range->revision : m->meta.revision;
}

/* How many items, in key order, a range considers for its result. */
uint64_t kv__range_items_max(const struct kv_range *range);

/* Whether an item passes the range's filters. */
bool kv__range_passes(const struct kv_range *range, const struct kv_item *item);

/* A list of items in m->results that grows. */
struct kv_items {
    struct kv_item *items;
    size_t count;
    size_t capacity;
};
enum status kv__items_add(struct kv_machine *m, struct kv_items *items, const struct kv_item *item);

/* `newest`: the store's revision as this read sees it. The range's own revision can be read:
 * kv__range_problem(). What the result points to is in m->results, or borrowed from versions. */
enum status kv__range_read(struct kv_machine *m, const struct kv_range *range, int64_t newest,
                           struct kv_result *ret_result);

/* The same in three steps. The second one may be repeated, with another start of the walk, until
 * the walk has visited all. Between them, `items` may be taken away and `items_max` lowered by
 * their number; the last step gets all of them. */
struct kv_reading {
    struct kv_machine *m;
    const struct kv_range *range;
    int64_t newest;
    struct kv_walk walk;
    uint64_t items_max; /* kept before they are sorted */
    int64_t count;
    struct kv_items items;
    uint32_t hash; /* for KV_HASH */
};
void kv__reading_begin(struct kv_reading *reading, struct kv_machine *m,
                       const struct kv_range *range, int64_t newest);
enum status kv__reading_walk(struct kv_reading *reading);
enum status kv__reading_end(struct kv_reading *reading, struct kv_result *ret_result);

/* Whether a revision is too new or too old to be read. */
enum kv_problem kv__range_problem(const struct kv_machine *m, int64_t revision);

/* Fills the response to KV_HASH. Nodes with the same keys have the same hash, whatever they keep of
 * the history before. The other one does so when a reading has visited all. */
void kv__range_hash(struct kv_machine *m, const struct kv_range *range,
                    struct kv_response *response);
kv_item_visit kv__hash_item; /* its context is the reading */
void kv__reading_hash(const struct kv_reading *reading, struct kv_response *response);

#endif
