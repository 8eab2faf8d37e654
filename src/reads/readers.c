#include "reads/readers.h"

#include "admission/queue.h"
#include "kv/inspect.h"
#include "os/worker.h"
#include "runtime/callback.h"

#include <stdlib.h>

/* The count is the same on fewer cores: a thread may wait for the disk, and a short read should not
 * wait for a long read. One client gets at most half of the threads. */
#define THREADS 8

/* Limit on a read that the replica runs itself. A larger read takes longer than the handoff. */
#define INLINE_WORK (128 * KIB)

/* A write's response is copied on its way from the leader. The limit covers the largest once. */
#define WRITE_COPIES 4
#define WRITE_RESERVED_BYTES_MAX (64 * MIB)

#define RETRY_MS 4
#define EXPIRE_MS 100
#define STOP_MS 2000

/* Reads that have not run yet, that have their memory now, and that still wait for it. */
enum { NEW_READS, GRANTED_READS, WAITING_READS, QUEUES };

struct read {
    struct admission_entry entry;
    struct replica_request *request; /* invalid once the response is sent */
    struct rpc_large_reply reply;    /* reply.call is NULL for the dashboard's inspections */
    bool is_inspection;
};

struct reader {
    struct readers *readers;
    struct worker worker;
    bool is_started;
    bool has_work;     /* under the worker's mutex */
    struct read *read; /* NULL: the thread is idle */
    struct kv_pin *pin;
    struct state_ref *state;
    bool has_responded;
    struct kv_response inspected; /* the response of an inspection, which borrows from the pin */
    struct callback done;
};

struct readers {
    struct readers_config config;
    struct replica *replica;
    struct admission *admission; /* NULL until a read has waited for memory */
    struct reader threads[THREADS];
    struct admission_queue queues[QUEUES];
    size_t next_queue;
    size_t waiting;
    size_t running;
    uint64_t run_at_ms;
    uint64_t expire_at_ms;
    uint64_t stop_at_ms;
    atomic_bool is_stopping;
};

/* ---- Waiting --------------------------------------------------------------------------------- */

static void enqueue(struct readers *readers, size_t queue, struct read *read) {
    admission_queue_add(&readers->queues[queue], &read->entry);
    readers->waiting++;
    readers->run_at_ms = 0;
}

static void dequeue(struct readers *readers, size_t queue, struct read *read) {
    admission_queue_remove(&readers->queues[queue], &read->entry);
    readers->waiting--;
}

static void wait_for_memory(struct readers *readers, struct read *read) {
    read->reply.memory->owner = read;
    readers->admission = read->reply.memory->admission;
    read->reply.memory->class = rpc_large_reply_class(read->reply.call, read->reply.needed_bytes);
    admission_wait(read->reply.memory, read->reply.needed_bytes, clock_ms());
    enqueue(readers, WAITING_READS, read);
}

static void read_free(struct read *read) {
    if (read->reply.call != NULL)
        rpc_large_reply_close(&read->reply);
    free(read);
}

static bool is_wanted(const struct read *read, uint64_t now_ms) {
    return read->reply.call != NULL ? rpc_large_reply_is_wanted(&read->reply, now_ms)
                                    : now_ms < read->request->deadline_ms;
}

static void refuse(struct readers *readers, struct read *read, enum status status) {
    const struct kv_response response = {
        .status = status,
        .is_not_applied = kv_request_is_write(read->request->request),
        .detail = status == STATUS_UNAVAILABLE ? "the server is stopping" : NULL,
    };
    if (read->is_inspection)
        replica_reply_inspection(readers->replica, read->request, response);
    else
        rpc_reply(read->reply.call, &response);
    read_free(read);
}

struct expiry {
    struct readers *readers;
    uint64_t now_ms;
    size_t queue;
};

static bool keep_if_wanted(void *context, struct admission_entry *entry) {
    const struct expiry *expiry = context;
    struct read *read = CONTAINER_OF(entry, struct read, entry);
    if (atomic_load(&expiry->readers->is_stopping))
        refuse(expiry->readers, read, STATUS_UNAVAILABLE);
    else if (!is_wanted(read, expiry->now_ms))
        refuse(expiry->readers, read, STATUS_TIMEOUT);
    else if (expiry->queue == WAITING_READS &&
             !rpc_large_reply_step_aside(&read->reply, expiry->now_ms))
        refuse(expiry->readers, read, STATUS_OVERLOAD);
    else
        return true;
    expiry->readers->waiting--;
    return false;
}

/* ---- Threads --------------------------------------------------------------------------------- */

static void on_done(struct callback *event) {
    struct reader *reader = CONTAINER_OF(event, struct reader, done);
    struct readers *readers = reader->readers;
    if (reader->read->is_inspection)
        replica_reply_inspection(readers->replica, reader->read->request, reader->inspected);
    replica_unpin(readers->replica, reader->pin);
    state_release(readers->config.states, reader->state);
    if (reader->read->is_inspection || reader->has_responded)
        read_free(reader->read);
    else
        wait_for_memory(readers, reader->read);
    reader->read = NULL;
    readers->running--;
    readers->run_at_ms = 0;
}

static bool await_work(struct reader *reader) {
    worker_lock(&reader->worker);
    while (!reader->has_work && !reader->worker.is_stopping)
        worker_wait(&reader->worker);
    bool has_work = reader->has_work;
    reader->has_work = false;
    worker_unlock(&reader->worker);
    return has_work;
}

static enum status check_inspection(void *context) {
    const struct reader *reader = context;
    if (atomic_load(&reader->readers->is_stopping))
        return STATUS_UNAVAILABLE;
    return is_wanted(reader->read, clock_ms()) ? STATUS_OK : STATUS_TIMEOUT;
}

static void *run_thread(void *context) {
    struct reader *reader = context;
    while (await_work(reader)) {
        if (reader->read->is_inspection)
            kv_pin_inspect(reader->pin, check_inspection, reader, &reader->inspected);
        else
            reader->has_responded = rpc_large_reply_run(&reader->read->reply, reader->pin,
                                                        &reader->readers->is_stopping);
        event_queue_post(reader->readers->config.event_queue, callback_of(&reader->done, on_done));
    }
    return NULL;
}

static void return_to_replica(struct readers *readers, struct read *read) {
    enum status status =
        kv_request_is_write(read->request->request)
            ? rpc_large_reply_resume_write(&read->reply)
            : event_queue_post_request(readers->config.event_queue, &read->request->event);
    if (status == STATUS_OK)
        read_free(read);
    else
        refuse(readers, read, status);
}

static void start(struct readers *readers, struct read *read, struct state_ref *state) {
    struct reader *reader = readers->threads;
    while (reader->read != NULL)
        reader++;
    enum status status = replica_pin(readers->replica, read->request->request, &reader->pin);
    if (status == STATUS_STALE)
        return_to_replica(readers, read);
    else if (status != STATUS_OK)
        refuse(readers, read, status);
    if (status != STATUS_OK)
        return;
    reader->read = read;
    reader->state = state_hold_again(readers->config.states, state);
    readers->running++;
    if (!reader->is_started)
        worker_start(&reader->worker, "reader", run_thread, reader);
    reader->is_started = true;
    worker_lock(&reader->worker);
    reader->has_work = true;
    worker_unlock_and_wake(&reader->worker);
}

/* ---- Scheduling ------------------------------------------------------------------------------ */

static bool can_start(const struct readers *readers) {
    size_t retained_bytes = 0;
    for (size_t i = 0; i < THREADS; i++)
        if (readers->threads[i].read != NULL)
            retained_bytes += kv_pin_retained_bytes(readers->threads[i].pin);
    return readers->running < THREADS && retained_bytes <= readers->config.retained_bytes_max;
}

static size_t count_running(const struct readers *readers, admission_client client) {
    size_t count = 0;
    for (size_t i = 0; i < THREADS; i++)
        count +=
            readers->threads[i].read != NULL && readers->threads[i].read->entry.client == client;
    return count;
}

static struct read *choose(struct readers *readers, size_t queue, uint64_t now_ms) {
    for (struct admission_entry *entry = admission_queue_first(&readers->queues[queue]);
         entry != NULL; entry = admission_queue_next(entry)) {
        struct read *read = CONTAINER_OF(entry, struct read, entry);
        size_t running = count_running(readers, read->entry.client);
        if (running < THREADS / 2 &&
            (queue != NEW_READS || !rpc_large_reply_yields(&read->reply, running, now_ms)))
            return read;
    }
    return NULL;
}

static void take_granted(struct readers *readers, enum admission_class class, uint64_t now_ms) {
    struct admission_reservation *memory;
    while (admission_queue_first(&readers->queues[WAITING_READS]) != NULL &&
           (memory = admission_next(readers->admission, class, now_ms)) != NULL) {
        struct read *read = memory->owner;
        dequeue(readers, WAITING_READS, read);
        if (kv_request_is_write(read->request->request))
            return_to_replica(readers, read);
        else
            enqueue(readers, GRANTED_READS, read);
    }
}

static void start_all(struct readers *readers, struct state_ref *state, uint64_t now_ms) {
    size_t misses = 0;
    take_granted(readers, ADMISSION_LISTS, now_ms);
    take_granted(readers, ADMISSION_PAGES, now_ms);
    take_granted(readers, ADMISSION_WRITE_PAGES, now_ms);
    while (misses < WAITING_READS && can_start(readers)) {
        size_t queue = readers->next_queue++ % WAITING_READS;
        struct read *read = choose(readers, queue, now_ms);
        misses = read == NULL ? misses + 1 : 0;
        if (read == NULL)
            continue;
        dequeue(readers, queue, read);
        start(readers, read, state);
    }
}

void readers_run(struct readers *readers, struct replica *replica, struct state_ref *state) {
    if (!readers_are_busy(readers))
        return;
    uint64_t now_ms = clock_ms();
    if (now_ms < readers->run_at_ms)
        return;
    readers->replica = replica;
    readers->run_at_ms = now_ms + RETRY_MS;
    atomic_store(&readers->is_stopping, now_ms >= readers->stop_at_ms);
    if (now_ms >= readers->expire_at_ms) {
        readers->expire_at_ms = now_ms + EXPIRE_MS;
        for (size_t queue = 0; queue < QUEUES; queue++)
            admission_queue_filter(&readers->queues[queue], keep_if_wanted,
                                   &(struct expiry){readers, now_ms, queue});
    }
    start_all(readers, state, now_ms);
}

uint64_t readers_deadline_ms(const struct readers *readers) {
    return readers->waiting > 0 ? readers->run_at_ms : UINT64_MAX;
}

/* ---- The replica's ports --------------------------------------------------------------------- */

static size_t port_work_max(void *context, struct replica_request *request, bool is_busy) {
    struct readers *readers = context;
    const struct rpc_call *call = readers->config.call_of(request);
    if (call == NULL)
        return SIZE_MAX / 2;
    return is_busy || rpc_call_is_congested(call) ? REPLY_SMALL_BYTES_MAX : INLINE_WORK;
}

/* Takes over a read, or a write whose response lacks `needed_bytes`. */
static void take(struct readers *readers, struct replica_request *request, size_t needed_bytes) {
    struct rpc_call *call = readers->config.call_of(request);
    struct read *read = calloc(1, sizeof *read);
    CHECK(read != NULL || call != NULL);
    if (read == NULL) {
        rpc_reply(call, &(struct kv_response){.status = STATUS_NO_MEMORY, .is_not_applied = true});
        return;
    }
    if (call != NULL)
        rpc_large_reply_init(&read->reply, call, request->is_local);
    read->request = request;
    read->is_inspection = request->request->operation == KV_INSPECT;
    read->entry.client = read->reply.client;
    read->reply.needed_bytes = needed_bytes;
    if (call != NULL && needed_bytes > 0)
        wait_for_memory(readers, read);
    else
        enqueue(readers, NEW_READS, read);
}

static void port_take(void *context, struct replica_request *request) {
    take(context, request, 0);
}

static bool port_reserve(void *context, struct replica_request *request, size_t bytes) {
    struct readers *readers = context;
    struct rpc_call *call = readers->config.call_of(request);
    bytes = least(WRITE_COPIES * bytes, WRITE_RESERVED_BYTES_MAX);
    if (call == NULL || rpc_call_reserve_response(call, bytes))
        return true;
    take(readers, request, bytes);
    return false;
}

struct replica_read_ports readers_ports(struct readers *readers) {
    return (struct replica_read_ports){readers, port_work_max, port_take, port_reserve};
}

/* ---- Lifecycle ------------------------------------------------------------------------------- */

enum status readers_new(const struct readers_config *config, struct readers **ret_readers) {
    struct readers *readers = calloc(1, sizeof *readers);
    if (readers == NULL)
        return STATUS_NO_MEMORY;
    readers->config = *config;
    readers->stop_at_ms = UINT64_MAX;
    for (size_t i = 0; i < THREADS; i++)
        readers->threads[i].readers = readers;
    for (size_t i = 0; i < QUEUES; i++)
        admission_queue_init(&readers->queues[i]);
    *ret_readers = readers;
    return STATUS_OK;
}

void readers_stop(struct readers *readers) {
    if (readers != NULL)
        readers->stop_at_ms = clock_ms() + STOP_MS;
}

bool readers_are_busy(const struct readers *readers) {
    return readers != NULL && readers->waiting + readers->running > 0;
}

void readers_free(struct readers *readers) {
    CHECK(!readers_are_busy(readers));
    for (size_t i = 0; readers != NULL && i < THREADS; i++)
        if (readers->threads[i].is_started)
            worker_stop(&readers->threads[i].worker);
    free(readers);
}
