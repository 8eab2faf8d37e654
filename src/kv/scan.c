/* A scan walks over keys in order. At the first key of a folder it records the folder, and starts
 * another walk after the folder's last key. So its cost follows the entries that it returns.
 *
 * Each walk stays within one span that the caller may read. A folder therefore shows only if the
 * caller may read a key in it. */
#include "kv/scan.h"

#include "kv/permission.h"
#include "kv/range.h"

struct scan {
    struct kv_machine *m;
    const struct kv_request *request;
    struct kv_walk walk;
    struct bytes from; /* where the next walk may start; empty: no key is left */
    uint8_t folder_end[KEY_BYTES_MAX];
    bool is_in_folder; /* the walk has stopped at the first key of a folder */

    /* The page. Its items are in m->items, and the two lists in m->results. */
    size_t item_count;
    int64_t *value_sizes;
    size_t value_size_capacity;
    struct bytes *folders;
    size_t folder_count;
    size_t folder_capacity;
    size_t bytes;
    struct bytes next; /* the first entry that did not fit; empty: none */
};

/* ---- Spans ----------------------------------------------------------------------------------- */

static bool reaches_beyond(const struct kv_span *span, struct bytes key) {
    return kv_span_is_open(span) || bytes_compare(key, span->end) < 0;
}

/* If the spans have no key in common, the result ends at its own start. */
static struct kv_span intersect(struct kv_span a, struct kv_span b) {
    struct kv_span both = {.key = bytes_compare(a.key, b.key) > 0 ? a.key : b.key,
                           .end =
                               !kv_span_is_open(&b) && reaches_beyond(&a, b.end) ? b.end : a.end};
    if (!reaches_beyond(&both, both.key))
        both.end = both.key;
    return both;
}

/* In requests and permissions, an empty key or end means that there is no bound. */
static struct kv_span span_between(struct bytes key, struct bytes end) {
    return (struct kv_span){.key = key.len > 0 ? key : kv_smallest_key(),
                            .end = end.len > 0 ? end : kv_smallest_key()};
}

struct kv_span kv__scan_span(const struct kv_request *request,
                             uint8_t memory[static KEY_BYTES_MAX]) {
    CHECK(request->prefix.len <= KEY_BYTES_MAX);
    return intersect(span_between(request->key, request->end),
                     kv_prefix_span(request->prefix, memory));
}

/* ---- The page -------------------------------------------------------------------------------- */

/* Counts an entry, or else ends the page before it. The first entry always fits. */
static bool take_space(struct scan *scan, struct bytes name, size_t value_bytes) {
    int64_t limit = scan->request->limit;
    size_t count_max = limit > 0 ? least((uint64_t)limit, SCAN_ITEMS_MAX) : SCAN_ITEMS_MAX;
    size_t count = scan->item_count + scan->folder_count;
    scan->bytes += name.len + value_bytes;
    if (count > 0 && (count == count_max || scan->bytes > SCAN_BYTES_MAX))
        scan->next = name;
    return scan->next.len == 0;
}

static enum status add_value_size(struct scan *scan) {
    if (scan->item_count == scan->value_size_capacity)
        scan->value_sizes = arena_grow(&scan->m->results, scan->value_sizes,
                                       sizeof *scan->value_sizes, &scan->value_size_capacity);
    if (!scan->value_sizes)
        return STATUS_NO_MEMORY;
    scan->value_sizes[scan->item_count] = (int64_t)scan->walk.value_bytes;
    return STATUS_OK;
}

static enum status add_item(struct scan *scan, const struct kv_item *item) {
    if (!take_space(scan, item->key, item->value.len))
        return STATUS_STALE;
    enum status status = scan->request->is_keys_only ? add_value_size(scan) : STATUS_OK;
    scan->m->items[scan->item_count++] = *item;
    return status;
}

/* Ends the walk, because the folder's other keys are skipped. */
static enum status add_folder(struct scan *scan, struct bytes name) {
    if (!take_space(scan, name, 0))
        return STATUS_STALE;
    if (scan->folder_count == scan->folder_capacity)
        scan->folders = arena_grow(&scan->m->results, scan->folders, sizeof *scan->folders,
                                   &scan->folder_capacity);
    if (!scan->folders)
        return STATUS_NO_MEMORY;
    scan->folders[scan->folder_count++] = name;
    scan->is_in_folder = true;
    return STATUS_STALE;
}

/* The key up to the first delimiter after the prefix, inclusive. Empty: there is none. A folder's
 * name must be valid as a prefix, so a delimiter beyond KEY_BYTES_MAX does not count. */
static struct bytes folder_of(const struct kv_request *request, struct bytes key) {
    struct bytes delimiter = request->delimiter;
    size_t skipped = request->prefix.len;
    if (delimiter.len == 0)
        return (struct bytes){0};
    const uint8_t *found = memmem(key.data + skipped, least(key.len, KEY_BYTES_MAX) - skipped,
                                  delimiter.data, delimiter.len);
    return bytes_of(key.data, found ? (size_t)(found - key.data) + delimiter.len : 0);
}

static enum status visit(void *context, const struct kv_item *item) {
    struct scan *scan = context;
    struct bytes folder = folder_of(scan->request, item->key);
    if (folder.len > 0)
        return add_folder(scan, folder);
    if (item->key.len > KEY_BYTES_MAX && scan->request->omits_long_keys)
        return STATUS_OK;
    return add_item(scan, item);
}

/* ---- Walks ----------------------------------------------------------------------------------- */

static bool is_finished(const struct scan *scan) {
    return scan->next.len > 0 || scan->from.len == 0;
}

static enum status read_span(struct scan *scan, struct kv_span span) {
    while (!is_finished(scan)) {
        scan->walk.span = intersect(span, (struct kv_span){scan->from, kv_smallest_key()});
        if (!reaches_beyond(&scan->walk.span, scan->walk.span.key))
            break;
        scan->is_in_folder = false;
        enum status status = kv__range_each(scan->m, &scan->walk, visit, scan);
        if (status != STATUS_OK || !scan->is_in_folder)
            return status;
        struct bytes folder = scan->folders[scan->folder_count - 1];
        scan->from = bytes_of(scan->folder_end, kv_prefix_end(folder, scan->folder_end));
    }
    return STATUS_OK;
}

void kv__scan_read(struct kv_machine *m, const struct kv_request *request,
                   struct kv_response *response) {
    uint8_t memory[KEY_BYTES_MAX];
    const struct kv_span span = kv__scan_span(request, memory);
    struct scan scan = {
        .m = m,
        .request = request,
        .walk = {.revision = m->meta.revision, .wants_values = !request->is_keys_only},
        .from = span.key,
    };
    const struct kv_span *readable = NULL;
    size_t count = 0;
    enum status status = kv__permission_readable(m, request, &readable, &count);
    for (size_t i = 0; status == STATUS_OK && i < count && !is_finished(&scan); i++) {
        /* A permission for only the empty key ends at a zero byte: to a walk, that is no end. */
        if (!bytes_equal(readable[i].end, kv_smallest_key()))
            status =
                read_span(&scan, intersect(span, span_between(readable[i].key, readable[i].end)));
    }
    if (status != STATUS_OK) {
        *response = (struct kv_response){.status = status};
        return;
    }
    response->items = m->items;
    response->item_count = scan.item_count;
    response->value_sizes = scan.value_sizes;
    response->folders = scan.folders;
    response->folder_count = scan.folder_count;
    response->next = scan.next;
    response->has_more = scan.next.len > 0;
}
