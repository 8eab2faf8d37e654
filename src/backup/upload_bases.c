/* The thread for slow work: checks, and on the leader bases, pruning, merging and verification.
 * None of it is scheduled by the wall clock. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"

#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>

#define BASE_MS ((uint64_t)86400 * 1000)
#define REPLAY_BYTES_MIN (256 * MIB) /* fewer bytes of segments replay in seconds */
#define MERGE_SEGMENTS 600
#define REREAD_INTERVALS 12    /* verification intervals before the same base is read again */
#define REREAD_BYTES_PER_MS 10 /* limit on the average rate of rereading */
#define BACKOFF_MS_MAX 300000
#define SEGMENTS_POLL_MS 20
#define LAG_POLL_MS 1000

static bool is_in_charge(const struct backup_shared *seen) {
    return seen->leads && backup__may_upload(seen);
}

/* ---- Bases --------------------------------------------------------------------------------- */

static bool is_base_due(const struct backup_uploader *u, const struct backup_shared *seen) {
    uint64_t retention_ms = u->config.retention_ms;
    uint64_t interval_ms = retention_ms > 0 ? least(retention_ms / 2, BASE_MS) : BASE_MS;
    bool is_old = seen->logged_ms - least(seen->base_logged_ms, seen->logged_ms) > interval_ms;
    bool is_outweighed =
        seen->bytes_since_base > seen->base.bytes && seen->bytes_since_base > REPLAY_BYTES_MIN;
    if (seen->base_requests > seen->served_requests || seen->base.end.index < seen->renew_index)
        return seen->flushed_index >= seen->asked_index;
    return (is_old || is_outweighed) && seen->flushed_index > seen->base.end.index;
}

static void record_base(struct backup_uploader *u, const struct backup_shared *seen,
                        const struct backup_object *base, uint64_t logged_ms) {
    log_info("backup base uploaded", log_u64("index", base->end.index),
             log_i64("revision", base->end.revision), log_u64("bytes", base->bytes));
    struct backup_shared *shared = backup__lock(u);
    shared->base = *base;
    shared->base_id = base->id;
    shared->base_seen_at_ms = clock_ms();
    shared->can_read_base = true;
    shared->base_logged_ms = logged_ms;
    shared->bytes_since_base = 0;
    shared->is_store_clock_noted = false;
    shared->is_check_wanted = true;
    shared->served_requests = seen->base_requests;
    if (shared->served_requests == shared->base_requests)
        shared->unprotected_from_ms = 0;
    backup__unlock(u);
}

/* Warns if the archive shares the data directory's device: the only sign of a missing mount. */
static void warn_of_same_disk(struct backup_uploader *u) {
    struct stat info;
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    if (stat(u->config.data_dir, &info) == 0 && info.st_dev == u->bases.archive->storage->device)
        log_warn("the backup is on the same file system as the data directory, and would be lost "
                 "with it: check that the folder of BACKUP_URL is mounted");
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
}

/* Waits until the segments that a base covers are uploaded, or a leader failure would leave a
 * permanent gap before the base. STATUS_STALE: this node no longer uploads as the leader. */
static enum status await_segments(struct backup_uploader *u, raft_index last) {
    struct backup_archive *a = u->bases.archive;
    uint64_t failures_total = backup__look(u).failures_total;
    for (;; (void)poll(NULL, 0, SEGMENTS_POLL_MS)) {
        const struct backup_shared now = *backup__lock(u);
        a->failure = u->segments.problem;
        backup__unlock(u);
        if (now.shipped_index >= last)
            return STATUS_OK;
        if (!is_in_charge(&now) || a->storage->is_cancelled)
            return STATUS_STALE;
        if (now.failures_total > failures_total) /* the next check may find the cause */
            return STATUS_IO;
        u->segments.due_at_ms = 0;
    }
}

static enum status take_base(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    struct backup_object base = {.cluster_id = seen->cluster_id,
                                 .id = backup__new_id(seen->writer)};
    struct backup_manifest manifest = {.logged_ms =
                                           seen->logged_ms + (clock_ms() - seen->logged_at_ms),
                                       .entry_logged_ms = seen->logged_ms};
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    (void)snprintf(manifest.label, sizeof manifest.label, "%s", u->config.label);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    enum status status = await_segments(u, seen->flushed_index); /* avoids wasted part uploads */
    if (status == STATUS_OK)
        status = backup__upload_parts(u, &base);
    if (status == STATUS_OK)
        status = await_segments(u, base.end.index);
    if (status == STATUS_OK)
        status = backup__write_manifest(a, &base, &manifest);
    else if (u->config.retention_ms > 0)
        backup__discard_parts(a, &base);
    u->checks.is_pruning_due = u->checks.is_merging_due = true;
    if (status != STATUS_OK)
        return status == STATUS_STALE ? STATUS_OK : status;
    warn_of_same_disk(u);
    record_base(u, seen, &base, manifest.logged_ms);
    return STATUS_OK;
}

/* ---- Upkeep -------------------------------------------------------------------------------- */

/* Logs a corrupt object. Verification handles it, unless it predates the base (unrepairable). */
static enum status tolerate(struct backup_uploader *u, const struct backup_shared *seen,
                            enum status status) {
    const struct backup_archive *a = u->bases.archive;
    if (!backup__is_fault(status))
        return status;
    if (backup__confirm(u, seen, status) == STATUS_STALE)
        return STATUS_STALE;
    log_error("backup has a corrupt object", log_text("problem", a->failure.text));
    struct backup_shared *shared = backup__lock(u);
    for (size_t i = 0; i < a->count; i++)
        if (a->objects[i].is_corrupt && a->objects[i].end.index >= seen->base.end.index) {
            shared->is_verification_wanted = true;
            u->verified.base_id = 0;
        }
    backup__unlock(u);
    return STATUS_OK;
}

static enum status prune(struct backup_uploader *u, const struct backup_shared *seen) {
    uint64_t expired_ms = seen->logged_ms - least(u->config.retention_ms, seen->logged_ms);
    enum status status =
        tolerate(u, seen, backup__prune(u->bases.archive, expired_ms, seen->writer));
    u->checks.is_pruning_due = status != STATUS_OK;
    return status;
}

static enum status merge(struct backup_uploader *u, const struct backup_shared *seen) {
    enum status status = tolerate(u, seen, backup__merge(u->bases.archive, seen->writer));
    u->checks.is_merging_due = status != STATUS_OK;
    return status;
}

static bool is_verification_due(const struct backup_uploader *u, const struct backup_shared *seen) {
    uint64_t interval_ms = u->config.verify_interval_ms;
    return seen->is_verification_wanted ||
           (interval_ms > 0 &&
            (seen->verified_unix_ms == 0 || clock_ms() - seen->verified_at_ms >= interval_ms));
}

/* Objects can decay, so the newest base and its segments are read again from time to time. */
static enum status verify_base(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_verified *done = &u->verified;
    struct backup_object base = seen->base;
    uint64_t age_ms = clock_ms() - done->base_at_ms;
    if (done->base_id == base.id &&
        (age_ms / REREAD_INTERVALS < u->config.verify_interval_ms ||
         age_ms < (base.bytes + seen->bytes_since_base) / REREAD_BYTES_PER_MS))
        return STATUS_OK;
    enum status status = backup__check_base(u->bases.archive, &base);
    if (status != STATUS_OK)
        return status;
    done->base_id = base.id;
    done->base_at_ms = clock_ms();
    if (done->end.index >= base.end.index)
        done->end = base.end;
    return STATUS_OK;
}

/* Continues where the last verification ended, even before the newest base, but not across a known
 * gap or pruned segments. */
static enum status verify(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    struct backup_verified *done = &u->verified;
    uint64_t began_unix_ms = clock_unix_ms();
    if (done->term != seen->term || done->gaps_total != seen->gaps_total ||
        u->config.verify_interval_ms == 0)
        *done = (struct backup_verified){.end = seen->base.end,
                                         .term = seen->term,
                                         .gaps_total = seen->gaps_total};
    enum status status = backup_list(a, seen->cluster_id);
    struct backup_span oldest = {0};
    if (backup_next_span(a, &oldest) && oldest.from.index > done->end.index)
        done->end = oldest.from;
    if (status == STATUS_OK)
        status = verify_base(u, seen);
    if (status == STATUS_OK)
        status =
            backup__read_back(a, &done->end, least(seen->shipped_index, u->checks.visible_index));
    if (backup__is_fault(status))
        status = backup__confirm(u, seen, status);
    if (backup__is_fault(status)) {
        backup__start_span(u, seen->shipped_index, true);
        failure_print(&a->failure, "%s; a new base follows", a->failure.text);
    }
    backup__lock(u)->is_verification_wanted = status != STATUS_OK;
    backup__unlock(u);
    if (status != STATUS_OK)
        return status;
    log_info("backup verified", log_u64("until_index", done->end.index),
             log_i64("until_revision", done->end.revision));
    backup__lock(u)->verified_at_ms = clock_ms();
    if (done->end.index >= seen->applied_index)
        u->shared.verified_unix_ms = began_unix_ms;
    else if (done->end.at_ms > u->shared.verified_unix_ms)
        u->shared.verified_unix_ms = done->end.at_ms;
    backup__unlock(u);
    return STATUS_OK;
}

static enum status note_clock(struct backup_uploader *u, const struct backup_shared *seen) {
    const struct backup_object note = {.cluster_id = seen->cluster_id,
                                       .kind = BACKUP_CLOCK,
                                       .first = seen->clock_error_ms,
                                       .end = {.index = seen->applied_index,
                                               .at_ms = clock_unix_ms()},
                                       .id = backup__new_id(seen->writer)};
    enum status status = backup__write_note(u->bases.archive, &note);
    if (status != STATUS_OK)
        return status;
    backup__lock(u)->clock_error_ms = 0;
    backup__unlock(u);
    return STATUS_OK;
}

/* ---- The thread ---------------------------------------------------------------------------- */

static const struct {
    enum status (*run)(struct backup_uploader *u, const struct backup_shared *seen);
    const char *failure;
} upkeep[BACKUP_UPKEEP_COUNT] = {
    [BACKUP_NOTE_CLOCK] = {note_clock, "cannot note a clock error"},
    [BACKUP_TAKE_BASE] = {take_base, "cannot upload a base"},
    [BACKUP_VERIFY] = {verify, "verification failed"},
    [BACKUP_PRUNE] = {prune, "cannot delete expired objects"},
    [BACKUP_MERGE] = {merge, "cannot merge segments"},
};

/* Each task stays due until it has succeeded. */
static bool is_due(const struct backup_uploader *u, const struct backup_shared *seen,
                   enum backup_upkeep kind) {
    const bool due[BACKUP_UPKEEP_COUNT] = {
        [BACKUP_NOTE_CLOCK] = seen->clock_error_ms > 0,
        [BACKUP_TAKE_BASE] = is_base_due(u, seen),
        [BACKUP_VERIFY] = is_verification_due(u, seen),
        [BACKUP_PRUNE] = u->checks.is_pruning_due && u->config.retention_ms > 0,
        [BACKUP_MERGE] = u->checks.is_merging_due && u->config.retention_ms > 0,
    };
    return is_in_charge(seen) && due[kind];
}

/* Runs a task if it is due, after a check has listed the archive. Returns the check's status, so
 * that a failed task does not delay the other tasks. */
static enum status attempt(struct backup_uploader *u, enum backup_upkeep kind, bool *is_listed) {
    struct backup_task *task = &u->upkeep[kind];
    struct backup_shared seen = backup__look(u);
    if (!is_due(u, &seen, kind)) {
        backup__finish(u, task, STATUS_OK, 0);
        return STATUS_OK;
    }
    bool awaits_base =
        seen.unprotected_from_ms != 0 ||
        (seen.base_requests > seen.served_requests && u->upkeep[BACKUP_TAKE_BASE].backoff_ms == 0);
    if (clock_ms() < task->due_at_ms || (kind == BACKUP_VERIFY && (awaits_base || u->is_stopping)))
        return STATUS_OK;
    enum status status = *is_listed ? STATUS_OK : backup__check(u, &seen);
    seen = backup__look(u);
    if (status != STATUS_OK || !u->checks.has_led || !is_due(u, &seen, kind))
        return status;
    *is_listed = false;
    status = upkeep[kind].run(u, &seen);
    if (status == STATUS_STALE)
        return status;
    if (status != STATUS_OK)
        failure_print(&task->archive->failure, "%s: %s", upkeep[kind].failure,
                      backup_problem(task->archive));
    backup__finish(u, task, status, BACKOFF_MS_MAX);
    return STATUS_OK;
}

static void sample_position(struct backup_uploader *u, raft_index shipped_index) {
    struct backup_checks *checks = &u->checks;
    if (u->bases.archive->storage->is_directory)
        checks->visible_index = UINT64_MAX;
    if (checks->visible_index == UINT64_MAX || clock_ms() < checks->sampled_at_ms + BACKUP_LAG_MS)
        return;
    checks->visible_index = checks->sampled_index;
    checks->sampled_index = shipped_index;
    checks->sampled_at_ms = clock_ms();
}

static void tend(struct backup_uploader *u) {
    struct failure key_failure;
    enum status key_status = backup__reload_keys(u, &key_failure);
    struct backup_shared seen = backup__look(u);
    sample_position(u, seen.shipped_index);
    if (seen.cluster_id == 0)
        return;
    if (seen.unmerged_count >= MERGE_SEGMENTS) {
        u->checks.is_pruning_due = u->checks.is_merging_due = true;
        backup__lock(u)->unmerged_count = 0;
        backup__unlock(u);
    }
    bool is_listed = seen.has_keys && backup__is_check_due(u, &seen);
    enum status status = is_listed ? backup__check(u, &seen) : STATUS_OK;
    for (enum backup_upkeep kind = 0; kind < BACKUP_UPKEEP_COUNT && status == STATUS_OK; kind++)
        status = attempt(u, kind, &is_listed);
    backup__release(u->bases.archive);
    if (key_status != STATUS_OK)
        status = FAILURE(&u->bases.archive->failure, key_status, "%s", key_failure.text);
    backup__finish(u, &u->bases, status == STATUS_STALE ? STATUS_OK : status,
                   BACKUP_SHORT_BACKOFF_MS);
    if (status == STATUS_STALE)
        u->bases.due_at_ms = clock_ms() + LAG_POLL_MS;
}

/* A leader that stops right after startup must still find out how far the archive reaches. */
void *backup__run_bases(void *uploader) {
    struct backup_uploader *u = uploader;
    while (backup__wait(u, &u->bases))
        tend(u);
    struct backup_shared seen = backup__look(u);
    if (seen.leads && !seen.has_position)
        tend(u);
    u->has_checks_ended = true;
    return NULL;
}
