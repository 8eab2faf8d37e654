/* The leader's thread for slow work: bases, pruning and merging. Only new entries make any of it
 * due, so an idle cluster sends no requests. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"

#include <stdio.h>
#include <unistd.h>

#define BASE_MS ((uint64_t)86400 * 1000)
#define REPLAY_BYTES_MIN (256 * MIB) /* fewer bytes of segments replay in seconds */
#define MERGE_SEGMENTS 600
#define CHECK_MS 900000 /* with few writes, so many segments take days */
#define BACKOFF_MS_MAX 300000

static bool is_base_due(const struct backup_uploader *u, const struct backup_shared *seen) {
    uint64_t retention_ms = u->config.retention_ms;
    uint64_t interval_ms = retention_ms > 0 ? least(retention_ms / 2, BASE_MS) : BASE_MS;
    bool is_old = seen->until_ms > seen->base.end.at_ms + interval_ms &&
                  clock_unix_ms() > seen->base.end.at_ms + interval_ms;
    bool is_outweighed =
        seen->bytes_since_base > seen->base.bytes && seen->bytes_since_base > REPLAY_BYTES_MIN;
    return seen->base_requests > 0 ||
           ((is_old || is_outweighed) && seen->flushed_index > seen->base.end.index);
}

static bool is_check_due(const struct backup_shared *seen) {
    return seen->uploaded_at_ms > seen->checked_at_ms + CHECK_MS;
}

static enum status take_base(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_spool spool = {.archive = u->bases.archive, .base.cluster_id = seen->cluster_id};
    (void)snprintf(spool.manifest.label, sizeof spool.manifest.label, "%s",
                   u->config.label ? u->config.label : "");
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    struct state_ref *state = state_hold(u->config.states);
    enum status status = backup__spool_base(&spool, state->store, u->config.data_dir);
    state_release(u->config.states, state);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    if (status == STATUS_OK)
        status = backup__upload_base(&spool);
    if (spool.fd >= 0)
        (void)close(spool.fd); /* its content is no longer needed */
    if (status != STATUS_OK)
        return status;
    log_info("backup base uploaded", log_u64("index", spool.base.end.index),
             log_i64("revision", spool.base.end.revision), log_u64("bytes", spool.base.bytes));
    struct backup_shared *shared = backup__lock(u);
    shared->base = spool.base;
    shared->bytes_since_base = 0;
    shared->base_requests -= seen->base_requests;
    if (shared->base_requests == 0)
        shared->unprotected_from_ms = 0;
    backup__unlock(u);
    return STATUS_OK;
}

/* If objects have disappeared, a new survey uploads them again or asks for a base. */
static enum status check_span(struct backup_uploader *u, const struct backup_shared *seen) {
    enum status status = backup_list(u->bases.archive, seen->cluster_id);
    if (status != STATUS_OK)
        return status;
    struct backup_span span = backup__last_span(u->bases.archive);
    struct backup_shared *shared = backup__lock(u);
    shared->from_ms = span.from.at_ms;
    if (shared->until_ms < span.from.at_ms)
        shared->until_ms = span.from.at_ms;
    if (span.until.index < seen->shipped_index)
        shared->surveyed_term = 0;
    shared->checked_at_ms = clock_ms();
    backup__unlock(u);
    return STATUS_OK;
}

static enum status maintain(struct backup_uploader *u, const struct backup_shared *seen) {
    struct backup_archive *a = u->bases.archive;
    enum status status = check_span(u, seen);
    if (status != STATUS_OK)
        return status;
    backup__lock(u)->unmerged_count = 0;
    backup__unlock(u);
    if (u->config.retention_ms == 0)
        return STATUS_OK;
    status = backup__prune(a, clock_unix_ms(), u->config.retention_ms);
    if (status == STATUS_OK)
        status = check_span(u, seen);
    return status == STATUS_OK ? backup__merge(a) : status;
}

void *backup__run_bases(void *uploader) {
    struct backup_uploader *u = uploader;
    enum status status = STATUS_OK;
    while (backup__wait(u, &u->bases)) {
        struct backup_shared seen = backup__look(u);
        bool needs_base = is_base_due(u, &seen);
        bool needs_retry = status != STATUS_OK && seen.unmerged_count > 0;
        bool needs_upkeep = needs_base || needs_retry || seen.unmerged_count >= MERGE_SEGMENTS;
        if (!seen.leads || seen.surveyed_term != seen.term ||
            !(needs_upkeep || is_check_due(&seen)))
            continue;
        status = needs_base ? take_base(u, &seen) : STATUS_OK;
        if (status == STATUS_OK)
            status = needs_upkeep ? maintain(u, &seen) : check_span(u, &seen);
        backup__release(u->bases.archive);
        backup__finish(u, &u->bases, status, BACKOFF_MS_MAX);
    }
    return NULL;
}
