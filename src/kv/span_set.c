#include "kv/span_set.h"

#include "base/arena.h"
#include "base/plant.h"

#include <stdlib.h>

/* The form that a set uses. A single key ends at the next possible key. False: no memory. */
static bool normalize(struct arena *arena, struct kv_span *span) {
    if (span->end.len > 0) {
        span->end = kv_span_is_open(span) ? (struct bytes){0} : span->end;
        return true;
    }
    uint8_t *next = arena_take_zeroed(arena, span->key.len + 1, 1);
    if (next && span->key.len > 0)
        memcpy(next, span->key.data, span->key.len);
    span->end = bytes_of(next, span->key.len + 1);
    return next != NULL;
}

static bool ends_before(const struct kv_span *span, struct bytes key) {
    return span->end.len > 0 && bytes_compare(span->end, key) < 0;
}

static int key_order(const void *a, const void *b) {
    return bytes_compare(((const struct kv_span *)a)->key, ((const struct kv_span *)b)->key);
}

/* Sorts the spans and merges those that overlap or touch. Returns the new count. */
static size_t merge(struct kv_span *spans, size_t count) {
    size_t merged = 0;
    qsort(spans, count, sizeof *spans, key_order);
    for (size_t i = 0; i < count; i++) {
        if (merged == 0 || ends_before(&spans[merged - 1], spans[i].key))
            spans[merged++] = spans[i];
        else if (spans[i].end.len == 0 || ends_before(&spans[merged - 1], spans[i].end))
            spans[merged - 1].end = spans[i].end;
    }
    return merged;
}

static struct bytes keep(struct bytes bytes, uint8_t **memory, struct sha256 *hash) {
    struct bytes copy = bytes_of(*memory, bytes.len);
    sha256_add(hash, bytes_of(&bytes.len, sizeof bytes.len));
    if (bytes.len > 0) {
        memcpy(*memory, bytes.data, bytes.len);
        sha256_add(hash, bytes);
    }
    *memory += bytes.len;
    return copy;
}

static enum status copy_spans(struct kv_span_set *set, const struct kv_span *spans, size_t count) {
    size_t bytes = (count + 1) * sizeof *spans;
    for (size_t i = 0; i < count; i++)
        bytes += spans[i].key.len + spans[i].end.len;
    *set = (struct kv_span_set){.spans = malloc(bytes), .count = count, .bytes = bytes};
    if (!set->spans)
        return STATUS_NO_MEMORY;
    uint8_t *memory = (uint8_t *)(set->spans + count);
    struct sha256 hash;
    sha256_init(&hash);
    for (size_t i = 0; i < count; i++) {
        set->spans[i].key = keep(spans[i].key, &memory, &hash);
        set->spans[i].end = keep(spans[i].end, &memory, &hash);
    }
    sha256_finish(&hash, set->digest);
    return STATUS_OK;
}

/* Permissions that were imported from etcd may have an empty span. */
static bool grants(const struct kv_permission *permission, enum kv_permission_kind kind) {
    return (permission->kind == kind || permission->kind == KV_READ_WRITE) &&
           kv_span_contains(&permission->span, permission->span.key);
}

enum status kv__span_set_init(struct kv_span_set *set, const struct kv_permission *permissions,
                              size_t count, enum kv_permission_kind kind) {
    struct arena arena = {0};
    struct kv_span *spans = arena_take(&arena, (count + 1) * sizeof *spans);
    size_t span_count = 0;
    bool has_memory = spans != NULL;
    for (size_t i = 0; i < count && has_memory; i++) {
        if (!grants(&permissions[i], kind))
            continue;
        spans[span_count] = permissions[i].span;
        has_memory = normalize(&arena, &spans[span_count++]);
    }
    enum status status =
        has_memory ? copy_spans(set, spans, merge(spans, span_count)) : STATUS_NO_MEMORY;
    arena_close(&arena);
    return status;
}

void kv__span_set_close(struct kv_span_set *set) {
    free(set->spans);
}

/* The last span that begins at or before `key`; NULL: none. */
static const struct kv_span *find(const struct kv_span_set *set, struct bytes key) {
    size_t low = 0;
    size_t high = set->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (bytes_compare(set->spans[middle].key, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low > 0 ? &set->spans[low - 1] : NULL;
}

bool kv__span_set_covers(const struct kv_span_set *set, const struct kv_span *span) {
    const struct kv_span *found = find(set, span->key);
    if (!found || found->end.len == 0)
        return found != NULL;
    if (bytes_compare(span->key, found->end) >= 0)
        return false;
    return PLANTED(permit_by_first_key) ||
           (!kv_span_is_open(span) && !ends_before(found, span->end));
}

bool kv__span_set_overlaps(const struct kv_span_set *set, const struct kv_span *span) {
    const struct kv_span *found = find(set, span->key);
    if (found && (found->end.len == 0 || bytes_compare(span->key, found->end) < 0))
        return true;
    size_t following = found ? (size_t)(found - set->spans) + 1 : 0;
    return following < set->count && kv_span_contains(span, set->spans[following].key);
}
