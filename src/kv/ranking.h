/* Keeps the first items of a sort order out of any number, without their keys and values. */
#ifndef PHALANX_KV_RANKING_H
#define PHALANX_KV_RANKING_H

#include "kv/machine.h"

struct kv_ranked {
    union {
        int64_t number;
        struct bytes value; /* borrowed from the item */
    };
    uint64_t position; /* in key order, which decides between equal items */
    int64_t revision;  /* with `sub`, locates the item's version */
    uint32_t sub;
    uint32_t bytes; /* encoded size of the item */
};

/* The caller sets the first three fields. */
struct kv_ranking {
    const struct kv_range *range;
    struct kv_ranked *items; /* a heap with the last item on top, until it is sorted */
    size_t capacity;         /* at least 1 */
    size_t count;
    uint64_t offered;
};

/* Items are offered in key order. */
void kv__ranking_offer(struct kv_ranking *ranking, const struct kv_item *item,
                       struct kv_place place, size_t bytes);
void kv__ranking_sort(struct kv_ranking *ranking);

#endif
