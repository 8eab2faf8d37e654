/* Writes an immutable memtable to the state.
 *
 * LMDB keeps all pages that a transaction changes on the heap, in the worst case one for each
 * record. So a large flush is split into slices, with a transaction each. Between them the state is
 * inconsistent, as it has a part of the flush:
 *
 *     settled ── slices with the new versions of keys, and a mark ──> versions ahead
 *     versions ahead ── write and sync the redo journal: all other records ──> versions ahead
 *     versions ahead ── first slice of these, and another mark ──> partly written
 *     partly written ── further slices ──> partly written
 *     partly written ── last slice, and the meta; remove the mark ──> settled
 *
 * The replica does not notice, since the immutable memtable hides all records that are being
 * written. Other readers wait until the state is settled. A start that finds versions ahead removes
 * them. One that finds a partly written flush writes all records of the journal again; the result
 * is the same. A flush that fits into one transaction needs neither journal nor mark, nor does the
 * second half of one.
 *
 * A flush in the middle of a large entry (kv_meta.is_partial) leaves the state unsettled until the
 * flush that has the rest.
 *
 * On a full disk the flush begins again, with all records in the journal and in key order. So the
 * old versions of keys that are deleted make space for the new ones. */
#include "os/clock.h"
#include "store/internal.h"
#include "store/state/copy.h"
#include "store/state/flush_pack.h"

#include "base/plant.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>

/* How long a reader waits for a partly written flush. */
#define SETTLE_MS 15000

/* The smallest slice. */
#define SLICE_PAGES_MIN 16

/* ---- The mark ------------------------------------------------------------------------------ */

/* A record beside the meta: u64 applied index of the partly written flush, or
 * STORE_VERSIONS_AHEAD. */
#define MARK_BYTES (KV_SEAL_BYTES + 8)

struct bytes store__mark_key(void) {
    static const uint8_t key[] = {KV_TABLE_META, 'f'};
    return bytes_of(key, sizeof key);
}

static enum status put_mark(struct store_writer *writer, raft_index mark) {
    uint8_t record[MARK_BYTES];
    struct wire_writer w = wire_writer_of(record + KV_SEAL_BYTES, sizeof record - KV_SEAL_BYTES);
    wire_put_u64(&w, mark);
    kv__record_seal(store__mark_key(), record, sizeof record);
    return store__writer_put(writer, store__mark_key(), bytes_of(record, sizeof record));
}

enum status store__mark_read(struct store_reader *reader, raft_index *ret_mark) {
    struct bytes record, body;
    enum status status = store__reader_get(reader, store__mark_key(), &record);
    if (status == STATUS_OK)
        status = kv__record_open(store__mark_key(), record, &body);
    if (status != STATUS_OK)
        return status;
    struct wire_reader r = wire_reader_of(body);
    *ret_mark = wire_get_u64(&r);
    return wire_reader_is_done(&r) ? STATUS_OK : STATUS_CORRUPT;
}

enum status store__state_is_mixed(struct store_reader *reader, bool *ret_is_mixed) {
    raft_index mark;
    enum status status = store__mark_read(reader, &mark);
    if (status == STATUS_OK || status == STATUS_NOT_FOUND)
        *ret_is_mixed = status == STATUS_OK;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- Readers of a consistent state --------------------------------------------------------- */

static void set_settled(struct store_state *state, bool is_settled) {
    CHECK(pthread_mutex_lock(&state->mutex) == 0);
    state->is_settled = is_settled;
    if (is_settled)
        CHECK(pthread_cond_broadcast(&state->settled) == 0);
    CHECK(pthread_mutex_unlock(&state->mutex) == 0);
}

enum status store__state_reader_open(struct store_state *state, struct store_reader *ret_reader) {
    struct timespec deadline = clock_after(SETTLE_MS);
    enum status status = STATUS_BUSY;
    int result = 0;
    CHECK(pthread_mutex_lock(&state->mutex) == 0);
    while (!state->is_settled && result == 0)
        result = pthread_cond_timedwait(&state->settled, &state->mutex, &deadline);
    if (state->is_settled)
        status = store__reader_open(state->env, ret_reader);
    CHECK(pthread_mutex_unlock(&state->mutex) == 0);
    return status;
}

/* ---- Pages --------------------------------------------------------------------------------- */

/* Each record copies its leaf and may split it, which makes two pages for each record, but at most
 * twice the existing leaves. The new records themselves fill further leaves. Large values have runs
 * of their own. Above the leaves, a branch page has at least seven nodes. */
struct count {
    const struct store_env *env;
    uint64_t records;
    uint64_t run_pages;
    size_t leaf_bytes;
    bool has_large_record;
};

static enum status count_record(void *context, struct bytes key, struct bytes record) {
    struct count *count = context;
    count->records++;
    count->has_large_record |= record.len > KV_USUAL_RECORD_BYTES_MAX;
    count->run_pages += store__env_run_pages(count->env, key.len, record.len, &count->leaf_bytes);
    return STATUS_OK;
}

enum status store__part_demand(const struct store_state *state, const struct store_flush_part *part,
                               struct store_demand *ret_demand) {
    struct count count = {.env = state->env};
    enum status status = store__part_each(part, count_record, &count);
    if (status != STATUS_OK)
        return status;
    uint64_t touched = 2 * count.records;
    uint64_t all = 2 * atomic_load(&state->env->record_pages);
    uint64_t leaves = touched < all ? touched : all;
    ret_demand->single_pages =
        leaves + leaves / 6 + store__env_leaf_pages(state->env, count.leaf_bytes);
    ret_demand->run_pages = count.run_pages;
    ret_demand->has_large_record = count.has_large_record;
    return STATUS_OK;
}

static bool fits_one_slice(const struct store_state *state, const struct store_demand *demand) {
    return demand->single_pages + demand->run_pages <= 2 * state->slice_pages;
}

/* A slice ends with the record that reaches its bound, and that record may be of any size. No slice
 * needs more than the whole flush. */
static struct store_demand demand_of_slice(const struct store_state *state, uint64_t slice_pages,
                                           const struct store_demand *all) {
    uint64_t leaves = 2 * (slice_pages + 1);
    size_t record_bytes = all->has_large_record ? KV_RECORD_BYTES_MAX : KV_USUAL_RECORD_BYTES_MAX;
    uint64_t run_pages = slice_pages + record_bytes / state->env->page_bytes + 2;
    return (struct store_demand){
        .single_pages = least(leaves + leaves / 6 + 1, all->single_pages),
        .run_pages = least(run_pages, all->run_pages),
    };
}

/* ---- Slices -------------------------------------------------------------------------------- */

/* Counts about how many pages a slice has changed so far. Records come in key order, so a record
 * that is far from the previous ones in memory is in another page. Where LMDB's pages begin is
 * unknown. */
struct touched {
    uint64_t pages;
    uintptr_t place; /* address of the first record in the last page */
};

static void touch(const struct store_state *state, struct bytes record, struct touched *touched) {
    uintptr_t place = (uintptr_t)record.data;
    uintptr_t distance = place > touched->place ? place - touched->place : touched->place - place;
    if (distance < state->env->page_bytes)
        return;
    touched->pages += 1 + record.len / state->env->page_bytes;
    touched->place = place;
}

/* The record may have been created and deleted since the last flush, and not be there. */
static enum status delete_record(const struct store_state *state, struct store_writer *writer,
                                 struct bytes key, struct touched *touched) {
    struct bytes record;
    enum status status = store__writer_get(writer, key, &record);
    if (status != STATUS_OK)
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    touch(state, record, touched);
    return store__writer_delete_found(writer);
}

static enum status write_record(const struct store_state *state, struct store_writer *writer,
                                struct store_pack *pack, struct kv_memtable_place from,
                                struct touched *touched) {
    struct bytes record = kv__memtable_record(from.node);
    uint8_t *place;
    if (!record.data)
        return delete_record(state, writer, kv__memtable_key(from.node), touched);
    enum status status = store__pack_place(pack, writer, from, &place);
    if (status != STATUS_OK)
        return status;
    memcpy(place, record.data, record.len);
    touch(state, bytes_of(place, record.len), touched);
    return STATUS_OK;
}

/* Write the records from walk->next on, up to the slice's bound. */
static enum status write_records(const struct store_state *state, struct store_writer *writer,
                                 struct store_flush_walk *walk) {
    struct touched touched = {0};
    struct store_pack pack = {0};
    enum status status = STATUS_OK;
    bool is_full = false;
    while (walk->next.node && status == STATUS_OK && !is_full) {
        status = write_record(state, writer, &pack, walk->next, &touched);
        store__part_advance(&walk->part, &walk->next);
        is_full = walk->is_sliced && touched.pages >= walk->slice_pages;
    }
    return status;
}

static enum status write_end(struct store_writer *writer, const struct kv_flush *flush,
                             struct store_flush_walk *walk) {
    uint8_t memory[STORE_META_RECORD_BYTES];
    enum status status = store__writer_put(writer, store__state_meta_key(),
                                           store__state_meta_record(&flush->meta, memory));
    if (status == STATUS_OK && walk->is_marked)
        status = store__writer_delete(writer, store__mark_key());
    walk->is_marked = false;
    return status;
}

static enum status write_mark(struct store_state *state, struct store_writer *writer,
                              struct store_flush_walk *walk, raft_index mark) {
    if (walk->is_marked && walk->mark == mark)
        return STATUS_OK;
    walk->is_marked = true;
    walk->mark = mark;
    set_settled(state, false); /* before any reader can see the mark */
    return put_mark(writer, mark);
}

static enum status write_slice(struct store_state *state, struct store_writer *writer,
                               const struct kv_flush *flush, struct store_flush_walk *walk) {
    enum status status = write_records(state, writer, walk);
    if (status != STATUS_OK)
        return status;
    if (walk->part.step == STORE_FLUSH_VERSIONS)
        return write_mark(state, writer, walk, STORE_VERSIONS_AHEAD);
    return walk->next.node ? write_mark(state, writer, walk, flush->meta.applied_index)
                           : write_end(writer, flush, walk);
}

/* ---- Parts --------------------------------------------------------------------------------- */

/* The versions that the state does not have yet come first. */
static enum status begin_versions(struct store_state *state, struct store_flush_part *part) {
    struct store_reader reader;
    struct kv_meta meta = {0};
    enum status status = store__reader_open(state->env, &reader);
    if (status != STATUS_OK)
        return status;
    status = store__state_meta_read(&reader, &meta);
    store__reader_close(&reader);
    part->step = STORE_FLUSH_VERSIONS;
    kv__versions_key(kv__stored_revision(&meta), part->versions);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status; /* the first flush */
}

static enum status begin(struct store_state *state, const struct kv_flush *flush) {
    struct store_flush_walk walk = {.number = flush->number, .part.memtable = flush->memtable};
    enum status status = store__part_demand(state, &walk.part, &walk.demand);
    state->changed_pages += walk.demand.single_pages;
    walk.is_sliced = !fits_one_slice(state, &walk.demand);
    if (status == STATUS_OK && walk.is_sliced)
        status = begin_versions(state, &walk.part);
    walk.next = store__part_first(&walk.part);
    if (status == STATUS_OK)
        state->walk = walk;
    return status;
}

static bool has_all_versions(const struct store_flush_walk *walk) {
    return walk->part.step == STORE_FLUSH_VERSIONS && !walk->next.node;
}

/* What takes several transactions and may replace records goes into the journal first. */
static enum status begin_journaled(struct store_state *state, const struct kv_flush *flush,
                                   enum store_flush_step step) {
    struct store_flush_walk walk = state->walk;
    walk.part.step = step;
    walk.next = store__part_first(&walk.part);
    enum status status = store__part_demand(state, &walk.part, &walk.demand);
    walk.is_sliced = step == STORE_FLUSH_ALL || !fits_one_slice(state, &walk.demand);
    if (status == STATUS_OK && walk.is_sliced)
        status = store__journal_write(&state->journal, flush, &walk.part);
    if (status == STATUS_OK)
        state->walk = walk;
    return status;
}

static enum status go_on_by(struct store_state *state, const struct kv_flush *flush,
                            uint64_t slice_pages) {
    struct store_flush_walk walk = state->walk;
    struct store_demand demand =
        walk.is_sliced ? demand_of_slice(state, slice_pages, &walk.demand) : walk.demand;
    struct store_writer writer;
    walk.slice_pages = slice_pages;
    enum status status = store__writer_begin(state->env, &demand, true, &writer);
    if (status == STATUS_OK)
        status = store__writer_end(&writer, write_slice(state, &writer, flush, &walk));
    if (status == STATUS_OK)
        status = store__guard_follow(state->guard);
    if (status == STATUS_OK)
        state->walk = walk;
    return status;
}

static bool is_journaled(const struct store_flush_walk *walk) {
    return walk->is_sliced && walk->part.step != STORE_FLUSH_VERSIONS;
}

static enum status begin_again(struct store_state *state, const struct kv_flush *flush) {
    return is_journaled(&state->walk) ? STATUS_OK : begin_journaled(state, flush, STORE_FLUSH_ALL);
}

/* A smaller slice may still fit. The pages that it frees can be reused by the slice after the next
 * one. */
static enum status go_on_by_less(struct store_state *state, const struct kv_flush *flush) {
    uint64_t slice_pages = state->slice_pages;
    enum status status = STATUS_DISK_FULL;
    while (status == STATUS_DISK_FULL && slice_pages > SLICE_PAGES_MIN) {
        slice_pages /= 4;
        status = go_on_by(state, flush, slice_pages);
    }
    return status;
}

static enum status go_on(struct store_state *state, const struct kv_flush *flush) {
    enum status status = go_on_by(state, flush, state->slice_pages);
    if (status != STATUS_DISK_FULL)
        return status;
    status = begin_again(state, flush);
    return status == STATUS_OK ? go_on_by_less(state, flush) : status;
}

enum status store_state_flush(struct store_state *state, const struct kv_flush *flush,
                              bool *ret_is_done) {
    CHECK(flush->number > 0);
    if (flush->meta.is_partial)
        set_settled(state, false);
    enum status status = state->walk.number == flush->number ? STATUS_OK : begin(state, flush);
    if (status == STATUS_OK && has_all_versions(&state->walk))
        status = begin_journaled(state, flush, STORE_FLUSH_REST);
    if (status == STATUS_OK)
        status = go_on(state, flush);
    if (status != STATUS_OK && state->copy)
        state->copy->status = status; /* the flush needs the disk space more */
    if (status != STATUS_OK)
        return status;
    *ret_is_done = !state->walk.next.node && !has_all_versions(&state->walk);
    if (*ret_is_done) {
        set_settled(state, !flush->meta.is_partial);
        store__env_drop_pages(state->env);
        if (state->copy)
            store__copy_follow(state->copy, flush);
    }
    return STATUS_OK;
}
