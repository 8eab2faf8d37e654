#include "rpc/server/streams.h"

#include "os/clock.h"
#include "rpc/server/screening.h"
#include "rpc/server/send.h"
#include "rpc/server/stream_state.h"

/* Changes of users and roles come in groups. */
#define USERS_MS 100

/* How many election timeouts a stream goes on without a leader, if its client insists on one. */
#define LEADERLESS_ELECTIONS 3

static void tell_streams(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, users_changed);
    struct rpc__stream *stream;
    if (queue == queue->server->queues) /* only now, so that `auth disable` gets its response */
        rpc__close_strangers(queue->server);
    LIST_FOREACH (stream, &queue->streams, place)
        rpc__stream_tell_users_changed(stream);
}

static void on_users_job(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, users_job);
    atomic_store(&queue->is_users_job_posted, false);
    if (!queue->users_changed.is_set)
        rpc__timer_set(queue, &queue->users_changed, USERS_MS);
}

void rpc_server_users_changed(struct rpc_server *server) {
    atomic_fetch_add(&server->users_version, 1);
    for (unsigned i = 0; i < server->queue_count; i++) {
        struct rpc__queue *queue = &server->queues[i];
        if (!atomic_exchange(&queue->is_users_job_posted, true))
            rpc__queue_post(queue, &queue->users_job);
    }
}

void rpc__streams_drain(struct rpc__queue *queue) {
    struct rpc__stream *stream;
    LIST_FOREACH (stream, &queue->streams, place)
        rpc__stream_drain(stream); /* it leaves the list with a later event */
}

/* Clients of etcd's API may insist on a leader. Without one their streams are refused, or end after
 * a while, and they look for a node that has one. */
static void end_leaderless(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, leaderless);
    uint64_t since_ms = atomic_load(&queue->server->leaderless_since_ms);
    uint64_t waited_ms = since_ms != 0 ? clock_ms() - since_ms : 0;
    uint64_t limit_ms = LEADERLESS_ELECTIONS * queue->server->election_ms;
    bool is_to_end = waited_ms >= limit_ms;
    bool has_any = false;
    struct rpc__stream *stream;
    LIST_FOREACH (stream, &queue->streams, place) {
        has_any = has_any || stream->needs_leader;
        if (is_to_end && stream->needs_leader)
            rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, RPC__NO_LEADER);
    }
    uint64_t next_ms = limit_ms / 4 + 1;
    if (!is_to_end && limit_ms - waited_ms < next_ms) /* the streams end on time */
        next_ms = limit_ms - waited_ms;
    if (has_any)
        rpc__timer_set(queue, timer, next_ms);
}

static void on_shortage(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, shortage);
    atomic_store(&queue->is_shortage_posted, false);
    uint64_t now_ms = clock_ms();
    struct rpc__stream *stream;
    LIST_FOREACH (stream, &queue->streams, place) {
        rpc__stream_cancel_if_evicted(stream, now_ms);
        if (!stream->is_closed)
            rpc__stream_tell_room(stream);
    }
    rpc__calls_cancel_evicted(queue, now_ms);
}

void rpc__streams_init(struct rpc__queue *queue) {
    queue->users_job.run = on_users_job;
    queue->users_changed.run = tell_streams;
    queue->leaderless.run = end_leaderless;
    queue->shortage.run = on_shortage;
}
