/* Lists the deleted keys that still have a history, in the order of their names. */
#include "kv/inspect_internal.h"

#include "kv/permission.h"
#include "kv/span_set.h"

/* A compacted deletion stays in the index until it is swept. */
static bool is_listed(const struct kv_inspector *in, const struct kv_span_set *readable,
                      const struct kv_key_cursor *cursor) {
    return cursor->key.len <= KEY_BYTES_MAX &&
           cursor->entry.place.revision > in->m->meta.compact_revision &&
           kv__span_set_covers(readable, &(struct kv_span){.key = cursor->key});
}

/* Returns STATUS_STALE when the page is full. */
static enum status list(struct kv_inspector *in, struct bytes key) {
    struct kv_inspected *result = in->result;
    const struct bytes copy = arena_copy(&in->m->results, key);
    if (!copy.data)
        return STATUS_NO_MEMORY;
    result->has_more = result->deleted_count == kv__inspect_limit(in, KV_INSPECTION_LIMIT_MAX);
    if (result->has_more) {
        result->next_key = copy;
        return STATUS_STALE;
    }
    result->deleted_keys[result->deleted_count++] = copy;
    return STATUS_OK;
}

enum status kv__inspect_deleted(struct kv_inspector *in) {
    struct kv_span span = in->pin->request->range.span;
    struct kv_span_set readable = {0};
    struct kv_key_cursor cursor;
    const struct kv_span *spans = NULL;
    in->result->deleted_keys =
        arena_take_zeroed(&in->m->results, kv__inspect_limit(in, KV_INSPECTION_LIMIT_MAX),
                          sizeof *in->result->deleted_keys);
    if (!in->result->deleted_keys)
        return STATUS_NO_MEMORY;
    if (bytes_compare(in->inspection->first_key, span.key) > 0)
        span.key = in->inspection->first_key;
    enum status status = kv__permission_readable(in->m, in->pin->request, &spans, &readable.count);
    readable.spans = (struct kv_span *)spans; /* only read */
    if (status == STATUS_OK)
        status = kv__key_seek(&cursor, in->m, KV_TABLE_DELETED, &span);
    while (status == STATUS_OK) {
        if (is_listed(in, &readable, &cursor))
            status = list(in, cursor.key);
        if (cursor.key.len >= KEY_BYTES_MAX)
            arena_clear(&in->m->scratch);
        if (status == STATUS_OK)
            status = kv__inspect_check(in);
        if (status == STATUS_OK)
            status = kv__key_next(&cursor);
    }
    return status == STATUS_NOT_FOUND || status == STATUS_STALE ? STATUS_OK : status;
}
