/* What a start does with a flush that a crash has interrupted. */
#include "store/internal.h"

#include "base/plant.h"

#include <stdlib.h>

/* Versions removed in one transaction. */
#define REMOVED_AT_ONCE ((size_t)1024)

/* ---- The journal --------------------------------------------------------------------------- */

static enum status take_record(struct kv_memtable *memtable, struct bytes key,
                               struct bytes record) {
    uint8_t *place;
    if (!record.data)
        return kv__memtable_delete(memtable, key);
    enum status status = kv__memtable_put(memtable, key, record.len, &place);
    if (status == STATUS_OK)
        memcpy(place, record.data, record.len);
    return status;
}

static enum status take_records(struct kv_memtable *memtable, struct bytes body) {
    struct wire_reader r = wire_reader_of(body);
    struct bytes key, record;
    enum status status = store__journal_next(&r, &key, &record);
    while (status == STATUS_OK) {
        status = take_record(memtable, key, record);
        if (status == STATUS_OK)
            status = store__journal_next(&r, &key, &record);
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status read_journal(const struct store_state *state, raft_index index,
                                struct kv_memtable *memtable, struct kv_meta *ret_meta) {
    uint8_t *body = NULL;
    size_t len = 0;
    enum status status = store__journal_read(&state->journal, ret_meta, &body, &len);
    if (status == STATUS_OK)
        status = take_records(memtable, bytes_of(body, len));
    if (status == STATUS_OK && ret_meta->applied_index != index && !PLANTED(any_journal))
        status = STATUS_CORRUPT; /* of another flush */
    free(body);
    return status == STATUS_NOT_FOUND ? STATUS_CORRUPT : status;
}

static enum status write_again(struct store_state *state, struct kv_memtable *memtable,
                               const struct kv_meta *meta) {
    struct kv_flush flush = {.number = UINT64_MAX, .meta = *meta, .memtable = memtable};
    bool is_done = false;
    state->walk = (struct store_flush_walk){
        .number = flush.number,
        .part.memtable = memtable,
        .next = kv__memtable_seek(memtable, bytes_of(NULL, 0)),
        .is_sliced = true,
        .is_marked = true,
        .mark = meta->applied_index,
    };
    enum status status = store__part_demand(state, &state->walk.part, &state->walk.demand);
    while (status == STATUS_OK && !is_done) {
        status = store_state_flush(state, &flush, &is_done);
        if (status == STATUS_OK)
            status = store__reader_renew(&state->view);
    }
    return status;
}

static enum status finish(struct store_state *state, raft_index index) {
    struct kv_meta meta;
    struct kv_memtable *memtable;
    enum status status = kv__memtable_new(&memtable);
    if (status != STATUS_OK)
        return status;
    status = read_journal(state, index, memtable, &meta);
    if (status == STATUS_OK)
        status = write_again(state, memtable, &meta);
    kv__memtable_free(memtable);
    return status;
}

/* ---- Versions ahead ------------------------------------------------------------------------ */

/* Removes the first of them, `max` at most; with the last ones the mark. */
static enum status remove_some(struct store_state *state, struct bytes from, size_t max,
                               bool *ret_is_done) {
    /* Each may lie in a leaf page of its own; above the leaves, as in a flush. */
    const struct store_demand demand = {.single_pages = max + max / 6 + 8};
    struct store_writer writer;
    struct bytes key, record;
    enum status status = store__writer_begin(state->env, &demand, true, &writer);
    if (status != STATUS_OK)
        return status;
    status = store__reader_seek(&state->view, from, &key, &record);
    for (size_t i = 0; i < max && status == STATUS_OK && key.data[0] == KV_TABLE_VERSION; i++) {
        status = store__writer_delete(&writer, key);
        if (status == STATUS_OK)
            status = store__reader_next(&state->view, &key, &record);
    }
    bool is_done =
        status == STATUS_NOT_FOUND || (status == STATUS_OK && key.data[0] != KV_TABLE_VERSION);
    if (is_done)
        status = store__writer_delete(&writer, store__mark_key());
    *ret_is_done = is_done;
    status = store__writer_end(&writer, status);
    return status == STATUS_OK ? store__guard_follow(state->guard) : status;
}

/* On a full disk few are removed at once, until that has made space for more. */
static size_t next_max(size_t max, enum status status) {
    if (status == STATUS_DISK_FULL)
        return max / 4;
    return 4 * max < REMOVED_AT_ONCE ? 4 * max : REMOVED_AT_ONCE;
}

/* The state is as it was before the flush then. */
static enum status remove_versions(struct store_state *state) {
    uint8_t from[KV_VERSIONS_KEY_BYTES];
    struct kv_meta meta = {0};
    bool is_done = false;
    size_t max = REMOVED_AT_ONCE;
    enum status status = store__state_meta_read(&state->view, &meta);
    if (status == STATUS_NOT_FOUND)
        status = STATUS_OK; /* it was the first flush */
    kv__versions_key(kv__stored_revision(&meta), from);
    while (status == STATUS_OK && !is_done) {
        status = remove_some(state, bytes_of(from, sizeof from), max, &is_done);
        max = next_max(max, status);
        if (status == STATUS_OK || (status == STATUS_DISK_FULL && max > 0))
            status = store__reader_renew(&state->view);
    }
    return status;
}

enum status store__state_flush_finish(struct store_state *state) {
    raft_index mark;
    enum status status = store__mark_read(&state->view, &mark);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    return mark == STORE_VERSIONS_AHEAD ? remove_versions(state) : finish(state, mark);
}
