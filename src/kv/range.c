#include "kv/range.h"

#include "kv/budget.h"

enum kv_problem kv__range_problem(const struct kv_machine *m, int64_t revision) {
    if (revision > m->meta.revision)
        return KV_PROBLEM_FUTURE_REVISION;
    return revision > 0 && revision < m->meta.compact_revision ? KV_PROBLEM_COMPACTED
                                                               : KV_PROBLEM_NONE;
}

enum status kv__items_add(struct kv_machine *m, struct kv_items *items,
                          const struct kv_item *item) {
    if (items->count == items->capacity) {
        struct kv_item *grown =
            arena_grow(&m->results, items->items, sizeof *grown, &items->capacity);
        if (!grown)
            return STATUS_NO_MEMORY;
        items->items = grown;
    }
    items->items[items->count++] = *item;
    return STATUS_OK;
}

/* ---- The keys of a span -------------------------------------------------------------------- */

struct walking {
    struct kv_machine *m;
    struct kv_walk *walk;
    kv_item_visit *visit;
    void *context;
    size_t work; /* done so far */
};

static enum status hand_over(struct walking *w, const struct kv_item *item) {
    w->work += item->key.len + item->value.len;
    return w->visit(w->context, item);
}

/* The newest version of each key that exists has to be there. */
static enum status visit_newest(struct walking *w, struct bytes key, const struct kv_entry *entry) {
    struct kv_item item = {.key = key,
                           .create_revision = entry->create_revision,
                           .mod_revision = entry->place.revision,
                           .version = entry->version,
                           .lease = entry->lease};
    w->walk->value_bytes = entry->value_bytes;
    w->walk->place = entry->place;
    struct kv_version version;
    enum status status =
        w->walk->wants_values ? kv__version_get(w->m, entry->place, &version) : STATUS_OK;
    if (status == STATUS_OK && w->walk->wants_values) {
        item.value = version.value;
        w->work += KV_VERSION_WORK;
    }
    if (status == STATUS_NOT_FOUND)
        return STATUS_CORRUPT;
    return status == STATUS_OK ? hand_over(w, &item) : status;
}

static enum status visit_key(struct walking *w, struct bytes key, const struct kv_entry *entry) {
    struct kv_version version;
    if (entry->place.revision > w->walk->revision || entry->version == 0)
        w->walk->history_bytes += KV_BUDGET_CHANGED_KEY_BYTES + entry->value_bytes;
    if (entry->place.revision <= w->walk->revision)
        return entry->version > 0 ? visit_newest(w, key, entry) : STATUS_OK;
    if (w->walk->is_counting && entry->version > 0 && entry->create_revision <= w->walk->revision)
        return hand_over(w, &(struct kv_item){.key = key});
    enum status status = kv__version_at(w->m, entry->place, w->walk->revision, &version);
    w->work += KV_VERSION_WORK;
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    struct kv_item item = kv__version_item(&version);
    item.key = key;
    w->walk->place = version.place;
    w->walk->value_bytes = item.value.len;
    w->walk->history_bytes += item.value.len;
    if (!w->walk->wants_values)
        item.value = (struct bytes){0};
    return hand_over(w, &item);
}

static enum status visit_one(struct walking *w, struct bytes key) {
    struct kv_slot slot;
    enum status status = kv__key_find(w->m, KV_TABLE_KEY, key, &slot);
    if (status == STATUS_OK && !slot.is_found && w->walk->is_old)
        status = kv__key_find(w->m, KV_TABLE_DELETED, key, &slot);
    return status == STATUS_OK && slot.is_found ? visit_key(w, key, &slot.entry) : status;
}

/* Visit the lesser one of two keys, and step past it. A key is in one of the tables only. Or stop
 * before it, when enough was done. */
static enum status step(struct walking *w, struct kv_key_cursor *live, enum status *has_live,
                        struct kv_key_cursor *deleted, enum status *has_deleted,
                        struct bytes *ret_next) {
    bool is_live = *has_live == STATUS_OK &&
                   (*has_deleted != STATUS_OK || bytes_compare(live->key, deleted->key) < 0);
    struct kv_key_cursor *cursor = is_live ? live : deleted;
    if (w->walk->work_max > 0 && w->work >= w->walk->work_max) {
        *ret_next = cursor->key;
        return STATUS_STALE;
    }
    w->work += KV_KEY_WORK;
    enum status status = visit_key(w, cursor->key, &cursor->entry);
    *(is_live ? has_live : has_deleted) = kv__key_next(cursor);
    return status;
}

static bool is_failure(enum status status) {
    return status != STATUS_OK && status != STATUS_NOT_FOUND;
}

static enum status visit_span(struct walking *w, struct bytes *ret_next) {
    const struct kv_span *span = &w->walk->span;
    struct kv_key_cursor live, deleted;
    enum status has_live = kv__key_seek(&live, w->m, KV_TABLE_KEY, span);
    enum status has_deleted =
        w->walk->is_old ? kv__key_seek(&deleted, w->m, KV_TABLE_DELETED, span) : STATUS_NOT_FOUND;
    enum status status = STATUS_OK;
    while (status == STATUS_OK && (has_live == STATUS_OK || has_deleted == STATUS_OK)) {
        if (is_failure(has_live) || is_failure(has_deleted))
            break;
        status = step(w, &live, &has_live, &deleted, &has_deleted, ret_next);
    }
    if (status != STATUS_OK)
        return status;
    return is_failure(has_live) ? has_live : is_failure(has_deleted) ? has_deleted : STATUS_OK;
}

enum status kv__range_each(struct kv_machine *m, struct kv_walk *walk, kv_item_visit *visit,
                           void *context) {
    struct walking w = {.m = m, .walk = walk, .visit = visit, .context = context};
    walk->next = (struct bytes){0};
    walk->is_old |= m->is_paused;
    enum status status =
        walk->span.end.len == 0 ? visit_one(&w, walk->span.key) : visit_span(&w, &walk->next);
    return status == STATUS_STALE ? STATUS_OK : status;
}

/* ---- Hashes -------------------------------------------------------------------------------- */

enum status kv__hash_item(void *context, const struct kv_item *item) {
    struct kv_reading *reading = context;
    uint8_t numbers[4 * sizeof(uint64_t)];
    struct wire_writer w = wire_writer_of(numbers, sizeof numbers);
    wire_put_u64(&w, (uint64_t)item->create_revision);
    wire_put_u64(&w, (uint64_t)item->mod_revision);
    wire_put_u64(&w, (uint64_t)item->version);
    wire_put_u64(&w, (uint64_t)item->lease);
    uint32_t hash = kv__crc32c(kv__crc32c(reading->hash, item->key), item->value);
    reading->hash = kv__crc32c(hash, bytes_of(numbers, w.len));
    return STATUS_OK;
}

void kv__reading_hash(const struct kv_reading *reading, struct kv_response *response) {
    response->hash = reading->hash;
    response->hash_revision = reading->walk.revision;
    response->compact_revision = reading->m->meta.compact_revision;
}

void kv__range_hash(struct kv_machine *m, const struct kv_range *range,
                    struct kv_response *response) {
    struct kv_reading reading;
    response->problem = kv__range_problem(m, range->revision);
    response->status = STATUS_PRECONDITION;
    if (response->problem != KV_PROBLEM_NONE)
        return;
    kv__reading_begin(&reading, m, range, m->meta.revision);
    response->status = kv__range_each(m, &reading.walk, kv__hash_item, &reading);
    kv__reading_hash(&reading, response);
}

/* ---- Ranges -------------------------------------------------------------------------------- */

bool kv_range_has_filter(const struct kv_range *range) {
    return range->min_mod_revision != 0 || range->max_mod_revision != 0 ||
           range->min_create_revision != 0 || range->max_create_revision != 0;
}

static bool is_between(int64_t revision, int64_t min, int64_t max) {
    return (min == 0 || revision >= min) && (max == 0 || revision <= max);
}

bool kv__range_passes(const struct kv_range *range, const struct kv_item *item) {
    return is_between(item->mod_revision, range->min_mod_revision, range->max_mod_revision) &&
           is_between(item->create_revision, range->min_create_revision,
                      range->max_create_revision);
}

static enum status take(void *context, const struct kv_item *item) {
    struct kv_reading *reading = context;
    const struct kv_range *range = reading->range;
    reading->count++;
    bool is_wanted = kv__range_passes(range, item);
    if (range->is_count_only || !is_wanted || reading->items.count >= reading->items_max)
        return STATUS_OK;
    if (reading->items.count + 1 == reading->items_max)
        reading->walk.wants_values = false; /* further keys are only counted */
    return kv__items_add(reading->m, &reading->items, item);
}

static int compare(const struct kv_item *a, const struct kv_item *b, enum kv_sort_target target) {
    switch (target) {
    case KV_SORT_BY_KEY: return bytes_compare(a->key, b->key);
    case KV_SORT_BY_VERSION: return kv__order_numbers(a->version, b->version);
    case KV_SORT_BY_CREATE: return kv__order_numbers(a->create_revision, b->create_revision);
    case KV_SORT_BY_MOD: return kv__order_numbers(a->mod_revision, b->mod_revision);
    case KV_SORT_BY_VALUE: return bytes_compare(a->value, b->value);
    }
    return 0;
}

/* Merge two sorted halves. Equal items keep their order, which is that of their keys. */
static void merge(struct kv_item *items, size_t half, size_t count, struct kv_item *copy,
                  const struct kv_range *range) {
    size_t a = 0, b = half;
    int sign = range->order == KV_SORT_DESCENDING ? -1 : 1;
    memcpy(copy, items, count * sizeof *items);
    for (size_t i = 0; i < count; i++) {
        bool is_first =
            b == count || (a < half && sign * compare(&copy[a], &copy[b], range->target) <= 0);
        items[i] = is_first ? copy[a++] : copy[b++];
    }
}

static void sort(struct kv_item *items, size_t count, struct kv_item *copy,
                 const struct kv_range *range) {
    if (count < 2)
        return;
    sort(items, count / 2, copy, range);
    sort(items + count / 2, count - count / 2, copy, range);
    merge(items, count / 2, count, copy, range);
}

/* The items come in the order of their keys. */
static enum status order_items(struct kv_machine *m, const struct kv_range *range,
                               struct kv_items *items) {
    if (kv_range_is_in_key_order(range) || items->count < 2)
        return STATUS_OK;
    struct kv_item *copy = arena_take(&m->scratch, items->count * sizeof *copy);
    if (!copy)
        return STATUS_NO_MEMORY;
    sort(items->items, items->count, copy, range);
    return STATUS_OK;
}

/* The limit counts after filtering and sorting. But with a sort target alone, without an order, it
 * first cuts by key, and leaves one item more to sort. This is how etcd does it. */
uint64_t kv__range_items_max(const struct kv_range *range) {
    bool is_cut_later = !kv_range_is_in_key_order(range) &&
                        (range->order != KV_SORT_NONE || kv_range_has_filter(range));
    return is_cut_later || range->limit <= 0 ? UINT64_MAX : (uint64_t)range->limit + 1;
}

void kv__reading_begin(struct kv_reading *reading, struct kv_machine *m,
                       const struct kv_range *range, int64_t newest) {
    *reading = (struct kv_reading){.m = m,
                                   .range = range,
                                   .newest = newest,
                                   .items_max = kv__range_items_max(range)};
    int64_t revision = range->revision > 0 ? range->revision : newest;
    reading->walk = (struct kv_walk){
        .span = range->span,
        .revision = revision,
        .is_old = kv__walk_is_old(m, revision, newest),
        .wants_values =
            !range->is_count_only && (!range->is_keys_only || range->target == KV_SORT_BY_VALUE),
    };
}

enum status kv__reading_walk(struct kv_reading *reading) {
    return kv__range_each(reading->m, &reading->walk, take, reading);
}

enum status kv__reading_end(struct kv_reading *reading, struct kv_result *ret_result) {
    const struct kv_range *range = reading->range;
    enum status status = order_items(reading->m, range, &reading->items);
    if (status != STATUS_OK)
        return status;
    size_t count = reading->items.count;
    bool has_more = range->limit > 0 && count > (uint64_t)range->limit;
    bool has_values = range->is_keys_only && range->target == KV_SORT_BY_VALUE;
    for (size_t i = 0; has_values && i < count; i++)
        reading->items.items[i].value = (struct bytes){0};
    *ret_result = (struct kv_result){
        .kind = KV_OP_RANGE,
        .revision = reading->newest,
        .items = reading->items.items,
        .item_count = has_more ? (size_t)range->limit : count,
        .count = reading->count,
        .has_more = has_more,
    };
    return STATUS_OK;
}

enum status kv__range_read(struct kv_machine *m, const struct kv_range *range, int64_t newest,
                           struct kv_result *ret_result) {
    struct kv_reading reading;
    kv__reading_begin(&reading, m, range, newest);
    enum status status = kv__reading_walk(&reading);
    return status == STATUS_OK ? kv__reading_end(&reading, ret_result) : status;
}
