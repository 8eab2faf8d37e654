#include "runtime/log_writer.h"

#include "os/exit_status.h"
#include "os/logger.h"
#include "os/worker.h"
#include "replica/write_group.h"
#include "runtime/damage.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* Disk space that must be free to accept client writes: two of the largest entries. */
#define CLIENT_ROOM_BYTES (2 * USUAL_ENTRY_BYTES_MAX)

struct log_writer {
    struct store_log *log;
    struct event_queue *event_queue;
    struct write_order order;
    struct worker worker;
    /* Under the worker's mutex: */
    struct replica_events batches;
    struct replica_cut *cut;   /* NULL: none asked for */
    struct replica_room *room; /* likewise */
    struct log_jobs jobs;
    raft_index commit_index; /* to be recorded; 0: none */
    struct durations syncs;
    _Atomic uint64_t worst_us; /* the longest since log_writer_take_worst_us() */
    _Atomic uint64_t begun_us; /* when the present one has begun; 0: there is none */
};

/* The work that the thread takes in one round. */
struct log_work {
    struct replica_events batches;
    struct replica_cut *cut;
    struct replica_room *room;
    struct log_jobs jobs;
    raft_index commit_index;
};

/* A node that cannot write must not vote. */
static _Noreturn void die(const char *what, enum status status) {
    log_error(what, log_status("status", status), log_errno("error", errno));
    if (status == STATUS_CORRUPT)
        damage_start_again(); /* the start checks the log, and gives it up where that is safe */
    _exit(server_exit_of(status));
}

static bool has_work(const struct log_writer *w) {
    return !STAILQ_EMPTY(&w->batches) || w->cut || w->room || !STAILQ_EMPTY(&w->jobs) ||
           w->commit_index != 0;
}

/* False when the writer stops and nothing is left. */
static bool take_work(struct log_writer *w, struct log_work *ret_work) {
    STAILQ_INIT(&ret_work->batches);
    STAILQ_INIT(&ret_work->jobs);
    worker_lock(&w->worker);
    while (!has_work(w) && !w->worker.is_stopping)
        worker_wait(&w->worker);
    bool is_working = has_work(w);
    STAILQ_CONCAT(&ret_work->batches, &w->batches);
    STAILQ_CONCAT(&ret_work->jobs, &w->jobs);
    ret_work->cut = w->cut;
    ret_work->room = w->room;
    ret_work->commit_index = w->commit_index;
    w->commit_index = 0;
    w->cut = NULL;
    w->room = NULL;
    worker_unlock(&w->worker);
    return is_working;
}

static struct replica_batch *batch_of(struct replica_event *event) {
    CHECK(event->kind == REPLICA_LOG_DONE);
    return (struct replica_batch *)event;
}

static void give_back(void *context, struct replica_batch *batch, enum status status) {
    struct log_writer *w = context;
    batch->status = status;
    batch->has_room = store_log_has_room(w->log, CLIENT_ROOM_BYTES);
    batch->room = store_log_room(w->log);
    batch->file_bytes = store_log_file_bytes(w->log);
    batch->free_bytes = store_log_free_bytes(w->log);
    event_queue_put(w->event_queue, &batch->event);
}

static void measure(struct log_writer *w, uint64_t us) {
    durations_add(&w->syncs, us);
    uint64_t worst_us = atomic_load(&w->worst_us);
    while (us > worst_us && !atomic_compare_exchange_weak(&w->worst_us, &worst_us, us))
        continue;
}

const struct durations *log_writer_syncs(const struct log_writer *w) {
    return &w->syncs;
}

uint64_t log_writer_take_worst_us(struct log_writer *w) {
    return atomic_exchange(&w->worst_us, 0);
}

uint64_t log_writer_present_us(const struct log_writer *w) {
    uint64_t begun_us = atomic_load(&w->begun_us);
    uint64_t now_us = clock_us();
    return begun_us != 0 && now_us > begun_us ? now_us - begun_us : 0;
}

static enum status write_group(void *context, const struct kv_log_batch *const *batches,
                               size_t count) {
    struct log_writer *w = context;
    uint64_t begun_us = clock_us();
    atomic_store(&w->begun_us, begun_us);
    enum status status = store_log_write(w->log, batches, count);
    atomic_store(&w->begun_us, 0);
    measure(w, clock_us() - begun_us);
    return status;
}

static void write_batches(struct log_writer *w, struct replica_events *from) {
    const struct log_group_port port = {w, write_group, give_back};
    struct replica_batch *batches[BATCHES_IN_FLIGHT_MAX];
    size_t count = 0;
    while (!STAILQ_EMPTY(from)) {
        CHECK(count < BATCHES_IN_FLIGHT_MAX);
        batches[count++] = batch_of(STAILQ_FIRST(from));
        STAILQ_REMOVE_HEAD(from, link);
    }
    enum status status = log_group_write(&w->order, &port, batches, count);
    if (status != STATUS_OK)
        die("log write failed", status);
}

/* Cuts one slice. The replica asks again for the rest, so that batches are written in between. */
static void cut_slice(struct log_writer *w, struct replica_cut *cut) {
    /* On a full disk `first_index` is unchanged, and the replica sees that nothing was cut. */
    enum status status = store_log_cut(w->log, cut->through, &cut->first_index);
    if (status != STATUS_OK && status != STATUS_DISK_FULL)
        die("log truncation failed", status);
    event_queue_post(w->event_queue, &cut->event);
}

static void check_room(struct log_writer *w, struct replica_room *room) {
    room->log_has_room = store_log_has_room(w->log, CLIENT_ROOM_BYTES);
    room->log_room = store_log_room(w->log);
    event_queue_post(w->event_queue, &room->event);
}

static void do_jobs(struct log_writer *w, struct log_jobs *jobs) {
    while (!STAILQ_EMPTY(jobs)) {
        struct log_job *job = STAILQ_FIRST(jobs);
        STAILQ_REMOVE_HEAD(jobs, link);
        job->status = job->write(job, w->log);
        if (job->status != STATUS_OK && job->status != STATUS_DISK_FULL)
            die("log write failed", job->status);
        event_queue_post(w->event_queue, job->done);
    }
}

static void *run(void *context) {
    struct log_writer *w = context;
    struct log_work work;
    (void)store_log_prepare(w->log); /* before the first clients; if it fails, a write does it */
    while (take_work(w, &work)) {
        store_log_commit(w->log, work.commit_index);
        write_batches(w, &work.batches);
        store_log_commit_publish(w->log);
        event_queue_run_or_wake(w->event_queue); /* reply before any long work */
        do_jobs(w, &work.jobs);
        if (work.cut)
            cut_slice(w, work.cut);
        if (work.room)
            check_room(w, work.room);
        (void)store_log_prepare(w->log); /* if it fails, a later write does it */
    }
    return NULL;
}

enum status log_writer_new(struct store_log *log, raft_index next, struct event_queue *event_queue,
                           struct log_writer **ret_writer) {
    struct log_writer *w = calloc(1, sizeof *w);
    if (!w)
        return STATUS_NO_MEMORY;
    w->log = log;
    w->order.next = next;
    w->event_queue = event_queue;
    STAILQ_INIT(&w->batches);
    STAILQ_INIT(&w->jobs);
    worker_start(&w->worker, "log writer", run, w);
    *ret_writer = w;
    return STATUS_OK;
}

void log_writer_free(struct log_writer *w) {
    if (!w)
        return;
    worker_stop(&w->worker);
    free(w);
}

void log_writer_submit(void *writer, struct replica_batch *batch) {
    struct log_writer *w = writer;
    worker_lock(&w->worker);
    STAILQ_INSERT_TAIL(&w->batches, &batch->event, link);
    worker_unlock_and_wake(&w->worker);
}

enum status log_writer_read(void *writer, raft_index first, raft_index last, kv_entry_visit *visit,
                            void *visitor) {
    return store_log_read(((struct log_writer *)writer)->log, first, last, visit, visitor);
}

void log_writer_cut(void *writer, struct replica_cut *cut) {
    struct log_writer *w = writer;
    worker_lock(&w->worker);
    CHECK(!w->cut);
    w->cut = cut;
    worker_unlock_and_wake(&w->worker);
}

void log_writer_commit(void *writer, raft_index index) {
    struct log_writer *w = writer;
    worker_lock(&w->worker);
    w->commit_index = index;
    worker_unlock_and_wake(&w->worker);
}

void log_writer_do(struct log_writer *w, struct log_job *job) {
    worker_lock(&w->worker);
    STAILQ_INSERT_TAIL(&w->jobs, job, link);
    worker_unlock_and_wake(&w->worker);
}

void log_writer_restart(struct log_writer *w, raft_index next) {
    w->order.next = next;
}

void log_writer_check_room(struct log_writer *w, struct replica_room *room) {
    worker_lock(&w->worker);
    CHECK(!w->room);
    w->room = room;
    worker_unlock_and_wake(&w->worker);
}
