/* Usage by folder, in one pass. The keys of a folder are adjacent, so only one folder is summed at
 * a time, and only the largest rows are kept. */
#include "kv/inspect_internal.h"

#include <stdlib.h>

#define FOLDERS_DEFAULT 50
#define KEYS_DEFAULT 10

/* The largest rows so far. They are sorted, and cut to the limit, when there are twice as many. */
struct largest {
    struct kv_usage *rows;
    size_t count;
    size_t limit;
    uint64_t floor_bytes; /* a later row has to be larger */
};

struct tally {
    struct kv_inspector *in;
    struct kv_usage_report *report;
    struct kv_usage folder; /* being summed */
    struct largest folders;
    struct largest keys;
};

static uint64_t size_of(const struct kv_usage *usage) {
    return usage->live_bytes + usage->history_bytes;
}

static void add(struct kv_usage *sum, const struct kv_usage *part) {
    sum->keys += part->keys;
    sum->live_bytes += part->live_bytes;
    sum->deleted_keys += part->deleted_keys;
    sum->old_versions += part->old_versions;
    sum->history_bytes += part->history_bytes;
}

static void subtract(struct kv_usage *sum, const struct kv_usage *part) {
    sum->keys -= part->keys;
    sum->live_bytes -= part->live_bytes;
    sum->deleted_keys -= part->deleted_keys;
    sum->old_versions -= part->old_versions;
    sum->history_bytes -= part->history_bytes;
}

/* ---- The largest rows ------------------------------------------------------------------------ */

static struct largest largest_new(struct kv_inspector *in, size_t default_limit) {
    size_t limit = kv__inspect_limit(in, default_limit);
    return (struct largest){
        .rows = arena_take(&in->m->results, 2 * limit * sizeof(struct kv_usage)),
        .limit = limit,
    };
}

static int larger_first(const void *left, const void *right) {
    const struct kv_usage *a = left;
    const struct kv_usage *b = right;
    if (size_of(a) != size_of(b))
        return size_of(a) > size_of(b) ? -1 : 1;
    return bytes_compare(a->name, b->name);
}

static void cut(struct largest *largest) {
    qsort(largest->rows, largest->count, sizeof *largest->rows, larger_first);
    if (largest->count < largest->limit)
        return;
    largest->count = largest->limit;
    largest->floor_bytes = size_of(&largest->rows[largest->limit - 1]);
}

static void offer(struct largest *largest, const struct kv_usage *row) {
    if (size_of(row) <= largest->floor_bytes)
        return;
    largest->rows[largest->count++] = *row;
    if (largest->count == 2 * largest->limit)
        cut(largest);
}

/* ---- One key --------------------------------------------------------------------------------- */

static enum status count_version(void *context, const struct kv_version *version) {
    struct kv_usage *key = context;
    bool is_newest = key->keys + key->deleted_keys == 0;
    uint64_t bytes = version->key.len + version->value.len;
    if (is_newest && !version->is_tombstone) {
        key->keys = 1;
        key->live_bytes = bytes;
        return STATUS_OK;
    }
    key->deleted_keys += is_newest;
    key->old_versions++;
    key->history_bytes += bytes;
    return STATUS_OK;
}

/* For a key without history, the size comes from the index and no version is read. */
static enum status measure(struct kv_inspector *in, size_t key_bytes, const struct kv_entry *entry,
                           struct kv_usage *key) {
    const struct kv_meta *meta = &in->m->meta;
    bool has_history = entry->count > 1 && entry->place.revision > meta->compact_revision;
    if (has_history || entry->place.revision > meta->revision)
        return kv__inspect_versions(in, entry->place, count_version, key);
    key->keys = entry->version > 0;
    key->live_bytes = entry->version > 0 ? key_bytes + entry->value_bytes : 0;
    return STATUS_OK;
}

/* Empty: the key is in no folder. */
static struct bytes folder_of(struct bytes name, size_t prefix_bytes) {
    size_t from = prefix_bytes + 1;
    const uint8_t *slash = from < name.len ? memchr(name.data + from, '/', name.len - from) : NULL;
    return bytes_of(name.data, slash ? (size_t)(slash + 1 - name.data) : 0);
}

static void finish_folder(struct tally *tally) {
    if (tally->folder.name.len == 0)
        return;
    offer(&tally->folders, &tally->folder);
    add(&tally->report->unlisted, &tally->folder);
    tally->report->unlisted_count++;
}

static enum status count_key(void *context, struct bytes name, size_t key_bytes,
                             const struct kv_entry *entry) {
    struct tally *tally = context;
    struct kv_usage key = {.name = name, .is_name_cut = key_bytes > name.len};
    enum status status = measure(tally->in, key_bytes, entry, &key);
    if (size_of(&key) == 0)
        return status;
    struct bytes folder = folder_of(name, tally->in->inspection->prefix.len);
    if (!bytes_equal(folder, tally->folder.name)) {
        finish_folder(tally);
        tally->folder = (struct kv_usage){.name = folder};
    }
    add(folder.len > 0 ? &tally->folder : &tally->report->direct, &key);
    add(&tally->report->total, &key);
    offer(&tally->keys, &key);
    return status;
}

/* ---- All keys -------------------------------------------------------------------------------- */

static void finish(struct tally *tally) {
    struct kv_usage_report *report = tally->report;
    finish_folder(tally);
    cut(&tally->folders);
    cut(&tally->keys);
    report->folders = tally->folders.rows;
    report->folder_count = tally->folders.count;
    report->keys = tally->keys.rows;
    report->key_count = tally->keys.count;
    report->unlisted_count -= report->folder_count;
    for (size_t i = 0; i < report->folder_count; i++)
        subtract(&report->unlisted, &report->folders[i]);
}

enum status kv__inspect_usage(struct kv_inspector *in) {
    struct tally tally = {.in = in,
                          .report = &in->result->usage,
                          .folders = largest_new(in, FOLDERS_DEFAULT),
                          .keys = largest_new(in, KEYS_DEFAULT)};
    if (!tally.folders.rows || !tally.keys.rows)
        return STATUS_NO_MEMORY;
    struct kv_span span = in->pin->request->range.span;
    uint8_t after_key[KEY_BYTES_MAX + 1] = {0};
    if (span.end.len == 0) /* only one key */
        span.end = bytes_of(memcpy(after_key, span.key.data, span.key.len), span.key.len + 1);
    enum status status = kv__inspect_index(in, &span, count_key, &tally);
    finish(&tally);
    in->result->has_more = status == STATUS_TIMEOUT && in->inspection->accepts_partial;
    return in->result->has_more ? STATUS_OK : status;
}
