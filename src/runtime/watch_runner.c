#include "runtime/watch_runner.h"

#include "base/container.h"
#include "os/worker.h"

#include <stdlib.h>

/* ---- What the thread is handed --------------------------------------------------------------- */

enum job_kind { OPEN, CREATE, CANCEL, ASK_PROGRESS, UNBLOCK, CLOSE, TAKE };

struct job {
    STAILQ_ENTRY(job) link;
    enum job_kind kind;
    struct watch_client *client;
    struct watch_wish wish;
    /* TAKE: */
    enum watch_reader reader;
    struct watch_history history;
    max_align_t memory[]; /* for what `wish` or `history` point to */
};
STAILQ_HEAD(jobs, job);

struct watch_client {
    struct watch_runner *runner;
    void *user;
    struct watch_stream *stream; /* the thread's */
};

struct reading {
    struct replica_history history;
    struct watch_runner *runner;
    enum watch_reader reader;
};

struct watch_runner {
    struct watch_runner_config config;
    struct watch_engine *engine;
    struct worker worker;
    struct jobs jobs;           /* under the worker's mutex */
    struct watch_counts counts; /* likewise */
    struct reading readings[WATCH_READERS];
};

static struct job *job_new(enum job_kind kind, struct watch_client *client, size_t memory_bytes) {
    struct job *job = malloc(sizeof *job + memory_bytes);
    CHECK(job != NULL);
    *job = (struct job){.kind = kind, .client = client};
    return job;
}

static void post(struct watch_runner *runner, struct job *job) {
    worker_lock(&runner->worker);
    bool is_first = STAILQ_EMPTY(&runner->jobs);
    STAILQ_INSERT_TAIL(&runner->jobs, job, link);
    if (is_first)
        worker_unlock_and_wake(&runner->worker);
    else
        worker_unlock(&runner->worker);
}

/* ---- Clients --------------------------------------------------------------------------------- */

struct watch_client *watch_client_open(struct watch_runner *runner, void *user) {
    struct watch_client *client = calloc(1, sizeof *client);
    CHECK(client != NULL);
    client->runner = runner;
    client->user = user;
    post(runner, job_new(OPEN, client, 0));
    return client;
}

static struct bytes copy(uint8_t **memory, struct bytes bytes) {
    uint8_t *at = *memory;
    if (bytes.len > 0)
        memcpy(at, bytes.data, bytes.len);
    *memory += bytes.len;
    return bytes_of(at, bytes.len);
}

void watch_client_create(struct watch_client *client, const struct watch_wish *wish) {
    struct job *job = job_new(CREATE, client, wish->span.key.len + wish->span.end.len);
    uint8_t *memory = (uint8_t *)job->memory;
    job->wish = *wish;
    job->wish.span.key = copy(&memory, wish->span.key);
    job->wish.span.end = copy(&memory, wish->span.end);
    post(client->runner, job);
}

void watch_client_cancel(struct watch_client *client, int64_t id) {
    struct job *job = job_new(CANCEL, client, 0);
    job->wish.id = id;
    post(client->runner, job);
}

void watch_client_ask_progress(struct watch_client *client) {
    post(client->runner, job_new(ASK_PROGRESS, client, 0));
}

void watch_client_unblock(struct watch_client *client) {
    post(client->runner, job_new(UNBLOCK, client, 0));
}

void watch_client_close(struct watch_client *client) {
    post(client->runner, job_new(CLOSE, client, 0));
}

/* ---- The replica ----------------------------------------------------------------------------- */

/* Put into the queue here, and handled once the engine has returned. */
static void start_read(void *context, enum watch_reader reader, const struct watch_read *read) {
    struct watch_runner *runner = context;
    struct reading *reading = &runner->readings[reader];
    reading->history = (struct replica_history){.event.kind = REPLICA_HISTORY,
                                                .from = read->from,
                                                .unread = read->positions,
                                                .bytes_max = read->bytes_max,
                                                .wants_previous = read->wants_previous};
    event_queue_put(runner->config.event_queue, &reading->history.event);
}

static size_t bytes_of_events(const struct kv_event *events, size_t count) {
    size_t bytes = count * sizeof *events;
    for (size_t i = 0; i < count; i++)
        bytes += events[i].item.key.len + events[i].item.value.len + events[i].previous.value.len;
    return bytes;
}

static void copy_events(const struct kv_event *from, size_t count, struct kv_event *to) {
    uint8_t *memory = (uint8_t *)(to + count);
    for (size_t i = 0; i < count; i++) {
        to[i] = from[i];
        to[i].item.key = copy(&memory, from[i].item.key);
        to[i].item.value = copy(&memory, from[i].item.value);
        to[i].previous.key = from[i].has_previous ? to[i].item.key : bytes_of(NULL, 0);
        to[i].previous.value = copy(&memory, from[i].previous.value);
    }
}

void watch_runner_take(struct replica_history *history) {
    struct reading *reading = CONTAINER_OF(history, struct reading, history);
    size_t count = history->status == STATUS_OK ? history->count : 0;
    struct job *job = job_new(TAKE, NULL, bytes_of_events(history->events, count));
    struct kv_event *events = (struct kv_event *)job->memory;
    copy_events(history->events, count, events);
    job->reader = reading->reader;
    job->history = (struct watch_history){.status = history->status,
                                          .events = events,
                                          .count = count,
                                          .next = history->next,
                                          .unread = history->unread,
                                          .revision = history->revision,
                                          .compact_revision = history->compact_revision};
    post(reading->runner, job);
}

/* ---- The thread ------------------------------------------------------------------------------ */

static void close_client(struct watch_runner *runner, struct watch_client *client) {
    watch_stream_close(client->stream);
    runner->config.release(runner->config.ports.context, client->user);
    free(client);
}

static void handle(struct watch_runner *runner, const struct job *job) {
    struct watch_client *client = job->client;
    switch (job->kind) {
    case OPEN: client->stream = watch_stream_open(runner->engine, client->user); return;
    case CREATE: watch_stream_create(client->stream, &job->wish); return;
    case CANCEL: watch_stream_cancel(client->stream, job->wish.id); return;
    case ASK_PROGRESS: watch_stream_ask_progress(client->stream); return;
    case UNBLOCK: watch_stream_unblock(client->stream); return;
    case CLOSE: close_client(runner, client); return;
    case TAKE: watch_engine_take(runner->engine, job->reader, &job->history); return;
    }
}

static void handle_all(struct watch_runner *runner, struct jobs *jobs) {
    struct job *job;
    watch_engine_tick(runner->engine, clock_ms());
    while ((job = STAILQ_FIRST(jobs)) != NULL) {
        STAILQ_REMOVE_HEAD(jobs, link);
        handle(runner, job);
        free(job);
    }
    event_queue_run_or_wake(runner->config.event_queue);
}

/* Waits for jobs, or until the engine is due. False: none will come. */
static bool take_jobs(struct watch_runner *runner, struct jobs *ret_jobs) {
    uint64_t deadline_ms = watch_engine_deadline_ms(runner->engine);
    struct watch_counts counts = watch_engine_counts(runner->engine);
    worker_lock(&runner->worker);
    runner->counts = counts;
    while (STAILQ_EMPTY(&runner->jobs) && !runner->worker.is_stopping &&
           worker_wait_until(&runner->worker, deadline_ms))
        continue;
    STAILQ_INIT(ret_jobs);
    STAILQ_CONCAT(ret_jobs, &runner->jobs);
    bool is_over = STAILQ_EMPTY(ret_jobs) && runner->worker.is_stopping;
    worker_unlock(&runner->worker);
    return !is_over;
}

static void *run(void *context) {
    struct watch_runner *runner = context;
    struct jobs jobs;
    while (take_jobs(runner, &jobs))
        handle_all(runner, &jobs);
    return NULL;
}

/* ---- Beginning and end ----------------------------------------------------------------------- */

struct watch_runner *watch_runner_new(const struct watch_runner_config *config) {
    struct watch_runner *runner = calloc(1, sizeof *runner);
    CHECK(runner != NULL);
    runner->config = *config;
    STAILQ_INIT(&runner->jobs);
    for (enum watch_reader reader = 0; reader < WATCH_READERS; reader++) {
        runner->readings[reader].runner = runner;
        runner->readings[reader].reader = reader;
    }
    runner->engine = watch_engine_new(&(struct watch_config){
        .ports = config->ports,
        .source = {.context = runner, .read = start_read},
        .progress_ms = config->progress_ms,
    });
    worker_start(&runner->worker, "watches", run, runner);
    return runner;
}

void watch_runner_stop(struct watch_runner *runner) {
    if (runner != NULL)
        worker_stop(&runner->worker);
}

void watch_runner_free(struct watch_runner *runner) {
    struct job *job;
    if (runner == NULL)
        return;
    while ((job = STAILQ_FIRST(&runner->jobs)) != NULL) { /* answers that came too late */
        STAILQ_REMOVE_HEAD(&runner->jobs, link);
        free(job);
    }
    watch_engine_free(runner->engine);
    free(runner);
}

struct watch_counts watch_runner_counts(struct watch_runner *runner) {
    worker_lock(&runner->worker);
    struct watch_counts counts = runner->counts;
    worker_unlock(&runner->worker);
    return counts;
}
