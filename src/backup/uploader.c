/* The uploader's life cycle, and what it exchanges with the replica's thread. */
#include "backup/settings.h"
#include "backup/uploader_internal.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/thread.h"

#include <poll.h>
#include <stdio.h>

#define POLL_MS 100
#define BACKOFF_MS_MIN 1000
#define LAST_UPLOAD_MS 3000
#define LAST_BASE_MS 1000
#define CANCEL_MS 2000
#define JOIN_POLL_MS 5
#define CONFIRM_POLL_MS 20
/* The replica's thread steps several times in a second, unless the process is paused. */
#define PAUSE_MS 2000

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

bool backup__agrees(const struct backup_shared *shared) {
    enum backup_verdict verdict = shared->agreement.verdict;
    return shared->is_only_member || verdict == BACKUP_AGREES ||
           (verdict == BACKUP_TIED && shared->can_read_base);
}

bool backup__may_upload(const struct backup_shared *shared) {
    return backup__agrees(shared) && shared->is_admitted && shared->has_position;
}

enum status backup__read_log(struct backup_uploader *u, raft_index first, raft_index last,
                             kv_entry_visit *visit, void *context) {
    CHECK(pthread_rwlock_rdlock(&u->node_lock) == 0);
    enum status status = store_log_read(u->config.log, first, last, visit, context);
    CHECK(pthread_rwlock_unlock(&u->node_lock) == 0);
    return status;
}

/* Any base from now on holds the flushed entries. */
void backup__start_span(struct backup_uploader *u, raft_index index_max, bool is_gap) {
    struct backup_shared *shared = backup__lock(u);
    shared->shipped_index = least(shared->flushed_index, index_max);
    shared->from_ms = 0;
    shared->base_requests++;
    shared->gaps_total += is_gap;
    shared->gap_at_ms = 0;
    if (shared->unprotected_from_ms == 0)
        shared->unprotected_from_ms = clock_ms();
    backup__unlock(u);
}

/* ---- The threads --------------------------------------------------------------------------- */

bool backup__wait(struct backup_uploader *u, const struct backup_task *task) {
    do {
        uint64_t now_ms = clock_ms();
        uint64_t due_at_ms = task->due_at_ms;
        (void)poll(NULL, 0,
                   (int)(due_at_ms > now_ms ? least(due_at_ms - now_ms, POLL_MS) : POLL_MS));
    } while (clock_ms() < task->due_at_ms && !u->is_stopping);
    return !u->is_stopping;
}

enum status backup__confirm(struct backup_uploader *u, const struct backup_shared *seen,
                            enum status finding) {
    const uint64_t question = ++backup__lock(u)->question;
    backup__unlock(u);
    for (; !u->is_stopping; (void)poll(nullptr, 0, CONFIRM_POLL_MS)) {
        const struct backup_shared now = backup__look(u);
        if (!now.leads || now.term != seen->term)
            break;
        if (now.confirmed >= question)
            return finding;
    }
    return STATUS_STALE;
}

void backup__finish(struct backup_uploader *u, struct backup_task *task, enum status status,
                    uint64_t backoff_ms_max) {
    bool has_failed = status != STATUS_OK;
    const char *problem = has_failed ? backup_problem(task->archive) : "";
    if (task->archive->storage->is_cancelled)
        return;
    backup__lock(u)->failures_total += has_failed;
    bool has_changed = strcmp(task->problem.text, problem) != 0;
    failure_print(&task->problem, "%s", problem);
    backup__unlock(u);
    if (has_changed && has_failed)
        log_error("backup failed", log_text("problem", problem));
    else if (has_changed)
        log_info("backup has recovered");
    task->backoff_ms =
        has_failed ? least(2 * task->backoff_ms + BACKOFF_MS_MIN, backoff_ms_max) : 0;
    if (has_failed)
        task->due_at_ms = clock_ms() + task->backoff_ms;
}

static void destroy(struct backup_uploader *u) {
    backup_close(u->segments.archive);
    backup_close(u->bases.archive);
    CHECK(pthread_mutex_destroy(&u->mutex) == 0);
    CHECK(pthread_rwlock_destroy(&u->node_lock) == 0);
    free(u);
}

/* A failed task is repeated by its thread, and reported meanwhile. */
static enum status open_task(struct backup_task *task, const struct backup_location *location,
                             struct failure *failure) {
    struct backup_location store = *location;
    store.keys = store.key_file = NULL;
    enum status status = backup_open(&store, NULL, &task->archive, failure);
    if (status == STATUS_OK)
        task->archive->storage->is_impatient = true;
    return status;
}

enum status backup_uploader_new(const struct backup_uploader_config *config,
                                struct backup_uploader **ret_uploader) {
    const struct backup_location *location = &config->location;
    struct failure failure;
    struct backup_uploader *u = calloc(1, sizeof *u);
    if (!u)
        return STATUS_NO_MEMORY;
    u->config = *config;
    CHECK(pthread_mutex_init(&u->mutex, NULL) == 0);
    CHECK(pthread_rwlock_init(&u->node_lock, NULL) == 0);
    enum status status = open_task(&u->segments, location, &failure);
    if (status == STATUS_OK)
        status = open_task(&u->bases, location, &failure);
    if (status != STATUS_OK) {
        log_error("cannot start the backup", log_text("problem", failure.text));
        destroy(u);
        return status;
    }
    struct backup_archive *a = u->bases.archive;
    for (size_t i = 0; i < BACKUP_UPKEEP_COUNT; i++)
        u->upkeep[i].archive = a;
    u->shared.has_keys = backup__read_keys(location, &a->keys, &failure) == STATUS_OK;
    u->shared.keys = a->keys;
    u->segments.archive->storage->needs_folder = true;
    u->shared.writer = (uint32_t)backup__new_id(0) | 1;
    u->checks.origin = (struct backup_origin){.data_dir = config->data_dir,
                                              .destination = a->storage->destination};
    u->wall_offset_ms = clock_unix_ms() - clock_ms();
    log_info("backup enabled", log_text("url", location->url),
             log_bool("encrypted", !u->shared.has_keys || a->keys.count > 0));
    u->segments_thread = thread_start("backup-log", backup__run_segments, u);
    u->bases_thread = thread_start("backup-base", backup__run_bases, u);
    *ret_uploader = u;
    return STATUS_OK;
}

/* Polls, because pthread_timedjoin_np() uses the wall clock, which can jump. */
static bool join(pthread_t thread, uint64_t wait_ms) {
    for (uint64_t end_ms = clock_ms() + wait_ms; clock_ms() < end_ms;) {
        if (pthread_tryjoin_np(thread, NULL) == 0)
            return true;
        (void)poll(NULL, 0, JOIN_POLL_MS);
    }
    return false;
}

static bool stop_thread(pthread_t thread, const struct backup_task *task, uint64_t grace_ms) {
    if (join(thread, grace_ms))
        return true;
    task->archive->storage->is_cancelled = true;
    return join(thread, CANCEL_MS);
}

void backup_uploader_free(struct backup_uploader *uploader) {
    if (!uploader)
        return;
    uploader->is_stopping = true;
    bool has_ended = stop_thread(uploader->segments_thread, &uploader->segments, LAST_UPLOAD_MS);
    has_ended &= stop_thread(uploader->bases_thread, &uploader->bases, LAST_BASE_MS);
    struct backup_shared shared = backup__look(uploader);
    if (shared.shipped_index < shared.applied_index || shared.unprotected_from_ms != 0)
        log_warn("this node stops with entries that may not be in the backup",
                 log_u64("applied_index", shared.applied_index));
    if (has_ended && uploader->checks.origin_state == BACKUP_ORIGIN_RUNNING)
        backup__write_origin(&uploader->checks.origin, BACKUP_ORIGIN_STOPPED);
    /* Nothing interrupts a call to a dead network file system. Such a thread keeps its memory, and
     * is locked out of the node's stores. */
    if (has_ended)
        destroy(uploader);
    else
        CHECK(pthread_rwlock_wrlock(&uploader->node_lock) == 0);
}

/* ---- The replica's thread ------------------------------------------------------------------ */

static void take_facts(struct backup_uploader *u, const struct node_facts *facts) {
    struct backup_shared *shared = &u->shared;
    const struct node_facts *known = &shared->facts;
    bool is_news = facts && (!shared->has_facts || facts->voter_count != known->voter_count ||
                             facts->source.cluster_id != known->source.cluster_id ||
                             facts->has_predecessor != known->has_predecessor ||
                             facts->has_outlived != known->has_outlived);
    shared->has_facts = facts != NULL;
    if (!is_news)
        return;
    shared->facts = *facts;
    if (!shared->leads)
        return;
    shared->is_check_wanted = true;
    u->bases.due_at_ms = 0;
}

raft_index backup_uploader_step(struct backup_uploader *uploader, const struct backup_step *step) {
    const struct kv_meta *meta = step->meta;
    const struct node_status *status = step->status;
    struct backup_shared *shared = backup__lock(uploader);
    /* The time is exact only on the leader that committed the entry. */
    bool is_exact = shared->leads && shared->term == meta->applied_term;
    bool is_new_role = shared->leads != step->leads;
    if (meta->applied_index > shared->applied_index) {
        const struct backup_mark mark = {.point = {meta->applied_index, meta->revision,
                                                   step->began_at_ms},
                                         .hash = meta->hash,
                                         .late_ms = is_exact ? 0 : step->began_at_ms,
                                         .applied_at_ms = clock_ms()};
        backup__marks_add(&uploader->marks, &mark);
        backup__watch_wall_clock(uploader);
        shared->applied_index = meta->applied_index;
        shared->leader_heard_at_ms = mark.applied_at_ms;
        if (shared->logged_ms != meta->logged_ms)
            shared->logged_at_ms = mark.applied_at_ms;
    }
    if (is_new_role) {
        shared->leads_since_ms = shared->logged_at_ms = clock_ms();
        uploader->bases.due_at_ms = 0;
    }
    if (clock_ms() > shared->stepped_at_ms + PAUSE_MS)
        shared->leads_since_ms = clock_ms();
    shared->stepped_at_ms = clock_ms();
    shared->confirmed = step->confirmed;
    uploader->question = shared->question;
    shared->cluster_id = status->cluster_id;
    if (shared->term != meta->applied_term)
        shared->term_index = meta->applied_index;
    shared->term = meta->applied_term;
    shared->logged_ms = meta->logged_ms;
    shared->flushed_index = status->flushed_index;
    shared->last_index =
        status->last_index > meta->applied_index ? status->last_index : meta->applied_index;
    shared->has_leader = status->leader != 0;
    shared->is_only_member = step->leads && status->voter_count + status->learner_count == 1;
    shared->leads = step->leads;
    take_facts(uploader, step->facts);
    uploader->awaits_flush = shared->asked_index > status->flushed_index;
    raft_index shipped_index = shared->shipped_index;
    backup__unlock(uploader);
    return shipped_index;
}

uint64_t backup_uploader_question(const struct backup_uploader *uploader) {
    return uploader->question;
}

bool backup_uploader_awaits_flush(const struct backup_uploader *uploader) {
    return uploader->awaits_flush;
}

void backup_uploader_renew_base(struct backup_uploader *uploader) {
    struct backup_shared *shared = backup__lock(uploader);
    shared->asked_index = shared->renew_index = shared->applied_index;
    uploader->bases.due_at_ms = 0;
    backup__unlock(uploader);
}

void backup_uploader_take(struct backup_uploader *uploader, uint64_t ticket,
                          struct node_backup_taking *ret_taking) {
    struct backup_shared *shared = backup__lock(uploader);
    struct backup_task *base = &uploader->upkeep[BACKUP_TAKE_BASE];
    if (ticket == 0) {
        ticket = ++shared->base_requests;
        shared->asked_index = shared->applied_index;
        shared->is_confirmed = shared->is_verification_wanted = true;
        *uploader->bases.problem.text = *base->problem.text = '\0';
        uploader->bases.due_at_ms = base->due_at_ms = uploader->upkeep[BACKUP_VERIFY].due_at_ms = 0;
    }
    const char *problem =
        *uploader->disagreement.text ? uploader->disagreement.text : uploader->bases.problem.text;
    if (!*problem)
        problem = base->problem.text;
    bool is_lost = !shared->leads || ticket > shared->base_requests;
    bool is_served = !is_lost && ticket <= shared->served_requests;
    if (is_lost)
        problem = "the leader has changed: try again";
    *ret_taking = (struct node_backup_taking){.ticket = ticket,
                                              .is_done = is_served || *problem,
                                              .revision = shared->base.end.revision,
                                              .bytes = shared->base.bytes};
    (void)snprintf(ret_taking->problem, sizeof ret_taking->problem, "%.*s",
                   (int)sizeof ret_taking->problem - 1, is_served ? "" : problem);
    backup__unlock(uploader);
}
