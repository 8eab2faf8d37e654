/* The uploader's life cycle, and what it exchanges with the replica's thread. */
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/thread.h"

#include <poll.h>
#include <stdio.h>

#define POLL_MS 100
#define BACKOFF_MS_MIN 1000
#define HEARD_MS 1100 /* a leader reports each second */
#define LAST_UPLOAD_S 3
#define CANCEL_S 2
#define LOG_PAUSE_MS 30000
#define LOGGED_LAG_MS 10000

struct backup_shared *backup__lock(struct backup_uploader *u) {
    CHECK(pthread_mutex_lock(&u->mutex) == 0);
    return &u->shared;
}

void backup__unlock(struct backup_uploader *u) {
    CHECK(pthread_mutex_unlock(&u->mutex) == 0);
}

struct backup_shared backup__look(struct backup_uploader *u) {
    struct backup_shared shared = *backup__lock(u);
    backup__unlock(u);
    return shared;
}

/* ---- The threads --------------------------------------------------------------------------- */

bool backup__wait(struct backup_uploader *u, const struct backup_thread *thread) {
    uint64_t now_ms = clock_ms();
    uint64_t due_at_ms = thread->due_at_ms > now_ms ? thread->due_at_ms : now_ms + POLL_MS;
    for (; now_ms < due_at_ms && !u->is_stopping; now_ms = clock_ms())
        (void)poll(NULL, 0, (int)least(due_at_ms - now_ms, POLL_MS));
    return !u->is_stopping;
}

void backup__finish(struct backup_uploader *u, struct backup_thread *thread, enum status status,
                    uint64_t backoff_ms_max) {
    bool has_failed = status != STATUS_OK;
    const char *problem = has_failed ? backup_problem(thread->archive) : "";
    if (thread->archive->storage->is_cancelled)
        return;
    backup__lock(u)->failures_total += has_failed;
    bool has_changed = strcmp(thread->problem.text, problem) != 0;
    failure_print(&thread->problem, "%s", problem);
    backup__unlock(u);
    if (has_changed && has_failed)
        log_error("backup failed", log_text("problem", problem));
    else if (has_changed)
        log_info("backup works again");
    thread->backoff_ms =
        has_failed ? least(2 * thread->backoff_ms + BACKOFF_MS_MIN, backoff_ms_max) : 0;
    if (has_failed)
        thread->due_at_ms = clock_ms() + thread->backoff_ms;
}

struct backup_span backup__last_span(const struct backup_archive *a) {
    struct backup_span span = {0};
    while (backup_next_span(a, &span))
        continue;
    return span;
}

static void destroy(struct backup_uploader *u) {
    backup_close(u->segments.archive);
    backup_close(u->bases.archive);
    CHECK(pthread_mutex_destroy(&u->mutex) == 0);
    CHECK(pthread_rwlock_destroy(&u->node_lock) == 0);
    free(u);
}

enum status backup_uploader_new(const struct backup_uploader_config *config,
                                struct backup_uploader **ret_uploader) {
    struct failure failure;
    struct backup_uploader *u = calloc(1, sizeof *u);
    if (!u)
        return STATUS_NO_MEMORY;
    u->config = *config;
    CHECK(pthread_mutex_init(&u->mutex, NULL) == 0);
    CHECK(pthread_rwlock_init(&u->node_lock, NULL) == 0);
    enum status status = backup_open(&config->location, NULL, &u->segments.archive, &failure);
    if (status == STATUS_OK)
        status = backup_open(&config->location, NULL, &u->bases.archive, &failure);
    if (status != STATUS_OK) {
        log_error("cannot start the backup", log_text("problem", failure.text));
        destroy(u);
        return status;
    }
    log_info("backup enabled", log_text("url", config->location.url),
             log_bool("encrypted", u->bases.archive->keys.count > 0));
    u->segments.thread = thread_start("backup-log", backup__run_segments, u);
    u->bases.thread = thread_start("backup-base", backup__run_bases, u);
    *ret_uploader = u;
    return STATUS_OK;
}

static bool join(const struct backup_thread *thread, time_t seconds) {
    struct timespec deadline;
    CHECK(clock_gettime(CLOCK_REALTIME, &deadline) == 0);
    deadline.tv_sec += seconds;
    return pthread_timedjoin_np(thread->thread, NULL, &deadline) == 0;
}

static bool stop_thread(const struct backup_thread *thread, time_t grace_s) {
    if (join(thread, grace_s))
        return true;
    thread->archive->storage->is_cancelled = true;
    return join(thread, CANCEL_S);
}

void backup_uploader_free(struct backup_uploader *uploader) {
    if (!uploader)
        return;
    uploader->is_stopping = true;
    bool has_ended = stop_thread(&uploader->segments, LAST_UPLOAD_S);
    has_ended &= stop_thread(&uploader->bases, 1);
    struct backup_shared shared = backup__look(uploader);
    if (shared.shipped_index < shared.applied_index || shared.unprotected_from_ms != 0)
        log_warn("this node stops with entries that may not be in the backup",
                 log_u64("applied_index", shared.applied_index));
    /* Nothing interrupts a call to a dead network file system. Such a thread keeps its memory, and
     * is locked out of the node's stores. */
    if (has_ended)
        destroy(uploader);
    else
        CHECK(pthread_rwlock_wrlock(&uploader->node_lock) == 0);
}

/* ---- The replica's thread ------------------------------------------------------------------ */

raft_index backup_uploader_step(struct backup_uploader *uploader, const struct backup_step *step) {
    const struct kv_meta *meta = step->meta;
    struct backup_shared *shared = backup__lock(uploader);
    /* Only the leader that commits an entry knows that nobody has acknowledged it before. */
    bool is_exact = shared->leads && shared->term == meta->applied_term;
    const struct backup_mark mark = {.point = {meta->applied_index, meta->revision,
                                               step->began_at_ms},
                                     .hash = meta->hash,
                                     .late_ms = is_exact ? 0 : step->began_at_ms};
    if (meta->applied_index > shared->applied_index) {
        backup__marks_add(&uploader->marks, &mark);
        shared->applied_index = meta->applied_index;
        shared->leader_heard_at_ms = clock_ms();
    }
    shared->cluster_id = step->status->cluster_id;
    shared->term = meta->applied_term;
    shared->flushed_index = step->status->flushed_index;
    shared->has_leader = step->status->leader != 0;
    shared->leads = step->leads;
    raft_index shipped_index = shared->shipped_index;
    backup__unlock(uploader);
    return shipped_index;
}

void backup_uploader_take(struct backup_uploader *uploader, uint64_t ticket,
                          struct backup_taking *ret_taking) {
    struct backup_shared *shared = backup__lock(uploader);
    shared->base_requests += ticket == 0;
    *ret_taking = (struct backup_taking){.ticket = 1,
                                         .is_done = shared->base_requests == 0,
                                         .revision = shared->base.end.revision,
                                         .bytes = shared->base.bytes};
    (void)snprintf(ret_taking->problem, sizeof ret_taking->problem, "%.255s",
                   uploader->bases.problem.text);
    backup__unlock(uploader);
}

/* NULL: this node leads, or hears no leader. */
static const struct node_member *find_leader(const struct node_report *report) {
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->identity == report->members[0].digest.leader && member->is_connected &&
            member->digest_age_ms != NODE_UNKNOWN)
            return member;
    }
    return NULL;
}

static void follow(struct backup_uploader *u, const struct node_member *leader) {
    const struct node_archive *told = &leader->digest.archive;
    if (leader->silent_ms < HEARD_MS)
        u->shared.leader_heard_at_ms = clock_ms();
    u->shared.unprotected_from_ms = 0;
    *u->bases.problem.text = '\0';
    *u->segments.problem.text = '\0';
    if (!told->is_enabled)
        failure_print(&u->segments.problem, "the leader %s has no BACKUP_URL", leader->name);
    if (told->index == 0)
        return;
    /* A new leader's last report may be older than what this node knows, and has cut its log to. */
    if (told->index > u->shared.shipped_index)
        u->shared.shipped_index = told->index;
    u->shared.from_ms = told->from_ms;
    u->shared.until_ms = told->until_ms;
    backup__marks_drop(&u->marks, told->index);
}

static uint64_t lag_ms(const struct backup_uploader *u, uint64_t now_ms) {
    const struct backup_mark *oldest = backup__marks_find(&u->marks, u->shared.shipped_index + 1);
    uint64_t since_ms = oldest ? least(oldest->point.at_ms, now_ms) : now_ms;
    if (u->shared.unprotected_from_ms != 0)
        since_ms = least(since_ms, u->shared.unprotected_from_ms);
    return now_ms - since_ms;
}

void backup_uploader_report(struct backup_uploader *uploader, struct node_report *report) {
    const struct node_member *leader = find_leader(report);
    struct node_archive *archive = &report->members[0].digest.archive;
    struct node_backup *backup = &report->backup;
    const struct backup_shared *shared = backup__lock(uploader);
    if (leader && !shared->leads)
        follow(uploader, leader);
    bool is_told = leader && leader->digest.archive.is_enabled;
    *archive = (struct node_archive){.is_enabled = true,
                                     .index = shared->shipped_index,
                                     .from_ms = shared->from_ms,
                                     .until_ms = shared->until_ms,
                                     .lag_ms = is_told ? leader->digest.archive.lag_ms
                                                       : lag_ms(uploader, report->unix_ms)};
    const char *problem = *uploader->segments.problem.text ? uploader->segments.problem.text
                                                           : uploader->bases.problem.text;
    (void)snprintf(backup->problem, sizeof backup->problem, "%.*s", (int)sizeof backup->problem - 1,
                   problem);
    backup->url = uploader->config.location.url;
    backup->failures_total = shared->failures_total;
    backup->gaps_total = shared->gaps_total;
    backup__unlock(uploader);
    if (!is_told && archive->lag_ms > LOGGED_LAG_MS)
        log_every(LOG_PAUSE_MS, LOG_LEVEL_WARN, "backup is behind",
                  log_u64("lag_ms", archive->lag_ms), log_text("problem", backup->problem));
}
