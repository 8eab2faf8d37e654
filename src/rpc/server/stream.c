#include "rpc/server/stream_state.h"

#include "os/clock.h"
#include "rpc/server/audit.h"
#include "rpc/server/caller.h"
#include "rpc/server/denial.h"
#include "rpc/server/finish.h"
#include "rpc/server/send.h"
#include "rpc/server/use.h"

#include <grpc/byte_buffer.h>
#include <stdlib.h>
#include <string.h>

#define LATE "Deadline Exceeded"

/* ---- Messages ------------------------------------------------------------------------------ */

void rpc__stream_count_message(struct rpc__stream *stream, _Atomic uint64_t *count,
                               grpc_byte_buffer *body) {
    size_t bytes = grpc_byte_buffer_length(body);
    atomic_fetch_add_explicit(count, bytes, memory_order_relaxed);
    rpc__load_message(stream->queue, &stream->origin.identity, bytes);
}

/* ---- Its client ---------------------------------------------------------------------------- */

struct rpc__origin *rpc__stream_origin(struct rpc__stream *stream) {
    return &stream->origin;
}

struct rpc__caller *rpc__stream_caller(const struct rpc__stream *stream) {
    return stream->caller;
}

void rpc__stream_audit_denial(const struct rpc__stream *stream, const struct rpc__answer *answer) {
    rpc__audit_denial(&stream->origin, stream->route, answer);
}

struct rpc_call *rpc__stream_call(struct rpc__stream *stream, struct rpc__route *route,
                                  grpc_slice message, rpc__on_answer *on_answer, void *asker) {
    struct rpc_call *call =
        rpc__call_inside(stream->queue, route, stream->caller, message, on_answer, asker);
    call->client = stream->client;
    call->has_unread_certificate = stream->has_unread_certificate;
    admission_reservation_init(&call->own_memory, stream->admission, ADMISSION_CALLS, call->client);
    admission_resize(&call->own_memory, sizeof *call + stream->server->user_bytes);
    rpc__stream_ref(stream);
    return call;
}

void rpc__stream_count_watch(struct rpc__stream *stream, enum watch_answer_kind kind) {
    int change = (kind == WATCH_CREATED) - (kind == WATCH_CANCELLED || kind == WATCH_COMPACTED);
    if (change == 0)
        return;
    pthread_mutex_lock(&stream->lock);
    if (!stream->is_down && stream->row != NULL) {
        stream->watch_count += change;
        rpc__clients_add_watches(stream->server->load.clients, stream->row, change);
    }
    pthread_mutex_unlock(&stream->lock);
}

static void identify(struct rpc__stream *stream, const struct rpc_call *call) {
    stream->caller = rpc__caller_ref(call->caller);
    stream->has_unread_certificate = rpc__has_unread_certificate(call);
    stream->origin = (struct rpc__origin){.identity = rpc__identity_of(call),
                                          .via = call->endpoint->is_in_process ? "http" : "grpc",
                                          .grpc = call->grpc,
                                          .message = &stream->receipt.ticket};
    if (stream->origin.identity.address[0] != '\0')
        stream->row = rpc__clients_open_stream(call->queue->server->load.clients,
                                               &stream->origin.identity, clock_ms());
}

/* ---- Waking the thread --------------------------------------------------------------------- */

/* Requires the lock. Returns whether the caller must post the job after unlocking. */
static bool is_to_post(struct rpc__stream *stream) {
    if (stream->is_down || stream->is_posted)
        return false;
    if (rpc__queue_is_own(stream->queue) && stream->is_handled)
        return false;
    stream->is_posted = true;
    return true;
}

/* The stream stays until its job has run. */
void rpc__stream_unlock_and_post(struct rpc__stream *stream) {
    bool is_due = is_to_post(stream);
    pthread_mutex_unlock(&stream->lock);
    if (is_due)
        rpc__queue_return(stream->queue, &stream->job);
}

/* ---- The end ------------------------------------------------------------------------------- */

void rpc__stream_ref(struct rpc__stream *stream) {
    atomic_fetch_add_explicit(&stream->refs, 1, memory_order_relaxed);
}

void rpc__stream_unref(struct rpc__stream *stream) {
    if (atomic_fetch_sub_explicit(&stream->refs, 1, memory_order_acq_rel) > 1)
        return;
    CHECK(stream->is_down);
    if (stream->kind->on_free != NULL)
        stream->kind->on_free(stream);
    pthread_mutex_destroy(&stream->lock);
    admission_unref(stream->admission);
    rpc__caller_unref(stream->caller);
    free(stream->end_detail);
    free(stream);
}

/* Marks a closed stream as down if no batch or job is pending. No batch can start afterwards. */
static bool try_to_come_down(struct rpc__stream *stream) {
    if (!stream->is_closed || stream->is_receiving || stream->is_sending)
        return false;
    pthread_mutex_lock(&stream->lock);
    bool is_quiet = !stream->is_posted;
    if (is_quiet) {
        stream->is_down = true;
        rpc__stream_drop_messages(stream);
    }
    pthread_mutex_unlock(&stream->lock);
    return is_quiet;
}

static void come_down(struct rpc__stream *stream) {
    struct rpc_server *server = stream->server;
    bool is_ended = stream->has_sent_end || stream->was_cancelled; /* by this server */
    /* Read the end status only if is_ended: otherwise the owner may still be setting it. */
    rpc__use_ended(server, stream->route, is_ended ? stream->end_code : GRPC_STATUS_CANCELLED,
                   is_ended ? stream->end_detail : NULL);
    if (stream->row != NULL)
        rpc__clients_close_stream(server->load.clients, stream->row, stream->watch_count);
    admission_release(&stream->own_memory);
    stream->origin.grpc = NULL;
    LIST_REMOVE(stream, place);
    stream->kind->on_over(stream);
    grpc_call_unref(stream->grpc);
    rpc__stream_unref(stream);
    atomic_fetch_sub(&server->streams, 1);
    rpc__server_release(server);
}

/* ---- What is due --------------------------------------------------------------------------- */

void rpc__stream_tell_users_changed(struct rpc__stream *stream) {
    uint64_t version = atomic_load(&stream->server->users_version);
    if (stream->has_unread_certificate && rpc__has_auth(stream->server) &&
        !rpc__stream_is_ending(stream))
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE,
                        "authentication was enabled: open the stream again");
    if (stream->kind->on_users_changed == NULL || stream->told_version == version)
        return;
    stream->told_version = version;
    stream->kind->on_users_changed(stream);
}

static void wake_if_due(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_due = stream->is_woken && !stream->is_ending;
    stream->is_woken = false;
    pthread_mutex_unlock(&stream->lock);
    if (is_due)
        stream->kind->on_wake(stream);
}

static void cancel_if_due(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_due = stream->is_cancelling && !stream->was_cancelled;
    if (is_due)
        rpc__stream_drop_messages(stream);
    pthread_mutex_unlock(&stream->lock);
    if (!is_due)
        return;
    stream->was_cancelled = true; /* the end's code and text stay as they are from now on */
    (void)grpc_call_cancel_with_status(stream->grpc, stream->end_code,
                                       stream->end_detail != NULL ? stream->end_detail : "", NULL);
}

/* Does the stream's pending work after each event. May free the stream. */
static void go_on(struct rpc__stream *stream) {
    if (try_to_come_down(stream)) {
        come_down(stream);
        return;
    }
    if (!stream->is_closed) {
        rpc__stream_tell_users_changed(stream);
        rpc__stream_tell_room(stream);
        wake_if_due(stream);
        cancel_if_due(stream);
        rpc__stream_send_next(stream);
        rpc__stream_receive_next(stream);
    }
    stream->is_handled = false;
}

/* ---- Events -------------------------------------------------------------------------------- */

static void on_job(struct rpc__job *job) {
    struct rpc__stream *stream = CONTAINER_OF(job, struct rpc__stream, job);
    stream->queue->unsettled++; /* this may follow a pause, and the owner may make a request */
    stream->is_handled = true;
    pthread_mutex_lock(&stream->lock);
    stream->is_posted = false;
    pthread_mutex_unlock(&stream->lock);
    go_on(stream);
}

static void on_sent(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* when it failed, `closed` is on the way */
    struct rpc__stream *stream = CONTAINER_OF(event, struct rpc__stream, sent);
    stream->is_handled = true;
    rpc__stream_sent(stream);
    go_on(stream);
}

static void on_received(struct rpc__event *event, bool is_ok) {
    struct rpc__stream *stream = CONTAINER_OF(event, struct rpc__stream, received);
    stream->is_handled = true;
    rpc__stream_received(stream, is_ok);
    go_on(stream);
}

static void on_turn(struct rpc__receipt *receipt) {
    struct rpc__stream *stream = CONTAINER_OF(receipt, struct rpc__stream, receipt);
    if (stream->body == NULL) {
        grpc_op op = {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &stream->body};
        rpc__batch_start(stream->grpc, &op, 1, &stream->received);
    } else {
        on_received(&stream->received, true);
    }
}

/* This happens only before the first message, so nothing is lost, and clients open another. */
static void on_refused(struct rpc__receipt *receipt, const char *reason) {
    struct rpc__stream *stream = CONTAINER_OF(receipt, struct rpc__stream, receipt);
    rpc__stream_stop_receiving(stream);
    rpc__stream_cancel(stream, GRPC_STATUS_UNAVAILABLE, reason);
}

static void on_closed(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* always true */
    struct rpc__stream *stream = CONTAINER_OF(event, struct rpc__stream, closed);
    stream->is_handled = true;
    stream->is_closed = true;
    rpc__timer_clear(&stream->deadline);
    rpc__stream_stop_receiving(stream);
    go_on(stream);
}

/* ---- The beginning ------------------------------------------------------------------------- */

/* Clients may wait for the initial metadata before they say anything. */
static void start(struct rpc__stream *stream) {
    grpc_op end = {.op = GRPC_OP_RECV_CLOSE_ON_SERVER,
                   .data.recv_close_on_server.cancelled = &stream->cancelled};
    grpc_op begin = {.op = GRPC_OP_SEND_INITIAL_METADATA};
    stream->is_sending = true;
    rpc__batch_start(stream->grpc, &end, 1, &stream->closed);
    rpc__batch_start(stream->grpc, &begin, 1, &stream->sent);
}

void rpc__stream_drain(struct rpc__stream *stream) {
    if (stream->kind->on_drain != NULL)
        stream->kind->on_drain(stream);
    else
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, stream->route->service->api->stopping);
}

static void drain_late(struct rpc__timer *timer) {
    rpc__stream_drain(CONTAINER_OF(timer, struct rpc__stream, deadline));
}

static void cancel_late(struct rpc__timer *timer) {
    struct rpc__stream *stream = CONTAINER_OF(timer, struct rpc__stream, deadline);
    (void)grpc_call_cancel_with_status(stream->grpc, GRPC_STATUS_DEADLINE_EXCEEDED, LATE, NULL);
}

/* Cancelling would cut a message short, so it is left for a client that does not read. */
static void end_late(struct rpc__timer *timer) {
    struct rpc__stream *stream = CONTAINER_OF(timer, struct rpc__stream, deadline);
    rpc__stream_end(stream, GRPC_STATUS_DEADLINE_EXCEEDED, LATE);
    timer->run = cancel_late;
    rpc__timer_set(stream->queue, timer, ADMISSION_STALL_MS);
}

/* gRPC does not enforce deadlines here (endpoint.c). A unary call that waits, such as Lock, is
 * cancelled as if its client had left. A stream that opens during a stop gets the time for one
 * request. */
static void set_deadline(struct rpc__stream *stream, gpr_timespec deadline) {
    int32_t left_ms = rpc__ms_until(deadline);
    stream->deadline.run = stream->route->method->shape == RPC__UNARY ? cancel_late : end_late;
    if (atomic_load(&stream->server->is_dismissed)) {
        stream->deadline.run = drain_late;
        left_ms = RPC__QUIET_MS;
    }
    if (left_ms < INT32_MAX)
        rpc__timer_set(stream->queue, &stream->deadline, left_ms > 0 ? (uint64_t)left_ms + 1 : 0);
}

/* False: the call was refused. */
static bool admit(struct rpc__stream *stream, struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    struct admission *admission = server->admission;
    if (!stream->kind->is_admitted && rpc__refuse_if_draining(call))
        return false;
    if (stream->needs_leader && rpc__is_leaderless(server)) {
        rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE, RPC__NO_LEADER);
        return false;
    }
    admission_reservation_init(&stream->own_memory, admission, ADMISSION_STREAMS, call->client);
    admission_reservation_init(&stream->out_memory, admission, ADMISSION_RESPONSES, call->client);
    admission_reservation_init(&stream->events_memory, admission, ADMISSION_EVENTS, call->client);
    /* The fixed cost includes the usual metadata. */
    size_t metadata_bytes = rpc__call_metadata_bytes(call);
    size_t bytes = ADMISSION_STREAM_BYTES + (metadata_bytes > KIB ? metadata_bytes : 0) +
                   stream->kind->request_copies * call->message_bytes;
    if (stream->kind->is_admitted)
        admission_resize(&stream->own_memory, bytes);
    if (admission_reserve(&stream->own_memory, bytes, clock_ms()))
        return true;
    admission_count_refusal(admission, ADMISSION_STREAMS);
    rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, "too many streams are open");
    return false;
}

struct rpc__stream *rpc__stream_open(struct rpc_call *call, const struct rpc__stream_kind *kind) {
    struct rpc__queue *queue = call->queue;
    struct rpc__stream *stream = calloc(1, sizeof *stream + kind->user_bytes);
    CHECK(stream != NULL); /* gRPC itself ends the process when memory is gone */
    stream->kind = kind;
    stream->needs_leader = kind->may_need_leader && rpc__call_needs_leader(call);
    if (!admit(stream, call)) {
        free(stream);
        return NULL;
    }
    identify(stream, call);
    stream->server = queue->server;
    stream->queue = queue;
    stream->route = call->route;
    stream->told_version = stream->permitted_version = call->users_version;
    stream->admission = queue->server->admission;
    stream->client = call->client;
    admission_ref(stream->admission);
    stream->refs = 2;
    stream->sent.run = on_sent;
    stream->received.run = on_received;
    stream->closed.run = on_closed;
    stream->receipt = (struct rpc__receipt){.ticket.is_refusable = true,
                                            .is_of_stream = true,
                                            .on_admitted = on_turn,
                                            .on_refused = on_refused};
    stream->job.run = on_job;
    STAILQ_INIT(&stream->out);
    CHECK(pthread_mutex_init(&stream->lock, NULL) == 0);
    LIST_INSERT_HEAD(&queue->streams, stream, place);
    atomic_fetch_add(&queue->server->streams, 1);
    rpc__server_hold(queue->server);
    set_deadline(stream, call->deadline);
    if (stream->needs_leader && queue->server->election_ms > 0 && !queue->leaderless.is_set)
        rpc__timer_set(queue, &queue->leaderless, queue->server->election_ms);
    stream->grpc = rpc__call_detach(call);
    start(stream);
    return stream;
}

/* ---- The owner's --------------------------------------------------------------------------- */

struct rpc_server *rpc__stream_server(const struct rpc__stream *stream) {
    return stream->server;
}

struct rpc__queue *rpc__stream_queue(const struct rpc__stream *stream) {
    return stream->queue;
}

struct rpc__route *rpc__stream_route(const struct rpc__stream *stream) {
    return stream->route;
}

struct admission *rpc__stream_admission(const struct rpc__stream *stream) {
    return stream->admission;
}

admission_client rpc__stream_client(const struct rpc__stream *stream) {
    return stream->client;
}

void *rpc__stream_user(struct rpc__stream *stream) {
    return stream->user;
}

void rpc__stream_permit(struct rpc__stream *stream, uint64_t users_version) {
    pthread_mutex_lock(&stream->lock);
    if (users_version > stream->permitted_version)
        stream->permitted_version = users_version;
    rpc__stream_unlock_and_post(stream);
}

bool rpc__stream_permit_if_open(struct rpc__stream *stream) {
    bool is_open = !rpc__has_auth(stream->server);
    if (is_open)
        rpc__stream_permit(stream, stream->told_version);
    return is_open;
}

void rpc__stream_wake(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    stream->is_woken = true;
    rpc__stream_unlock_and_post(stream);
}

bool rpc__stream_is_ending(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_ending = stream->is_ending;
    pthread_mutex_unlock(&stream->lock);
    return is_ending;
}

bool rpc__stream_was_left(struct rpc__stream *stream) {
    return !rpc__stream_is_ending(stream);
}

/* With the lock. The first reason stays. */
static void set_end(struct rpc__stream *stream, grpc_status_code code, const char *detail) {
    if (stream->is_ending)
        return;
    stream->is_ending = true;
    stream->end_code = code;
    stream->end_detail = detail != NULL ? strdup(detail) : NULL;
    CHECK(detail == NULL || stream->end_detail != NULL);
}

void rpc__stream_end(struct rpc__stream *stream, grpc_status_code code, const char *detail) {
    pthread_mutex_lock(&stream->lock);
    set_end(stream, code, detail);
    rpc__stream_unlock_and_post(stream);
}

void rpc__stream_cancel(struct rpc__stream *stream, grpc_status_code code, const char *detail) {
    pthread_mutex_lock(&stream->lock);
    set_end(stream, code, detail);
    stream->is_cancelling = true;
    rpc__stream_unlock_and_post(stream);
}
