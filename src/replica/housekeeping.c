/* The ready leader's own commands: it compacts the history that is not to be kept, and goes on with
 * the removal of what was compacted. */
#include "base/excess.h"
#include "replica/headroom.h"
#include "replica/internal.h"
#include "replica/repair_space.h"

/* The interval between two automatic compactions. */
#define COMPACT_INTERVAL_MS 10000

/* History is cheap up to this size plus that of the live data: some 200,000 small versions. */
#define CHEAP_HISTORY_BYTES (64 * MIB)

/* etcd's intervals: by revision, and at most by time, where it otherwise equals the retention. */
#define ETCD_REVISION_INTERVAL_MS 300000
#define ETCD_PERIODIC_INTERVAL_MS_MAX 3600000

/* Between two commands of the leader that remove old versions, and as much again for each write of
 * a client. Without a pause, followers fall behind: they have fewer values in their page cache. */
#define SWEEP_PAUSE_MS 10
#define SWEEP_PAUSE_MS_MAX 1000

/* Writes lengthen the pause by at most this many times what the last command took to apply. A slow
 * one has waited for the disk or read large values. That costs throughput only under heavy load, so
 * the larger factor needs a write for each millisecond. */
#define SWEEP_PAUSE_FACTOR 2
#define SLOW_SWEEP_PAUSE_FACTOR 10
#define SLOW_SWEEP_US 30000

/* In a hurry, the sweep must outrun large transactions, even where it passes only live versions. So
 * the leader adds a command for each so many bytes of writes in flight. */
#define HURRIED_SWEEP_BYTES (64 * KIB)
#define HURRIED_SWEEPS_MAX 8

/* While authentication is enabled, a command has to say who sends it. */
struct kv_request replica__own_command(const struct replica *r, enum kv_operation operation) {
    return (struct kv_request){.operation = operation,
                               .caller.is_replica = r->told_auth.is_enabled};
}

void replica__try_propose(struct replica *r, const struct kv_request *request) {
    enum status status = replica__propose(r, request, NULL);
    CHECK(status != STATUS_NOT_LEADER);
}

/* ---- History ------------------------------------------------------------------------------- */

bool replica__space_is_short(const struct replica *r) {
    return replica__disk_is_tight(r) || r->quorum_space != NODE_SPACE_LEFT;
}

/* Logged time has a resolution of one minute, and the first minute leaves no mark. */
enum status replica__revision_of_age(struct replica *r, uint64_t age_ms, int64_t *ret_revision) {
    *ret_revision = 0;
    if (r->logged_ms < age_ms + 60000)
        return STATUS_OK;
    return kv_machine_revision_at(r->machine, r->logged_ms - age_ms, ret_revision);
}

/* Clients of etcd rely on its long intervals, so they get them while there is ample space. */
static uint64_t compact_interval_ms(const struct replica *r) {
    const struct replica_config *config = &r->config;
    if (replica__space_is_short(r))
        return DISK_RETRY_MS;
    if (!config->has_etcd_compaction_interval || replica__nears_soft_limit(r))
        return COMPACT_INTERVAL_MS;
    bool is_periodic = config->history_revisions == 0 && config->history_ms > 0;
    return is_periodic ? least(config->history_ms, ETCD_PERIODIC_INTERVAL_MS_MAX)
                       : ETCD_REVISION_INTERVAL_MS;
}

static uint64_t compact_look_ms(const struct replica *r) {
    return r->compact_looked_ms + compact_interval_ms(r);
}

/* Cheap history takes at most half of the space that the live data leaves below the soft limit, so
 * that it causes no shortage. */
static uint64_t cheap_bytes_max(const struct replica *r, uint64_t live_bytes) {
    return least(CHEAP_HISTORY_BYTES + live_bytes,
                 excess(replica__soft_limit_bytes(r), live_bytes) / 2);
}

/* The history up to this revision is not cheap; 0: all of it is. If the history is a tenth too
 * large, that is the oldest tenth of the revisions. Revisions differ in size, so the next flush may
 * show that more has to go. The size is that of the flushed state, and so is the first revision:
 * the result does not grow while a compaction is in progress. */
static int64_t last_costly_revision(const struct replica *r) {
    uint64_t live_bytes = replica__live_bytes_min(r);
    uint64_t history_bytes = excess(r->state_room.used_bytes, live_bytes);
    uint64_t costly_bytes = excess(history_bytes, cheap_bytes_max(r, live_bytes));
    if (costly_bytes == 0)
        return 0;
    int64_t count = kv_machine_meta(r->machine)->revision - r->freed_revision;
    double share = (double)costly_bytes / (double)history_bytes;
    return r->freed_revision + 1 + (int64_t)(share * (double)count);
}

/* The newest revision that the retention by time lets go; 0: none. */
static enum status last_expired_revision(struct replica *r, int64_t *ret_revision) {
    int64_t old = 0, expired = 0;
    if (r->config.cheap_history_ms == 0)
        return replica__revision_of_age(r, r->config.history_ms, ret_revision);
    enum status status = replica__revision_of_age(r, r->config.history_ms, &old);
    if (status == STATUS_OK)
        status = replica__revision_of_age(r, r->config.cheap_history_ms, &expired);
    int64_t costly = last_costly_revision(r);
    int64_t wanted = costly > expired ? costly : expired;
    *ret_revision = wanted < old ? wanted : old;
    return status;
}

static void compact(struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    struct kv_request request = replica__own_command(r, KV_COMPACT);
    enum status status = STATUS_OK;
    if (r->now_ms < compact_look_ms(r))
        return;
    r->compact_looked_ms = r->now_ms;
    if (r->config.history_revisions > 0)
        request.revision = meta->revision - (int64_t)least(r->config.history_revisions, INT64_MAX);
    else if (r->config.history_ms > 0)
        status = last_expired_revision(r, &request.revision);
    if (status != STATUS_OK)
        r->ports->fail(r->ports->context, status, meta->applied_index);
    if (request.revision > meta->compact_revision && request.revision > 1)
        replica__try_propose(r, &request);
}

/* Commands of clients carry the sweep along. The leader's own go much farther, which takes all
 * members some milliseconds, and far longer with a cold page cache. So under load their pace
 * follows what they cost, unless space is short. */
static uint64_t sweep_ms(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    uint64_t writes = r->status.proposals_total - r->swept_proposals;
    /* The last one may have been lost with an earlier leadership. */
    bool is_under_way = meta->applied_index < r->swept_index &&
                        meta->applied_index < raft_status(r->raft)->last_index;
    if (meta->sweep_revision == 0 || is_under_way)
        return UINT64_MAX;
    bool is_urgent = replica__space_is_short(r) || r->headroom.flush_index != 0 ||
                     r->now_ms < r->sweep_hurry_ms || !TAILQ_EMPTY(&r->compactions);
    uint64_t longer_ms =
        least(writes * SWEEP_PAUSE_MS, SWEEP_PAUSE_FACTOR * r->swept_apply_us / 1000);
    if (r->swept_apply_us >= SLOW_SWEEP_US && writes > longer_ms)
        longer_ms = least(writes, SLOW_SWEEP_PAUSE_FACTOR * r->swept_apply_us / 1000);
    uint64_t pause_ms = least(SWEEP_PAUSE_MS + longer_ms, SWEEP_PAUSE_MS_MAX);
    return r->swept_ms + (is_urgent ? 1 : pause_ms);
}

static uint64_t sweep_count(const struct replica *r) {
    if (r->now_ms >= r->sweep_hurry_ms)
        return 1;
    return least(1 + r->pending_log.payload_bytes / HURRIED_SWEEP_BYTES, HURRIED_SWEEPS_MAX);
}

static void sweep(struct replica *r) {
    const struct kv_request request = replica__own_command(r, KV_SWEEP);
    if (r->now_ms < sweep_ms(r))
        return;
    r->swept_ms = r->now_ms;
    r->swept_apply_us = 0;
    r->swept_proposals = r->status.proposals_total;
    for (uint64_t count = sweep_count(r); count > 0; count--)
        replica__try_propose(r, &request);
    r->swept_index = raft_status(r->raft)->last_index;
}

/* ---- Both ---------------------------------------------------------------------------------- */

void replica__housekeep(struct replica *r) {
    replica__headroom_tend(r);
    if (!replica_leads(r) || r->is_stopping)
        return;
    replica__choose_token_key(r);
    compact(r);
    sweep(r);
}

uint64_t replica__housekeeping_deadline_ms(const struct replica *r) {
    if (!replica_leads(r) || r->is_stopping)
        return UINT64_MAX;
    return least(compact_look_ms(r), sweep_ms(r));
}
