/* Counts the keys of a span, starting from a known count (counts.h) where that is cheaper. Within
 * this file, STATUS_OVERLOAD means that a full count is cheaper. */
#include "kv/pin_internal.h"

/* If a client spreads its page requests over the members, each member sees skipped pages. */
#define SKIPPED_PAGES_MAX 32

struct counting {
    int64_t keys;
    int64_t keys_max;
};

static enum status count_key(void *context, const struct kv_item *item) {
    struct counting *counting = context;
    (void)item;
    return ++counting->keys > counting->keys_max ? STATUS_OVERLOAD : STATUS_OK;
}

static enum status count_span(struct kv_pin *pin, struct kv_span span, int64_t keys_max,
                              int64_t *ret_keys) {
    struct counting counting = {.keys_max = keys_max};
    struct kv_walk walk = kv__pin_walk_of(pin, span);
    walk.is_counting = true;
    enum status status = kv__pin_walk(pin, &walk, count_key, &counting);
    *ret_keys = counting.keys;
    return status;
}

/* Keys created minus keys deleted in the known span, after revision `from` and up to `to`. */
static enum status count_growth(struct kv_pin *pin, int64_t from, int64_t to, int64_t *ret_keys) {
    const struct kv_span span = kv__count_span(&pin->known);
    struct kv_view *view = &pin->machine.view;
    uint64_t work_max = view->work + (uint64_t)pin->known.keys * 2 * KV_RECORD_WORK;
    uint8_t first[KV_VERSIONS_KEY_BYTES];
    struct kv_cursor cursor;
    struct kv_version version;
    kv__versions_key(from, first);
    enum status status = kv__cursor_seek(&cursor, view, bytes_of(first, sizeof first));
    while (status == STATUS_OK && cursor.key.data[0] == KV_TABLE_VERSION) {
        status = kv__version_decode(cursor.key, cursor.record, &version);
        if (status != STATUS_OK || version.place.revision > to)
            break;
        if (kv_span_contains(&span, version.key))
            *ret_keys += version.is_tombstone ? -1 : version.version == 1;
        status = view->work > work_max ? STATUS_OVERLOAD : kv__cursor_next(&cursor);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* The keys from the start of the known span to the start of the request's. */
static enum status count_skipped(struct kv_pin *pin, int64_t *ret_keys) {
    const struct kv_range *range = &pin->request->range;
    const struct kv_span gap = {.key = kv__count_span(&pin->known).key, .end = range->span.key};
    int64_t keys_max = pin->known.keys / 2;
    int64_t page_keys = range->limit > 0 ? range->limit : 1;
    if (bytes_equal(gap.key, gap.end))
        return STATUS_OK;
    if (page_keys < keys_max / SKIPPED_PAGES_MAX)
        keys_max = page_keys * SKIPPED_PAGES_MAX;
    return count_span(pin, gap, keys_max, ret_keys);
}

static enum status derive(struct kv_pin *pin, int64_t revision, int64_t *ret_keys) {
    const struct kv_span *span = &pin->request->range.span;
    const struct kv_count *known = &pin->known;
    int64_t skipped = 0;
    int64_t since = 0;
    int64_t until = 0;
    if (known->revision == 0 || !kv_span_contains(span, span->key))
        return STATUS_OVERLOAD;
    enum status status = count_skipped(pin, &skipped);
    if (status == STATUS_OK && known->revision < revision)
        status = count_growth(pin, known->revision, revision, &since);
    if (status == STATUS_OK && known->revision > revision)
        status = count_growth(pin, revision, known->revision, &until);
    *ret_keys = known->keys + since - until - skipped;
    return status;
}

enum status kv__pin_count(struct kv_pin *pin, int64_t *ret_count) {
    const struct kv_range *range = &pin->request->range;
    int64_t revision = kv__range_revision(&pin->machine, range);
    enum status status = derive(pin, revision, ret_count);
    bool is_next_page =
        status == STATUS_OK && !bytes_equal(kv__count_span(&pin->known).key, range->span.key);
    if (status == STATUS_OVERLOAD)
        status = count_span(pin, range->span, INT64_MAX, ret_count);
    if (status == STATUS_OK && !is_next_page && kv__count_set_span(&pin->from_start, range->span)) {
        pin->from_start.revision = revision;
        pin->from_start.keys = *ret_count;
    }
    return status;
}
