#include "kv/compaction.h"

#include "base/plant.h"
#include "kv/key_index.h"
#include "kv/times.h"

enum status kv__compact(struct kv_machine *m, const struct kv_request *request,
                        struct kv_response *response) {
    enum kv_problem problem = KV_PROBLEM_NONE;
    if (request->revision <= m->meta.compact_revision)
        problem = KV_PROBLEM_COMPACTED;
    else if (request->revision > m->meta.revision)
        problem = KV_PROBLEM_FUTURE_REVISION;
    if (problem != KV_PROBLEM_NONE) {
        *response = kv__problem_response(problem);
        return STATUS_OK;
    }
    /* The last sweep left the tombstones of the revision that it ended at. So begin with them, also
     * if it is still there. */
    bool is_behind =
        m->meta.sweep_revision != 0 && m->meta.sweep_revision < m->meta.compact_revision;
    if (!is_behind) {
        m->meta.sweep_revision = m->meta.compact_revision > 0 ? m->meta.compact_revision : 1;
        m->meta.sweep_sub = 0;
    }
    m->meta.compact_revision = request->revision;
    return kv__times_compact(m);
}

#define PLANNED_VERSIONS_MAX 16384
#define VERSION_OVERHEAD_BYTES 48

/* The tombstones at the compacted revision go with the next compaction, so the search begins
 * there. */
enum status kv_machine_plan_compaction(struct kv_machine *m, int64_t *searched, int64_t last,
                                       uint64_t *bytes, int64_t *ret_revision) {
    int64_t compacted = m->meta.compact_revision;
    int64_t freeing = 0, earlier = 0; /* the last two revisions that free something */
    struct kv_place next = {*searched > compacted ? *searched + 1 : compacted, 0};
    for (size_t i = 0; compacted < last && *bytes != 0; i++) {
        struct kv_version version, replaced = {0};
        enum status status = kv__version_seek(m, next, &version);
        if (status == STATUS_NOT_FOUND || (status == STATUS_OK && version.place.revision > last))
            break;
        if (status == STATUS_OK)
            status = kv__version_get(m, version.previous, &replaced);
        if (status != STATUS_OK && status != STATUS_NOT_FOUND)
            return status;
        next = (struct kv_place){version.place.revision, version.place.sub + 1};
        if (status == STATUS_OK || version.is_tombstone) {
            *bytes -= least(*bytes, VERSION_OVERHEAD_BYTES + version.key.len + replaced.value.len);
            earlier = next.revision > freeing ? freeing : earlier;
            freeing = next.revision > compacted ? next.revision : compacted + 1;
        }
        if (i >= PLANNED_VERSIONS_MAX && freeing != 0)
            break;
        if (i >= PLANNED_VERSIONS_MAX && next.revision > compacted)
            last = next.revision;
    }
    *searched = freeing == 0 && last > *searched ? last : *searched;
    /* The last revision may be one huge delete, and those before it may be enough. */
    *ret_revision = earlier > 0 ? earlier : freeing;
    return STATUS_OK;
}

/* The caller's thread waits for these reads, which can miss the page cache. */
#define SAMPLED_BYTES_MAX (8 * MIB)
#define SAMPLED_VERSIONS_MAX 2048

struct sample {
    uint64_t lookups;
    uint64_t bytes;
};

/* Stops at a tombstone, since one delete can have millions. */
static enum status sample_revision(struct kv_machine *m, int64_t revision, struct sample *sample) {
    struct kv_version version = {0};
    for (uint32_t sub = 0; !version.is_tombstone; sub++) {
        sample->lookups++;
        enum status status = kv__version_get(m, (struct kv_place){revision, sub}, &version);
        if (status != STATUS_OK)
            return status == STATUS_NOT_FOUND ? STATUS_OK : status;
        sample->bytes += VERSION_OVERHEAD_BYTES + version.key.len + version.value.len;
    }
    return STATUS_OK;
}

enum status kv_machine_revision_before(struct kv_machine *m, uint64_t bytes,
                                       int64_t *ret_revision) {
    struct sample sample = {0};
    uint64_t retained = (uint64_t)(m->meta.revision - m->meta.compact_revision);
    uint64_t count = 0;
    while (count < retained && sample.bytes < least(bytes, SAMPLED_BYTES_MAX) &&
           sample.lookups < SAMPLED_VERSIONS_MAX) {
        enum status status = sample_revision(m, m->meta.revision - (int64_t)count++, &sample);
        if (status != STATUS_OK)
            return status;
    }
    if (sample.bytes < bytes)
        count = sample.bytes > 0 ? count * bytes / sample.bytes : retained;
    *ret_revision = count < retained ? m->meta.revision - (int64_t)count : 0;
    return STATUS_OK;
}

/* The key is gone for good, unless it was set again after this tombstone. */
static enum status forget_key(struct kv_machine *m, const struct kv_version *tombstone) {
    struct kv_slot slot;
    enum status status = kv__key_find(m, KV_TABLE_DELETED, tombstone->key, &slot);
    if (status != STATUS_OK || !slot.is_found ||
        slot.entry.place.revision != tombstone->place.revision ||
        slot.entry.place.sub != tombstone->place.sub)
        return status;
    m->meta.deleted_count--;
    return kv__key_remove(m, &slot);
}

static enum status sweep_version(struct kv_machine *m, const struct kv_version *version) {
    enum status status = STATUS_OK;
    bool is_counted = version->place.revision > m->uncounted_revision;
    if (version->previous.revision > 0)
        status = kv__version_remove(m, version->previous, is_counted);
    bool is_last = version->place.revision == m->meta.compact_revision;
    if (status != STATUS_OK || !version->is_tombstone || (is_last && !PLANTED(sweep_tombstone)))
        return status;
    status = forget_key(m, version);
    return status == STATUS_OK ? kv__version_remove(m, version->place, false) : status;
}

/* ---- Batches ------------------------------------------------------------------------------- */

/* The versions that are removed lie all over the state. So the next ones are read ahead, and the
 * disk and the CPU's cache fetch what they replaced in parallel. Sweeping a version changes none
 * after it. */
#define BATCH_VERSIONS 32

struct batch {
    struct kv_version versions[BATCH_VERSIONS];
    size_t count;
};

/* STATUS_NOT_FOUND: the cursor is beyond the last version to sweep. */
static enum status add_version(const struct kv_machine *m, const struct kv_cursor *cursor,
                               struct batch *batch) {
    struct kv_version *version = &batch->versions[batch->count];
    if (cursor->key.data[0] != KV_TABLE_VERSION)
        return STATUS_NOT_FOUND;
    enum status status = kv__version_decode(cursor->key, cursor->record, version);
    if (status != STATUS_OK)
        return status;
    if (version->place.revision > m->meta.compact_revision + PLANTED(sweep_too_far))
        return STATUS_NOT_FOUND;
    batch->count++;
    return STATUS_OK;
}

/* The end, or a failure, is reported by the batch that begins there. */
static enum status read_batch(struct kv_machine *m, size_t count_max, struct batch *batch) {
    struct kv_internal_key from;
    struct kv_cursor cursor;
    uint64_t work_max = m->view.work + kv__slice_of_step(m);
    kv__version_key((struct kv_place){m->meta.sweep_revision, (uint32_t)m->meta.sweep_sub}, &from);
    batch->count = 0;
    enum status status = kv__cursor_seek(&cursor, &m->view, kv__internal_key(&from));
    while (status == STATUS_OK) {
        status = add_version(m, &cursor, batch);
        if (status != STATUS_OK || batch->count == count_max || m->view.work >= work_max)
            break;
        status = kv__cursor_next(&cursor);
    }
    return batch->count > 0 ? STATUS_OK : status;
}

static void expect_version(const struct kv_view *view, struct kv_place place) {
    struct kv_internal_key key;
    kv__version_key(place, &key);
    kv__memtable_expect(view->active, kv__internal_key(&key));
    if (view->frozen)
        kv__memtable_expect(view->frozen, kv__internal_key(&key));
    if (view->base.ops->expect)
        view->base.ops->expect(view->base.context, kv__internal_key(&key));
}

enum status kv__sweep(struct kv_machine *m, uint64_t *steps) {
    struct batch batch;
    CHECK(*steps > 0 && m->meta.sweep_revision != 0);
    enum status status = read_batch(m, least(*steps, BATCH_VERSIONS), &batch);
    if (status == STATUS_NOT_FOUND) {
        m->meta.sweep_revision = 0;
        return STATUS_OK;
    }
    for (size_t i = 1; i < batch.count; i++)
        if (batch.versions[i].previous.revision > 0)
            expect_version(&m->view, batch.versions[i].previous);
    for (size_t i = 0; i < batch.count && status == STATUS_OK; i++) {
        const struct kv_version *version = &batch.versions[i];
        m->meta.sweep_revision = version->place.revision;
        m->meta.sweep_sub = (uint64_t)version->place.sub + 1;
        --*steps;
        status = sweep_version(m, version);
        if (kv__machine_should_pause(m))
            break;
    }
    return status;
}
