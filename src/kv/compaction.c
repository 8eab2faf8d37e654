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
    if (version->previous.revision > 0)
        status = kv__version_remove(m, version->previous);
    bool is_last = version->place.revision == m->meta.compact_revision;
    if (status != STATUS_OK || !version->is_tombstone || (is_last && !PLANTED(sweep_tombstone)))
        return status;
    status = forget_key(m, version);
    return status == STATUS_OK ? kv__version_remove(m, version->place) : status;
}

enum status kv__sweep(struct kv_machine *m, size_t steps) {
    enum status status = STATUS_OK;
    int64_t last = m->meta.compact_revision + PLANTED(sweep_too_far);
    for (size_t i = 0; i < steps && status == STATUS_OK && m->meta.sweep_revision != 0; i++) {
        struct kv_place from = {.revision = m->meta.sweep_revision,
                                .sub = (uint32_t)m->meta.sweep_sub};
        struct kv_version version;
        status = kv__version_seek(m, from, &version);
        bool is_done =
            status == STATUS_NOT_FOUND || (status == STATUS_OK && version.place.revision > last);
        if (is_done) {
            m->meta.sweep_revision = 0;
            return STATUS_OK;
        }
        if (status != STATUS_OK)
            return status;
        m->meta.sweep_revision = version.place.revision;
        m->meta.sweep_sub = (uint64_t)version.place.sub + 1;
        status = sweep_version(m, &version);
    }
    return status;
}
