#include "kv/ranking.h"

#include "kv/range.h"

static bool is_before(const struct kv_range *range, const struct kv_ranked *a,
                      const struct kv_ranked *b) {
    int order = range->target == KV_SORT_BY_VALUE ? bytes_compare(a->value, b->value)
                                                  : kv__order_numbers(a->number, b->number);
    if (order == 0)
        return a->position < b->position;
    return range->order == KV_SORT_DESCENDING ? order > 0 : order < 0;
}

static void push(struct kv_ranking *ranking, struct kv_ranked item) {
    struct kv_ranked *heap = ranking->items;
    size_t at = ranking->count++;
    for (; at > 0 && is_before(ranking->range, &heap[(at - 1) / 2], &item); at = (at - 1) / 2)
        heap[at] = heap[(at - 1) / 2];
    heap[at] = item;
}

static void replace_top(struct kv_ranking *ranking, size_t count, struct kv_ranked item) {
    struct kv_ranked *heap = ranking->items;
    size_t at = 0;
    for (size_t child = 1; child < count; child = 2 * at + 1) {
        child += child + 1 < count && is_before(ranking->range, &heap[child], &heap[child + 1]);
        if (!is_before(ranking->range, &item, &heap[child]))
            break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = item;
}

void kv__ranking_offer(struct kv_ranking *ranking, const struct kv_item *item,
                       struct kv_place place, size_t bytes) {
    struct kv_ranked ranked = {.position = ranking->offered++,
                               .revision = place.revision,
                               .sub = place.sub,
                               .bytes = (uint32_t)bytes};
    switch (ranking->range->target) {
    case KV_SORT_BY_KEY: ranked.number = (int64_t)ranked.position; break;
    case KV_SORT_BY_VERSION: ranked.number = item->version; break;
    case KV_SORT_BY_CREATE: ranked.number = item->create_revision; break;
    case KV_SORT_BY_MOD: ranked.number = item->mod_revision; break;
    case KV_SORT_BY_VALUE: ranked.value = item->value; break;
    }
    if (ranking->count < ranking->capacity)
        push(ranking, ranked);
    else if (is_before(ranking->range, &ranked, &ranking->items[0]))
        replace_top(ranking, ranking->count, ranked);
}

void kv__ranking_sort(struct kv_ranking *ranking) {
    for (size_t count = ranking->count; count > 1; count--) {
        struct kv_ranked top = ranking->items[0];
        replace_top(ranking, count - 1, ranking->items[count - 1]);
        ranking->items[count - 1] = top;
    }
}
