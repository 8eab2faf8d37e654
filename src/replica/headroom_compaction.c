/* Compacts history early, above the soft limit or for a write that does not fit. */
#include "replica/headroom_internal.h"

#include "base/excess.h"
#include "replica/repair_space.h"

/* Undo, paged lists and resuming watches need the recent history: the last five minutes. To keep
 * space for a second copy, it shrinks to the last writes that add up to a share of the disk. */
#define RECENT_MS 300000
#define RECENT_DIVISOR 32
#define LAST_RECENT_DIVISOR 128 /* while a defragmentation is due that barely fits */

/* Above the soft limit, one compaction frees at most this much, since planning it reads as much. */
#define PORTION_BYTES_MAX (8 * MIB)

/* Well above the soft limit, compacted versions are removed without pauses for this long. */
#define HURRY_MS 1000

/* How often a leader above the soft limit checks whether history has stopped being recent. */
#define RENEW_MS 5000

/* A short history takes three searches to the end; see kv_machine_plan_compaction(). */
#define SEARCHES_MAX 4

/* Until the other members have flushed a compaction and reported their space. */
#define QUORUM_REPORT_MS 2000

/* ---- Compaction ------------------------------------------------------------------------------ */

/* Deletes can cause this state by their tombstones alone, and must not lose their undo to it. */
bool headroom__is_over_limit(const struct replica *r) {
    return replica__is_over_quota(r) || r->quorum_space != NODE_SPACE_LEFT;
}

/* An operator asks for space too, by disarming the alarm or deleting from a store of live keys. */
void replica__headroom_note(struct replica *r, const struct kv_request *request) {
    struct replica_headroom *h = &r->headroom;
    if (!kv_request_is_freeing(request)) {
        h->is_asked = true;
        h->asked_bytes += excess(kv_command_size(request), h->asked_bytes);
    } else if (headroom__is_over_limit(r) &&
               (request->operation == KV_ALARM || !headroom__has_history(r))) {
        h->is_asked = true;
    }
}

static void check_read(struct replica *r, enum status status) {
    if (status != STATUS_OK)
        r->ports->fail(r->ports->context, status, kv_machine_meta(r->machine)->applied_index);
}

/* The newest revision that is older than the recent history; 0: none. */
static int64_t last_old_revision(struct replica *r) {
    int64_t revision = 0;
    check_read(r, replica__revision_of_age(r, RECENT_MS, &revision));
    return revision;
}

struct plan {
    int64_t revision; /* 0: nothing was found */
    uint64_t freed_bytes;
};

/* Finds the compaction, up to the revision `last`, that frees about `bytes`. */
static struct plan plan_compaction(struct replica *r, uint64_t bytes, int64_t last) {
    int64_t revision = 0;
    uint64_t left_bytes = bytes;
    check_read(r, kv_machine_plan_compaction(r->machine, &r->headroom.searched_revision, last,
                                             &left_bytes, &revision));
    CHECK(revision == 0 || revision > kv_machine_meta(r->machine)->compact_revision);
    return (struct plan){revision, bytes - left_bytes};
}

/* What is older than `history_ms` was kept only while it was cheap, so its loss raises no alert. */
static bool is_early(struct replica *r, int64_t revision) {
    int64_t old = 0;
    check_read(r, replica__revision_of_age(r, r->config.history_ms, &old));
    return r->config.cheap_history_ms == 0 || revision > old;
}

static bool propose_compaction(struct replica *r, struct plan plan) {
    struct kv_request request = replica__own_command(r, KV_COMPACT);
    request.revision = plan.revision;
    if (replica__propose(r, &request, NULL) != STATUS_OK)
        return false;
    r->status.early_compactions_total += is_early(r, plan.revision);
    r->headroom.growth_bytes -= (int64_t)plan.freed_bytes;
    r->headroom.compaction_index = raft_status(r->raft)->last_index;
    return true;
}

/* ---- Compaction above the soft limit --------------------------------------------------------- */

/* Whether a compaction up to `last` would free less than the margin. A history that is too long to
 * search counts as large. */
static bool frees_little(struct replica *r, int64_t last) {
    int64_t searched = r->headroom.searched_revision;
    uint64_t left_bytes = headroom__margin_bytes(r);
    for (size_t i = 0; i < SEARCHES_MAX && left_bytes > 0 && searched < last; i++) {
        int64_t found = 0;
        check_read(r, kv_machine_plan_compaction(r->machine, &searched, last, &left_bytes, &found));
        if (found > 0)
            searched = found;
    }
    return left_bytes > 0 && searched >= last;
}

/* The newest revision that may give way; 0: none. The recent history shrinks only if a second copy
 * needs its space, and can then fit. The search is costly, so its result is kept for a while. */
static int64_t expendable_revision(struct replica *r, uint64_t disk_bytes) {
    struct replica_headroom *h = &r->headroom;
    if (r->now_ms < h->renew_at_ms && r->log_retention.bytes < h->renew_at_bytes)
        return h->expendable_revision;
    bool is_last_chance = headroom__copy_barely_fits(r) && headroom__defragmentation_pays(r);
    uint64_t recent_bytes = disk_bytes / (is_last_chance ? LAST_RECENT_DIVISOR : RECENT_DIVISOR);
    int64_t old = last_old_revision(r), recent = 0;
    if (headroom__expected_bytes(r) > replica__repair_limit_bytes(r, disk_bytes))
        check_read(r, kv_machine_revision_before(r->machine, recent_bytes, &recent));
    int64_t last = old > recent ? old : recent;
    h->expendable_revision = frees_little(r, last) ? 0 : last;
    h->renew_at_ms = r->now_ms + RENEW_MS;
    h->renew_at_bytes = r->log_retention.bytes + recent_bytes / 2;
    return h->expendable_revision;
}

/* The entry of the last compaction may have been lost with an earlier leadership. */
static bool is_compacting(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    raft_index index = least(r->headroom.compaction_index, raft_status(r->raft)->last_index);
    return meta->sweep_revision != 0 || meta->applied_index < index;
}

/* Goes by the expected size, so it needs no flush, and no write waits for it. */
void headroom__keep_soft_limit(struct replica *r) {
    uint64_t disk_bytes = replica__smallest_disk_bytes(r);
    uint64_t limit = headroom__soft_limit_bytes(r, disk_bytes);
    if (excess(headroom__expected_bytes(r), limit) > limit / EARLY_DIVISOR && disk_bytes > 0)
        r->sweep_hurry_ms = r->now_ms + HURRY_MS;
    if (headroom__expected_bytes(r) <= limit || is_compacting(r) || replica__quota_is_unknown(r))
        return;
    int64_t last = expendable_revision(r, disk_bytes);
    if (last <= r->headroom.searched_revision)
        return;
    uint64_t bytes = headroom__expected_bytes(r) - limit + headroom__margin_bytes(r);
    struct plan plan = plan_compaction(r, least(bytes, PORTION_BYTES_MAX), last);
    if (plan.revision != 0)
        (void)propose_compaction(r, plan); /* a later run tries again */
}

/* ---- Compaction for a write that does not fit ------------------------------------------------ */

static uint64_t needed_bytes(const struct replica *r) {
    const struct replica_headroom *h = &r->headroom;
    uint64_t margin = headroom__margin_bytes(r);
    uint64_t early = r->state_room.used_bytes / EARLY_DIVISOR;
    uint64_t bytes =
        headroom__missing_bytes(r, h->asked_bytes,
                                PLANTED(recent_history_goes_early) ? 2 * early : margin);
    if (bytes > 0)
        return bytes + margin;
    bool is_quorum_short = r->quorum_space != NODE_SPACE_LEFT && r->now_ms >= h->reported_at_ms;
    return is_quorum_short ? early + margin : 0; /* the others do not report how much they lack */
}

/* Enters MEASURING or COMPACTING if history can give way. Returns whether there is more to do. */
bool headroom__begin_compaction(struct replica *r, bool is_measured) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    struct replica_headroom *h = &r->headroom;
    CHECK(h->step == HEADROOM_IDLE && replica_leads(r) && replica_compacts_early(r));
    uint64_t bytes = needed_bytes(r);
    if (bytes == 0)
        return false;
    bool is_recent_needed = h->is_asked || replica__volume_is_full(r);
    int64_t last = is_recent_needed ? meta->revision : last_old_revision(r);
    struct plan plan = plan_compaction(r, bytes, last);
    if (plan.revision == 0 && meta->sweep_revision == 0)
        return h->searched_revision < last;
    if (is_measured && !propose_compaction(r, plan))
        return false;
    h->spares_recent = plan.freed_bytes < bytes && last < meta->revision;
    h->step = is_measured ? HEADROOM_COMPACTING : HEADROOM_MEASURING;
    h->flush_index = raft_status(r->raft)->last_index;
    return true;
}

/* Whether MEASURING or COMPACTING has ended. The pages that a flush frees count only after the next
 * flush. */
bool headroom__follow_flushes(struct replica *r) {
    struct replica_headroom *h = &r->headroom;
    CHECK(h->flush_index != 0 && replica_leads(r));
    raft_index last = raft_status(r->raft)->last_index;
    bool is_sweeping = kv_machine_meta(r->machine)->sweep_revision != 0;
    if (h->step == HEADROOM_COMPACTING && !h->spares_recent) /* or a put would wait in vain */
        h->reported_at_ms = r->now_ms + QUORUM_REPORT_MS;
    h->flush_index = is_sweeping ? last + 1 : least(h->flush_index, last);
    return r->has_freed_pages ? r->flushed_index > h->flush_index
                              : r->flushed_index >= h->flush_index;
}

/* During a long sweep, flushes let the waiting writes continue. */
bool replica__headroom_wants_flush(const struct replica *r) {
    bool is_swept = kv_machine_meta(r->machine)->sweep_revision == 0;
    bool has_waiting = !TAILQ_EMPTY(&r->waiting);
    if (r->headroom.flush_index != 0 && (is_swept || has_waiting))
        return true;
    if (headroom__has_unflushed_compaction(r) && is_swept && has_waiting)
        return true;
    return !replica__is_over_quota(r) && /* at half the limit, so that writes go on meanwhile */
           kv_machine_unflushed_bytes(r->machine) > headroom__backlog_bytes_max(r) / 2;
}
