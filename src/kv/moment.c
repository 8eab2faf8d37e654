/* Finds the revision that the store had at a time.
 *
 * Timestamps come from the leader's clock, so they need not ascend. When that clock steps back,
 * nobody knows whether it was wrong before or is wrong now. Until the clock has caught up, a
 * revision therefore has two timestamps: the recorded one, and the later one without the step. A
 * time maps to a revision only if both timestamps select the same revision. */
#include "kv/origin.h"
#include "kv/version.h"

struct search {
    uint64_t at_ms;
    uint64_t lag_ms; /* how far the clock has stepped back; applies until `lags_until_ms` */
    uint64_t lags_until_ms;
    struct kv_stored_origin certain; /* this revision and all before it were written by `at_ms` */
    struct kv_stored_origin next;    /* the origin that follows `certain` */
    int64_t possible_revision;       /* the last revision that may have been written by `at_ms` */
};

static void consider(void *context, const struct kv_stored_origin *origin) {
    struct search *s = context;
    if (origin->at_ms > s->lags_until_ms)
        s->lag_ms = 0;
    if (origin->step_ms > 0) {
        s->lag_ms += origin->step_ms;
        s->lags_until_ms = origin->at_ms + s->lag_ms;
    }
    if (origin->at_ms <= s->at_ms)
        s->possible_revision = origin->revision;
    if (s->next.revision != 0)
        return;
    if (origin->at_ms + s->lag_ms <= s->at_ms)
        s->certain = *origin;
    else
        s->next = *origin;
}

/* Whether a revision without an origin lies between `certain` and `next`. */
static enum status find_undated(struct kv_machine *m, const struct search *s, bool *ret_is_found) {
    struct kv_place from = {s->certain.revision != 0 ? s->certain.revision + 1
                                                     : m->meta.compact_revision,
                            0};
    int64_t end = s->next.revision != 0 ? s->next.revision : m->meta.revision + 1;
    struct kv_version version;
    enum status status = kv__version_seek(m, from, &version);
    *ret_is_found = status == STATUS_OK && version.place.revision < end;
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static struct kv_moment moment_of(const struct search *s, bool has_undated, bool is_compacted) {
    if (s->possible_revision != s->certain.revision)
        return (struct kv_moment){.kind = KV_MOMENT_AMBIGUOUS,
                                  .revision = s->next.revision - 1,
                                  .last_revision = s->possible_revision};
    if (s->certain.revision != 0 && !has_undated)
        return (struct kv_moment){.kind = KV_MOMENT_FOUND,
                                  .revision = s->certain.revision,
                                  .at_ms = s->certain.at_ms,
                                  .is_newest = s->next.revision == 0};
    return (struct kv_moment){.kind = is_compacted && !has_undated ? KV_MOMENT_COMPACTED
                                                                   : KV_MOMENT_UNKNOWN,
                              .revision = s->next.revision,
                              .at_ms = s->next.at_ms};
}

enum status kv__revision_at(struct kv_machine *m, uint64_t at_ms, struct kv_moment *ret_moment) {
    struct search search = {.at_ms = at_ms};
    bool has_undated = false;
    enum status status = kv__origin_each(m, consider, &search);
    if (status == STATUS_OK)
        status = find_undated(m, &search, &has_undated);
    if (status != STATUS_OK)
        return status;
    struct kv_moment moment = moment_of(&search, has_undated, m->meta.compact_revision > 0);
    struct kv_version first = {0};
    if (moment.kind == KV_MOMENT_FOUND)
        status = kv__version_get(m, (struct kv_place){.revision = moment.revision}, &first);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    moment.is_delete = first.is_tombstone;
    *ret_moment = moment;
    return STATUS_OK;
}
