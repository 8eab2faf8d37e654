#include "runtime/state_writer.h"

#include "os/clock.h"
#include "os/exit_status.h"
#include "os/logger.h"
#include "os/worker.h"
#include "runtime/damage.h"

#include <semaphore.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

/* When both want the processor, this thread gets a quarter of the loop's share. */
#define FLUSH_NICE 6

struct call {
    void (*function)(void *context);
    void *context;
    sem_t done;
};

struct state_writer {
    struct state_refs *states;
    struct event_queue *event_queue;
    struct log_writer *log_writer;
    struct worker worker;
    struct durations syncs;
    /* Under the worker's mutex: */
    struct replica_flush *flush; /* NULL: none asked for */
    struct replica_room *room;   /* likewise */
    struct call *call;           /* likewise */
};

/* False when the writer stops and nothing is left. */
static bool take_work(struct state_writer *w, struct replica_flush **ret_flush,
                      struct replica_room **ret_room) {
    worker_lock(&w->worker);
    while (!w->flush && !w->room && !w->call && !w->worker.is_stopping)
        worker_wait(&w->worker);
    *ret_flush = w->flush;
    *ret_room = w->room;
    w->flush = NULL;
    w->room = NULL;
    bool has_work = *ret_flush || *ret_room || w->call;
    worker_unlock(&w->worker);
    return has_work;
}

static void run_call(struct state_writer *w) {
    worker_lock(&w->worker);
    struct call *call = w->call;
    w->call = NULL;
    worker_unlock(&w->worker);
    if (!call)
        return;
    call->function(call->context);
    CHECK(sem_post(&call->done) == 0);
}

static void write_flush(struct state_writer *w, struct replica_flush *flush) {
    struct state_ref *held = state_hold(w->states);
    CHECK(held->generation == flush->flush->generation);
    flush->is_done = false;
    uint64_t begun_us = clock_us();
    flush->status = store_state_flush(held->store, flush->flush, &flush->is_done);
    durations_add(&w->syncs, clock_us() - begun_us);
    if (flush->status == STATUS_CORRUPT) {
        log_error("the state is corrupt; this node restarts to repair it");
        damage_start_again();
    }
    if (flush->status != STATUS_OK && flush->status != STATUS_DISK_FULL) {
        log_error("state flush failed", log_status("status", flush->status));
        _exit(server_exit_of(flush->status));
    }
    if (flush->is_done)
        flush->growth_bytes = store_state_grow_reserves(held->store, flush->flush->growth_bytes);
    flush->has_room = store_state_has_room(held->store);
    flush->room = store_state_room(held->store);
    flush->file_bytes = store_state_file_bytes(held->store);
    state_release(w->states, held);
    event_queue_post(w->event_queue, &flush->event);
}

static void check_room(struct state_writer *w, struct replica_room *room) {
    struct state_ref *held = state_hold(w->states);
    room->state_has_room = store_state_has_room(held->store);
    room->state_room = store_state_room(held->store);
    state_release(w->states, held);
    log_writer_check_room(w->log_writer, room);
}

/* Flushes are not urgent, requests are. */
static void give_way(void) {
    (void)setpriority(PRIO_PROCESS, (id_t)gettid(), FLUSH_NICE); /* Linux: of this thread */
}

/* After a reboot, the first requests would otherwise wait for the disk page by page. */
static void warm(struct state_writer *w) {
    if (!w->states) /* this node waits for another member's */
        return;
    struct state_ref *held = state_hold(w->states);
    store_state_warm(held->store);
    state_release(w->states, held);
}

static void *run(void *context) {
    struct state_writer *w = context;
    give_way();
    warm(w);
    struct replica_flush *flush;
    struct replica_room *room;
    while (take_work(w, &flush, &room)) {
        if (flush)
            write_flush(w, flush);
        if (room)
            check_room(w, room);
        run_call(w);
    }
    return NULL;
}

enum status state_writer_new(struct state_refs *states, struct event_queue *event_queue,
                             struct log_writer *log_writer, struct state_writer **ret_writer) {
    struct state_writer *w = calloc(1, sizeof *w);
    if (!w)
        return STATUS_NO_MEMORY;
    w->states = states;
    w->event_queue = event_queue;
    w->log_writer = log_writer;
    worker_start(&w->worker, "state writer", run, w);
    *ret_writer = w;
    return STATUS_OK;
}

void state_writer_free(struct state_writer *w) {
    if (!w)
        return;
    worker_stop(&w->worker);
    free(w);
}

const struct durations *state_writer_syncs(const struct state_writer *w) {
    return &w->syncs;
}

void state_writer_flush(void *writer, struct replica_flush *flush) {
    struct state_writer *w = writer;
    worker_lock(&w->worker);
    CHECK(!w->flush);
    w->flush = flush;
    worker_unlock_and_wake(&w->worker);
}

void state_writer_check_room(void *writer, struct replica_room *room) {
    struct state_writer *w = writer;
    worker_lock(&w->worker);
    CHECK(!w->room);
    w->room = room;
    worker_unlock_and_wake(&w->worker);
}

void state_writer_call(struct state_writer *w, void (*function)(void *context), void *context) {
    struct call call = {.function = function, .context = context};
    CHECK(sem_init(&call.done, 0, 0) == 0);
    worker_lock(&w->worker);
    CHECK(!w->call);
    w->call = &call;
    worker_unlock_and_wake(&w->worker);
    while (sem_wait(&call.done) != 0)
        continue;
    CHECK(sem_destroy(&call.done) == 0);
}
