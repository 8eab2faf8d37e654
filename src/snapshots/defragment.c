/* Defragments this node's state (store/defragment.h). A thread waits until compaction has removed
 * its versions, has the state writer copy the state step by step, and hands the copy to the
 * replica. As in etcd, the work goes on if the client stops waiting. */
#include "store/defragment.h"

#include "base/container.h"
#include "os/clock.h"
#include "os/logger.h"
#include "runtime/callback.h"
#include "snapshots/internal.h"

#include <poll.h>
#include <semaphore.h>
#include <stdlib.h>

#define POLL_MS 20
#define SWEEP_POLL_MS 200

/* Compaction needs a quorum. If it makes no progress for this long, the copy starts anyway. */
#define SWEEP_STALL_MS 3000

/* How long the response waits for reads and snapshots that keep the old file on the disk. */
#define RELEASE_MS 1000

struct job {
    struct replica_snapshot flushed;
    struct callback replaced;
    struct callback ended;
    sem_t resumed; /* posted when the loop has handled one of these three */
    struct snapshots *snapshots;
    struct rpc_call *call;        /* NULL: the replica has started the job */
    uint64_t defragmented_before; /* the total when the job started */
    struct state_ref *old;
    struct store_defragment *defragment;
    struct store_state *copy; /* set once the copy is the current state */
    struct kv_room room;      /* of the copy, at that moment */
    enum status status;       /* result of the last step that another thread ran */
};

static void wait_for_loop(struct job *job) {
    while (sem_wait(&job->resumed) != 0)
        continue;
}

static void sleep_ms(int ms) {
    (void)poll(NULL, 0, ms); /* an early end does no harm */
}

/* ---- Waiting for compaction ------------------------------------------------------------------ */

void snapshots__defragment_resume(struct replica_snapshot *snapshot, enum status status) {
    struct job *job = CONTAINER_OF(snapshot, struct job, flushed);
    job->status = status;
    CHECK(sem_post(&job->resumed) == 0);
}

static enum status read_meta(struct state_refs *states, struct kv_meta *ret_meta) {
    struct state_ref *held = state_hold(states);
    struct store_snapshot *snapshot = NULL;
    enum status status = store_snapshot_open(held->store, 0, &snapshot);
    if (status == STATUS_OK) {
        *ret_meta = *store_snapshot_meta(snapshot);
        store_snapshot_close(snapshot);
    }
    state_release(states, held);
    return status;
}

static enum status flush(struct job *job, struct kv_meta *ret_meta) {
    const struct snapshots_config *config = &job->snapshots->config;
    job->flushed = (struct replica_snapshot){.event.kind = REPLICA_SNAPSHOT, .is_defragment = true};
    if (event_queue_post_request(config->event_queue, &job->flushed.event) != STATUS_OK)
        return STATUS_UNAVAILABLE;
    wait_for_loop(job);
    return job->status == STATUS_OK ? read_meta(config->states, ret_meta) : job->status;
}

/* Compactions that come after the request are not waited for. */
static enum status wait_for_compaction(struct job *job) {
    struct kv_meta meta = {0};
    enum status status = flush(job, &meta);
    int64_t revision = meta.compact_revision;
    uint64_t progress_ms = clock_ms();
    while (status == STATUS_OK && meta.sweep_revision != 0 && meta.sweep_revision <= revision &&
           clock_ms() < progress_ms + SWEEP_STALL_MS) {
        raft_index applied_index = meta.applied_index;
        sleep_ms(SWEEP_POLL_MS);
        status = flush(job, &meta);
        if (meta.applied_index != applied_index)
            progress_ms = clock_ms();
    }
    return status;
}

/* ---- On the loop and the state writer -------------------------------------------------------- */

static void on_replaced(struct callback *callback) {
    struct job *job = CONTAINER_OF(callback, struct job, replaced);
    const struct snapshots_config *config = &job->snapshots->config;
    config->on_defragmented(config->context, job->room);
    job->snapshots->defragmented_total++;
    CHECK(sem_post(&job->resumed) == 0);
}

static void on_ended(struct callback *callback) {
    struct job *job = CONTAINER_OF(callback, struct job, ended);
    const struct snapshots_config *config = &job->snapshots->config;
    config->on_reclaimed(config->context, job->status);
    CHECK(sem_post(&job->resumed) == 0);
}

/* Only an operator's request may use up the disk. Each step checks, as others can share it. */
static bool may_copy(const struct job *job) {
    return job->call || store_defragment_fits(job->old->store);
}

static void begin(void *context) {
    struct job *job = context;
    if (!may_copy(job)) {
        job->status = STATUS_DISK_FULL;
        return;
    }
    job->status = store_defragment_new(job->snapshots->config.directory, job->old->store,
                                       job->old->generation, &job->defragment);
}

/* The loop learns of the new state before it learns of any flush to it. */
static void step(void *context) {
    struct job *job = context;
    const struct snapshots_config *config = &job->snapshots->config;
    job->status =
        may_copy(job) ? store_defragment_step(job->defragment, &job->copy) : STATUS_DISK_FULL;
    if (!job->copy)
        return;
    store_defragment_promise(job->copy, job->old->store);
    job->room = store_state_room(job->copy);
    state_replace(config->states, job->copy, job->old->generation);
    event_queue_post(config->event_queue, callback_of(&job->replaced, on_replaced));
}

static void end(void *context) {
    const struct job *job = context;
    store_defragment_free(job->defragment);
}

/* ---- The job's thread ------------------------------------------------------------------------ */

static enum status copy_state(struct job *job) {
    struct state_writer *writer = job->snapshots->config.state_writer;
    state_writer_call(writer, begin, job);
    while (!job->copy && (job->status == STATUS_OK || job->status == STATUS_BUSY)) {
        if (job->status == STATUS_BUSY)
            sleep_ms(1);
        if (snapshots__is_stopping(job->snapshots))
            job->status = STATUS_UNAVAILABLE;
        else
            state_writer_call(writer, step, job);
    }
    state_writer_call(writer, end, job);
    return job->status;
}

/* Waits to be the old file's last holder, so that the slow deletion does not run on the loop. */
static void free_old_file(struct job *job) {
    wait_for_loop(job);
    uint64_t deadline_ms = clock_ms() + RELEASE_MS;
    while (state_is_shared(job->snapshots->config.states, job->old) && clock_ms() < deadline_ms)
        sleep_ms(POLL_MS);
    while (!state_is_shared(job->snapshots->config.states, job->old) &&
           !snapshots__is_stopping(job->snapshots) && store_defragment_shrink(job->old->store))
        sleep_ms(1);
}

/* Uses the slot for a received snapshot, because only one job at a time may replace the state. */
static enum status replace_state(struct job *job) {
    struct snapshots *s = job->snapshots;
    while (!snapshots__enter(s, SNAPSHOTS_RECEIVED)) {
        if (snapshots__is_stopping(s))
            return STATUS_UNAVAILABLE;
        sleep_ms(POLL_MS);
    }
    if (!job->call && s->defragmented_total != job->defragmented_before) {
        snapshots__leave(s, SNAPSHOTS_RECEIVED); /* an operator's request has done the work */
        return STATUS_OK;
    }
    job->old = state_hold(s->config.states);
    uint64_t old_bytes = store_state_file_bytes(job->old->store);
    enum status status = copy_state(job);
    if (status == STATUS_OK) {
        free_old_file(job);
        log_info("state defragmented", log_u64("old_file_bytes", old_bytes),
                 log_u64("file_bytes", store_state_file_bytes(job->copy)),
                 log_text("cause", job->call ? "request" : "space"));
    }
    state_release(s->config.states, job->old);
    if (job->copy)
        store_defragment_promise(job->copy, NULL);
    snapshots__leave(s, SNAPSHOTS_RECEIVED);
    return status;
}

static void report_end(struct job *job, enum status status) {
    if (status != STATUS_OK)
        log_warn("defragmentation failed", log_status("status", status));
    if (job->call) {
        rpc_reply_defragment(job->call, status);
        return;
    }
    job->status = status;
    event_queue_post(job->snapshots->config.event_queue, callback_of(&job->ended, on_ended));
    wait_for_loop(job);
}

static void job_free(struct job *job) {
    struct snapshots *s = job->snapshots;
    CHECK(sem_destroy(&job->resumed) == 0);
    free(job);
    snapshots__leave(s, SNAPSHOTS_DEFRAGMENTED);
}

/* The state grows during the wait for a compaction, and the copy might then no longer fit. */
static bool is_urgent(const struct job *job) {
    struct state_refs *states = job->snapshots->config.states;
    uint64_t free_bytes, total_bytes, page_bytes, used_bytes;
    if (job->call ||
        !store_directory_space(job->snapshots->config.directory, &free_bytes, &total_bytes))
        return false;
    struct state_ref *held = state_hold(states);
    store_state_size(held->store, &page_bytes, &used_bytes);
    state_release(states, held);
    return free_bytes < 2 * used_bytes;
}

static void *run(void *context) {
    struct job *job = context;
    enum status status = is_urgent(job) ? STATUS_OK : wait_for_compaction(job);
    report_end(job, status == STATUS_OK ? replace_state(job) : status);
    job_free(job);
    return NULL;
}

static enum status job_start(struct snapshots *snapshots, struct rpc_call *call) {
    struct job *job = calloc(1, sizeof *job);
    if (!job)
        return STATUS_NO_MEMORY;
    if (!snapshots__enter(snapshots, SNAPSHOTS_DEFRAGMENTED)) {
        free(job);
        return STATUS_OVERLOAD;
    }
    job->snapshots = snapshots;
    job->call = call;
    job->defragmented_before = snapshots->defragmented_total;
    CHECK(sem_init(&job->resumed, 0, 0) == 0);
    if (snapshots__start(run, job) == STATUS_OK)
        return STATUS_OK;
    job_free(job);
    return STATUS_NO_MEMORY;
}

void snapshots_defragment(void *snapshots, struct rpc_call *call) {
    enum status status = job_start(snapshots, call);
    if (status != STATUS_OK)
        rpc_reply_defragment(call, status);
}

enum status snapshots_reclaim(void *snapshots) {
    return job_start(snapshots, NULL);
}
