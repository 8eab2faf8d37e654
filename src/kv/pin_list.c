/* A range on a pin, in two passes. The first selects and measures the items in the key index. The
 * second reads the values of the selected items only, straight into the output. */
#include "kv/pin_internal.h"
#include "kv/ranking.h"

#include <stdlib.h>

struct listing {
    struct kv_pin *pin;
    const struct kv_range *range;
    struct kv_walk walk;
    int64_t visited;   /* keys, up to where the first pass stopped */
    uint64_t selected; /* number of items to return */
    size_t bytes;      /* encoded size of the selected items */
    bool has_more;
    int64_t before_last; /* keys before the last item of a full page; -1: not known */
    struct kv_ranking ranking;
};

static enum status walk(struct listing *l, bool wants_values, kv_item_visit *visit) {
    l->walk = kv__pin_walk_of(l->pin, l->range->span);
    l->walk.wants_values = wants_values;
    return kv__pin_walk(l->pin, &l->walk, visit, l);
}

static size_t measure(const struct listing *l, struct kv_item item) {
    item.value.len = l->range->is_keys_only ? 0 : l->walk.value_bytes;
    return l->pin->output->measure(&item);
}

static enum status send_version(struct listing *l, struct kv_place place) {
    const struct kv_output *output = l->pin->output;
    struct kv_version version;
    enum status status = kv__version_get(&l->pin->machine, place, &version);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
    struct kv_item item = kv__version_item(&version);
    if (l->range->is_keys_only)
        item.value = (struct bytes){0};
    output->add(output->context, &item);
    return STATUS_OK;
}

/* ---- In key order ---------------------------------------------------------------------------- */

static bool is_full(const struct listing *l) {
    size_t page_bytes = l->pin->request->page_bytes;
    return (l->range->limit > 0 && l->selected == (uint64_t)l->range->limit) ||
           (page_bytes > 0 && l->bytes >= page_bytes);
}

static enum status select_item(void *context, const struct kv_item *item) {
    struct listing *l = context;
    const struct kv_span rest = {.key = item->key, .end = l->range->span.end};
    l->visited++;
    if (!kv__range_passes(l->range, item))
        return STATUS_OK;
    l->has_more = is_full(l);
    if (l->has_more)
        return STATUS_STALE;
    l->selected++;
    l->bytes += measure(l, *item);
    if (is_full(l) && kv__count_set_span(&l->pin->from_last, rest))
        l->before_last = l->visited - 1;
    return STATUS_OK;
}

static enum status select_items(struct listing *l, struct kv_result *result) {
    enum status status = walk(l, false, select_item);
    result->has_more = l->has_more;
    result->count = l->visited;
    if (status != STATUS_OK || !l->has_more || l->pin->request->skips_count)
        return status;
    status = kv__pin_count(l->pin, &result->count);
    if (status == STATUS_OK && l->before_last >= 0) {
        l->pin->from_last.revision = l->walk.revision;
        l->pin->from_last.keys = result->count - l->before_last;
    }
    return status;
}

static enum status send_item(void *context, const struct kv_item *item) {
    struct listing *l = context;
    enum status status = STATUS_OK;
    if (!kv__range_passes(l->range, item))
        return STATUS_OK;
    if (l->range->is_keys_only || l->walk.wants_values)
        l->pin->output->add(l->pin->output->context, item);
    else
        status = send_version(l, l->walk.place);
    return status == STATUS_OK && --l->selected == 0 ? STATUS_STALE : status;
}

/* ---- Sorted ---------------------------------------------------------------------------------- */

static enum status rank_item(void *context, const struct kv_item *item) {
    struct listing *l = context;
    if (kv__range_passes(l->range, item))
        kv__ranking_offer(&l->ranking, item, l->walk.place, measure(l, *item));
    return l->ranking.offered == kv__range_items_max(l->range) ? STATUS_STALE : STATUS_OK;
}

/* Sorting changes which items are selected, but not how many. */
static enum status rank_items(struct listing *l) {
    const struct kv_output *output = l->pin->output;
    struct kv_ranking *ranking = &l->ranking;
    size_t bytes = l->selected * sizeof *ranking->items;
    enum status status = output->reserve(output->context, bytes);
    if (status != STATUS_OK)
        return status;
    *ranking =
        (struct kv_ranking){.range = l->range, .items = malloc(bytes), .capacity = l->selected};
    if (!ranking->items)
        return STATUS_NO_MEMORY;
    status = walk(l, l->range->target == KV_SORT_BY_VALUE, rank_item);
    kv__ranking_sort(ranking);
    l->bytes = 0;
    for (size_t i = 0; i < ranking->count; i++)
        l->bytes += ranking->items[i].bytes;
    return status;
}

static enum status send_ranked(struct listing *l) {
    const struct kv_output *output = l->pin->output;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < l->ranking.count && status == STATUS_OK; i++) {
        const struct kv_ranked *item = &l->ranking.items[i];
        status = output->check(output->context);
        if (status == STATUS_OK)
            status = send_version(l, (struct kv_place){item->revision, item->sub});
    }
    return status;
}

/* ---- Both ------------------------------------------------------------------------------------ */

enum status kv__pin_list(struct kv_pin *pin, struct kv_response *response) {
    const struct kv_range *range = &pin->request->range;
    struct kv_result *result = &response->result;
    struct listing l = {.pin = pin, .range = range, .before_last = -1};
    bool is_sorted = !kv_range_is_in_key_order(range);
    bool wants_all_values = !range->is_keys_only && !kv_range_has_filter(range);
    *result = (struct kv_result){.kind = KV_OP_RANGE, .revision = response->revision};
    enum status status =
        range->is_count_only ? kv__pin_count(pin, &result->count) : select_items(&l, result);
    if (status == STATUS_OK && l.selected > 0 && is_sorted)
        status = rank_items(&l);
    if (status == STATUS_OK)
        status = pin->output->begin(pin->output->context, response, l.bytes);
    if (status == STATUS_OK && l.selected > 0)
        status = is_sorted ? send_ranked(&l) : walk(&l, wants_all_values, send_item);
    free(l.ranking.items);
    return status;
}
