#include "rpc/server/stream.h"

#include "os/clock.h"
#include "os/logger.h"
#include "rpc/server/caller.h"

#include <grpc/byte_buffer.h>
#include <stdlib.h>
#include <string.h>

/* Streams with a backlog leave the rest of their class to calls. */
#define BACKLOG_PART 3

/* Progress within a message is not visible, so a client gets a millisecond for so many bytes. */
#define SLOWEST_BYTES_PER_MS KIB

/* One message that waits to be sent. */
struct out_message {
    STAILQ_ENTRY(out_message) next;
    size_t bytes;        /* with this struct */
    size_t shared_bytes; /* of those, counted as watch events */
    size_t count;
    grpc_slice pieces[];
};

struct rpc__stream {
    const struct rpc__stream_kind *kind;
    struct rpc_server *server; /* until it is down */
    struct rpc__queue *queue;  /* likewise */
    struct rpc__route *route;  /* likewise */
    unsigned load_place;
    struct admission *admission;
    admission_client client;
    grpc_call *grpc;
    atomic_uint refs; /* the room's, and the owner's */

    /* The thread's own. */
    LIST_ENTRY(rpc__stream) place; /* in its queue's */
    struct rpc__event sent;
    struct rpc__event received;
    struct rpc__event closed;
    struct rpc__turn turn;  /* to receive */
    grpc_byte_buffer *body; /* what is being received */
    int cancelled;          /* written by gRPC */
    size_t sending_bytes;
    size_t sending_shared_bytes;
    uint64_t stalled_since_ms; /* when a shortage first found it sending; 0: none has */
    bool is_sending;
    bool is_receiving; /* or waits for its turn */
    bool has_heard_all;
    bool has_sent_end;
    bool was_cancelled;
    bool is_closed;
    bool is_handled; /* one of its events is: afterwards the thread looks for what is due */
    bool needs_leader;
    uint64_t told_version; /* of the users, at the last on_users_changed() */

    pthread_mutex_t lock;
    struct rpc__job job;
    uint64_t permitted_version; /* rpc__stream_permit() */
    bool is_posted;
    bool is_down; /* nothing may be started on the call any more */
    bool wants_message;
    bool is_refused; /* somebody waits for on_room() */
    bool is_woken;   /* and on_wake() was not called yet */
    bool is_ending;
    bool is_cancelling;
    grpc_status_code end_code;
    char *end_detail;
    STAILQ_HEAD(, out_message) out;
    size_t out_bytes; /* with what is being sent */
    size_t out_shared_bytes;
    size_t wanted_bytes; /* of watch events; 0: it waits for none */
    uint64_t waits_since_ms;

    max_align_t user[]; /* kind->user_bytes */
};

/* ---- Messages ------------------------------------------------------------------------------ */

static struct out_message *message_new(const struct rpc__stream *stream, const grpc_slice *pieces,
                                       size_t count) {
    size_t size = sizeof(struct out_message) + count * sizeof *pieces;
    struct out_message *message = malloc(size);
    CHECK(message != NULL);
    message->bytes = size;
    message->shared_bytes = 0;
    message->count = count;
    for (size_t i = 0; i < count; i++) {
        message->pieces[i] = grpc_slice_ref(pieces[i]);
        size_t len = GRPC_SLICE_LENGTH(pieces[i]);
        message->bytes += len;
        if (stream->kind->has_shared_pieces && len > RPC__SHARED_BYTES_MIN)
            message->shared_bytes += len;
    }
    return message;
}

static void message_free(struct out_message *message) {
    for (size_t i = 0; i < message->count; i++)
        grpc_slice_unref(message->pieces[i]);
    free(message);
}

/* With the lock. */
static void give_back(struct rpc__stream *stream, size_t bytes, size_t shared_bytes) {
    stream->out_bytes -= bytes;
    stream->out_shared_bytes -= shared_bytes;
    admission_give_back(stream->admission, ADMISSION_RESPONSES, stream->client,
                        bytes - shared_bytes);
}

static struct rpc__use *use_of(const struct rpc__stream *stream) {
    return &stream->route->use;
}

static void count_message(struct rpc__stream *stream, _Atomic uint64_t *count,
                          grpc_byte_buffer *body) {
    size_t bytes = grpc_byte_buffer_length(body);
    atomic_fetch_add_explicit(count, bytes, memory_order_relaxed);
    rpc__load_message(stream->queue, stream->grpc, bytes);
}

void rpc__stream_count_request(struct rpc__stream *stream) {
    rpc__load_message(stream->queue, stream->grpc, 0);
}

/* ---- Waking the thread --------------------------------------------------------------------- */

/* With the lock: whether the caller has to post the job once it has let go of it. */
static bool is_to_post(struct rpc__stream *stream) {
    if (stream->is_down || stream->is_posted)
        return false;
    if (rpc__queue_is_own(stream->queue) && stream->is_handled)
        return false;
    stream->is_posted = true;
    return true;
}

/* The stream stays until its job has run. */
static void unlock_and_post(struct rpc__stream *stream) {
    bool is_due = is_to_post(stream);
    pthread_mutex_unlock(&stream->lock);
    if (is_due)
        rpc__queue_post(stream->queue, &stream->job);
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
    free(stream->end_detail);
    free(stream);
}

/* With the lock. */
static void drop_messages(struct rpc__stream *stream) {
    struct out_message *message;
    while ((message = STAILQ_FIRST(&stream->out)) != NULL) {
        STAILQ_REMOVE_HEAD(&stream->out, next);
        give_back(stream, message->bytes, message->shared_bytes);
        message_free(message);
    }
}

/* No batch is under way, and from now on none will be. */
static bool try_to_come_down(struct rpc__stream *stream) {
    if (!stream->is_closed || stream->is_receiving || stream->is_sending)
        return false;
    pthread_mutex_lock(&stream->lock);
    bool is_quiet = !stream->is_posted;
    if (is_quiet) {
        stream->is_down = true;
        drop_messages(stream);
    }
    pthread_mutex_unlock(&stream->lock);
    return is_quiet;
}

static void come_down(struct rpc__stream *stream) {
    struct rpc_server *server = stream->server;
    bool is_ended = stream->has_sent_end || stream->was_cancelled; /* by this server */
    /* Otherwise its owner may still be about to end it. */
    rpc__use_ended(server, stream->route, is_ended ? stream->end_code : GRPC_STATUS_CANCELLED,
                   is_ended ? stream->end_detail : NULL);
    rpc__load_stream_ends(&server->load, stream->load_place);
    admission_give_back(stream->admission, ADMISSION_STREAMS, stream->client,
                        ADMISSION_STREAM_BYTES);
    LIST_REMOVE(stream, place);
    stream->kind->on_over(stream);
    grpc_call_unref(stream->grpc);
    rpc__stream_unref(stream);
    atomic_fetch_sub(&server->streams, 1);
    rpc__server_release(server);
}

/* ---- What is due --------------------------------------------------------------------------- */

/* With the lock. */
static bool has_room(const struct rpc__stream *stream) {
    return stream->out_bytes <= stream->kind->queue_bytes_max / 2;
}

/* With the lock. What nobody takes is bounded for all streams and answers together. */
static bool is_full(struct rpc__stream *stream) {
    if (stream->out_bytes > 0 && stream->out_bytes >= stream->kind->queue_bytes_max)
        return true;
    return stream->out_bytes > ADMISSION_STREAM_BYTES &&
           admission_used(stream->admission, ADMISSION_RESPONSES) >
               admission_maximum(stream->admission, ADMISSION_RESPONSES) / BACKLOG_PART;
}

/* With the lock. */
static bool is_permitted(const struct rpc__stream *stream) {
    return stream->kind->on_users_changed == NULL ||
           stream->permitted_version == atomic_load(&stream->server->users_version);
}

static void tell_users_changed(struct rpc__stream *stream) {
    uint64_t version = atomic_load(&stream->server->users_version);
    if (stream->kind->on_users_changed == NULL || stream->told_version == version)
        return;
    stream->told_version = version;
    stream->kind->on_users_changed(stream);
}

/* With the lock. */
static bool has_wanted_memory(struct rpc__stream *stream) {
    size_t bytes = stream->wanted_bytes;
    if (bytes == 0)
        return true;
    if (admission_check(stream->admission, ADMISSION_EVENTS, stream->client, bytes) != STATUS_OK) {
        admission_note_shortage(stream->admission, ADMISSION_EVENTS, bytes);
        return false;
    }
    if (stream->waits_since_ms != 0)
        admission_count_wait(stream->admission, ADMISSION_EVENTS,
                             clock_ms() - stream->waits_since_ms);
    stream->wanted_bytes = 0;
    stream->waits_since_ms = 0;
    return true;
}

/* A writer that was refused may go on once half of the queue is free. */
static void tell_room(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_due = stream->is_refused && !stream->is_ending && has_room(stream) &&
                  !is_full(stream) && is_permitted(stream) && has_wanted_memory(stream);
    if (is_due)
        stream->is_refused = false;
    pthread_mutex_unlock(&stream->lock);
    if (is_due && stream->kind->on_room != NULL)
        stream->kind->on_room(stream);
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
        drop_messages(stream);
    pthread_mutex_unlock(&stream->lock);
    if (!is_due)
        return;
    stream->was_cancelled = true; /* the end's code and text stay as they are from now on */
    (void)grpc_call_cancel_with_status(stream->grpc, stream->end_code,
                                       stream->end_detail != NULL ? stream->end_detail : "", NULL);
}

/* While another message follows, gRPC may keep this one back, to write both at once. */
static void send_message(struct rpc__stream *stream, struct out_message *message,
                         bool is_followed) {
    grpc_byte_buffer *body = grpc_raw_byte_buffer_create(message->pieces, message->count);
    grpc_op op = {
        .op = GRPC_OP_SEND_MESSAGE,
        .flags = is_followed ? GRPC_WRITE_BUFFER_HINT : 0,
        .data.send_message.send_message = body,
    };
    stream->sending_bytes = message->bytes;
    stream->sending_shared_bytes = message->shared_bytes;
    count_message(stream, &use_of(stream)->sent_bytes, body);
    rpc__batch_start(stream->grpc, &op, 1, &stream->sent);
    grpc_byte_buffer_destroy(body); /* its slices have gone into the call */
    message_free(message);
}

static void send_end(struct rpc__stream *stream) {
    struct rpc__ending ending;
    struct rpc__answer answer = {.code = stream->end_code, .detail = stream->end_detail};
    grpc_op op = rpc__ending_init(&ending, stream->server, &answer, true);
    stream->has_sent_end = true;
    rpc__batch_start(stream->grpc, &op, 1, &stream->sent);
    rpc__ending_close(&ending);
}

static void send_next(struct rpc__stream *stream) {
    if (stream->is_sending || stream->has_sent_end || stream->was_cancelled)
        return;
    pthread_mutex_lock(&stream->lock);
    struct out_message *message = STAILQ_FIRST(&stream->out);
    if (message != NULL)
        STAILQ_REMOVE_HEAD(&stream->out, next);
    stream->is_sending = message != NULL || stream->is_ending;
    bool is_followed = !STAILQ_EMPTY(&stream->out);
    pthread_mutex_unlock(&stream->lock);
    if (message != NULL)
        send_message(stream, message, is_followed);
    else if (stream->is_sending)
        send_end(stream);
}

static void receive_if_wanted(struct rpc__stream *stream) {
    if (stream->is_receiving || stream->has_heard_all)
        return;
    pthread_mutex_lock(&stream->lock);
    bool is_due = stream->wants_message && !stream->is_ending && has_room(stream);
    stream->wants_message = stream->wants_message && !is_due;
    pthread_mutex_unlock(&stream->lock);
    if (!is_due)
        return;
    stream->is_receiving = true;
    rpc__turn_take(&stream->turn, stream->route, stream->client);
}

/* After each event. The stream may be gone afterwards. */
static void go_on(struct rpc__stream *stream) {
    if (try_to_come_down(stream)) {
        come_down(stream);
        return;
    }
    if (!stream->is_closed) {
        tell_users_changed(stream);
        tell_room(stream);
        wake_if_due(stream);
        cancel_if_due(stream);
        send_next(stream);
        receive_if_wanted(stream);
    }
    stream->is_handled = false;
}

/* ---- Events -------------------------------------------------------------------------------- */

static void on_job(struct rpc__job *job) {
    struct rpc__stream *stream = CONTAINER_OF(job, struct rpc__stream, job);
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
    stream->is_sending = false;
    pthread_mutex_lock(&stream->lock);
    give_back(stream, stream->sending_bytes, stream->sending_shared_bytes);
    pthread_mutex_unlock(&stream->lock);
    stream->sending_bytes = stream->sending_shared_bytes = 0;
    stream->stalled_since_ms = 0;
    go_on(stream);
}

static void on_turn(struct rpc__turn *turn) {
    struct rpc__stream *stream = CONTAINER_OF(turn, struct rpc__stream, turn);
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &stream->body};
    rpc__batch_start(stream->grpc, &op, 1, &stream->received);
}

static bool is_ending(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_ending = stream->is_ending;
    pthread_mutex_unlock(&stream->lock);
    return is_ending;
}

/* Takes `body`. */
static void handle_message(struct rpc__stream *stream, grpc_byte_buffer *body) {
    if (grpc_byte_buffer_length(body) > stream->route->bytes_max) {
        grpc_byte_buffer_destroy(body);
        rpc__stream_cancel(stream, GRPC_STATUS_RESOURCE_EXHAUSTED, "the message is too large");
        return;
    }
    rpc__receipt_arrive(stream->queue, &stream->turn.receipt, grpc_byte_buffer_length(body));
    count_message(stream, &use_of(stream)->received_bytes, body);
    grpc_slice message = rpc__message_take(body);
    stream->kind->on_message(stream, message);
    grpc_slice_unref(message);
}

static void handle_half_close(struct rpc__stream *stream) {
    stream->has_heard_all = true;
    if (stream->kind->on_half_close != NULL)
        stream->kind->on_half_close(stream);
    else
        rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
}

static void on_received(struct rpc__event *event, bool is_ok) {
    struct rpc__stream *stream = CONTAINER_OF(event, struct rpc__stream, received);
    grpc_byte_buffer *body = stream->body;
    stream->body = NULL;
    stream->is_handled = true;
    stream->is_receiving = false;
    if (stream->is_closed || !is_ok || is_ending(stream))
        grpc_byte_buffer_destroy(body);
    else if (body != NULL)
        handle_message(stream, body);
    else
        handle_half_close(stream);
    go_on(stream);
}

static void on_closed(struct rpc__event *event, bool is_ok) {
    (void)is_ok; /* always */
    struct rpc__stream *stream = CONTAINER_OF(event, struct rpc__stream, closed);
    stream->is_handled = true;
    stream->is_closed = true;
    if (stream->turn.receipt.ticket.place == ADMISSION_WAITING)
        stream->is_receiving = false;
    rpc__receipt_leave(stream->queue, &stream->turn.receipt);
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

static void drain(struct rpc__stream *stream) {
    if (stream->kind->on_drain != NULL)
        stream->kind->on_drain(stream);
    else
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, stream->route->service->api->stopping);
}

struct rpc__stream *rpc__stream_open(struct rpc_call *call, const struct rpc__stream_kind *kind) {
    struct rpc__queue *queue = call->queue;
    struct rpc__route *route = call->route;
    uint64_t users_version = call->users_version;
    admission_client client = call->client;
    grpc_call *grpc = rpc__call_detach(call);
    struct rpc__stream *stream = calloc(1, sizeof *stream + kind->user_bytes);
    CHECK(stream != NULL); /* gRPC itself ends the process when memory is gone */
    stream->kind = kind;
    stream->server = queue->server;
    stream->queue = queue;
    stream->route = route;
    stream->told_version = stream->permitted_version = users_version;
    stream->admission = queue->server->admission;
    stream->client = client;
    admission_ref(stream->admission);
    admission_take(stream->admission, ADMISSION_STREAMS, client, ADMISSION_STREAM_BYTES);
    stream->load_place = rpc__load_stream_begins(&queue->server->load, grpc);
    stream->grpc = grpc;
    stream->refs = 2;
    stream->sent.run = on_sent;
    stream->received.run = on_received;
    stream->closed.run = on_closed;
    stream->turn.queue = queue;
    stream->turn.run = on_turn;
    stream->job.run = on_job;
    STAILQ_INIT(&stream->out);
    CHECK(pthread_mutex_init(&stream->lock, NULL) == 0);
    LIST_INSERT_HEAD(&queue->streams, stream, place);
    atomic_fetch_add(&queue->server->streams, 1);
    rpc__server_hold(queue->server);
    start(stream);
    return stream;
}

bool rpc__refuse_stream(struct rpc_call *call) {
    struct admission *admission = call->queue->server->admission;
    if (rpc__refuse_if_draining(call))
        return true;
    if (admission_check(admission, ADMISSION_STREAMS, call->client, ADMISSION_STREAM_BYTES) ==
        STATUS_OK)
        return false;
    admission_count_refusal(admission, ADMISSION_STREAMS);
    rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, "too many streams are open");
    return true;
}

void rpc__streams_drain(struct rpc__queue *queue) {
    struct rpc__stream *stream;
    LIST_FOREACH (stream, &queue->streams, place)
        drain(stream); /* it leaves the list with a later event */
}

void rpc__streams_tell_users_changed(struct rpc__queue *queue) {
    struct rpc__stream *stream;
    LIST_FOREACH (stream, &queue->streams, place)
        tell_users_changed(stream);
}

/* Clients open another stream, and a watch resumes after its last event. */
static void evict_if_stalled(struct rpc__stream *stream, enum admission_class class) {
    uint64_t now_ms = clock_ms();
    pthread_mutex_lock(&stream->lock);
    size_t held_bytes = class == ADMISSION_EVENTS ? stream->out_shared_bytes
                                                  : stream->out_bytes - stream->out_shared_bytes;
    bool is_holder = held_bytes > ADMISSION_STREAM_BYTES && !stream->is_cancelling;
    pthread_mutex_unlock(&stream->lock);
    if (!is_holder || !stream->is_sending)
        return;
    if (stream->stalled_since_ms == 0)
        stream->stalled_since_ms = now_ms;
    if (now_ms - stream->stalled_since_ms <
        RPC__STALL_MS + stream->sending_bytes / SLOWEST_BYTES_PER_MS)
        return;
    char peer[RPC__PEER_BYTES_MAX];
    rpc__peer_of(stream->grpc, peer);
    log_every(10000, LOG_LEVEL_WARN,
              "ended a stream whose client does not read, because others need its memory",
              log_text("client", peer), log_u64("held_bytes", held_bytes));
    admission_count_refusal(stream->admission, class);
    rpc__stream_cancel(stream, GRPC_STATUS_UNAVAILABLE,
                       "the client does not read this stream, and others need its memory");
}

void rpc__streams_relieve(struct rpc__queue *queue) {
    static const enum admission_class classes[] = {ADMISSION_RESPONSES, ADMISSION_EVENTS};
    struct rpc__stream *stream;
    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
        uint64_t shortages = admission_shortages(queue->server->admission, classes[i]);
        if (shortages == queue->seen_shortages[i])
            continue;
        queue->seen_shortages[i] = shortages;
        LIST_FOREACH (stream, &queue->streams, place)
            evict_if_stalled(stream, classes[i]);
    }
    LIST_FOREACH (stream, &queue->streams, place)
        if (!stream->is_closed)
            tell_room(stream);
}

void rpc__stream_need_leader(struct rpc__stream *stream) {
    stream->needs_leader = true;
    rpc__leader_watch(stream->queue);
}

bool rpc__streams_end_leaderless(struct rpc__queue *queue, bool is_to_end, const char *detail) {
    struct rpc__stream *stream;
    bool has_any = false;
    LIST_FOREACH (stream, &queue->streams, place) {
        has_any = has_any || stream->needs_leader;
        if (is_to_end && stream->needs_leader)
            rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, detail);
    }
    return has_any;
}

/* ---- The owner's --------------------------------------------------------------------------- */

struct rpc_server *rpc__stream_server(const struct rpc__stream *stream) {
    return stream->server;
}

grpc_call *rpc__stream_call(const struct rpc__stream *stream) {
    return stream->grpc;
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

void rpc__stream_receive(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    stream->wants_message = true;
    unlock_and_post(stream);
}

/* With the lock. */
static enum status queue_message(struct rpc__stream *stream, struct out_message *message,
                                 bool is_rest) {
    if (stream->is_down || stream->is_ending)
        return STATUS_UNAVAILABLE;
    if (!is_rest && (is_full(stream) || !is_permitted(stream))) {
        stream->is_refused = true;
        return STATUS_OVERLOAD;
    }
    STAILQ_INSERT_TAIL(&stream->out, message, next);
    stream->out_bytes += message->bytes;
    stream->out_shared_bytes += message->shared_bytes;
    admission_take(stream->admission, ADMISSION_RESPONSES, stream->client,
                   message->bytes - message->shared_bytes);
    return STATUS_OK;
}

static enum status send_pieces(struct rpc__stream *stream, const grpc_slice *pieces, size_t count,
                               bool is_rest) {
    struct out_message *message = message_new(stream, pieces, count);
    pthread_mutex_lock(&stream->lock);
    enum status status = queue_message(stream, message, is_rest);
    unlock_and_post(stream); /* also if it awaits permission, which is then checked at once */
    if (status != STATUS_OK)
        message_free(message);
    return status;
}

enum status rpc__stream_send(struct rpc__stream *stream, const grpc_slice *pieces, size_t count) {
    return send_pieces(stream, pieces, count, false);
}

enum status rpc__stream_send_rest(struct rpc__stream *stream, const grpc_slice *pieces,
                                  size_t count) {
    return send_pieces(stream, pieces, count, true);
}

bool rpc__stream_may_encode(struct rpc__stream *stream, size_t bytes) {
    if (bytes <= RPC__SHARED_BYTES_MIN)
        return true;
    pthread_mutex_lock(&stream->lock);
    stream->wanted_bytes = bytes;
    bool may_encode = has_wanted_memory(stream);
    if (!may_encode) {
        stream->is_refused = true;
        stream->waits_since_ms = clock_ms();
    }
    pthread_mutex_unlock(&stream->lock);
    return may_encode;
}

void rpc__stream_respond(struct rpc__stream *stream, grpc_slice message) {
    (void)send_pieces(stream, &message, 1, true); /* or nobody waits for it */
    grpc_slice_unref(message);
}

void rpc__stream_permit(struct rpc__stream *stream, uint64_t users_version) {
    pthread_mutex_lock(&stream->lock);
    if (users_version > stream->permitted_version)
        stream->permitted_version = users_version;
    unlock_and_post(stream);
}

bool rpc__stream_permit_if_open(struct rpc__stream *stream) {
    bool is_open = !rpc__has_auth(stream->server);
    if (is_open)
        rpc__stream_permit(stream, stream->told_version);
    return is_open;
}

size_t rpc__stream_backlog(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    size_t bytes = stream->out_bytes;
    stream->is_refused |= bytes >= stream->kind->queue_bytes_max;
    pthread_mutex_unlock(&stream->lock);
    return bytes;
}

void rpc__stream_wake(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    stream->is_woken = true;
    unlock_and_post(stream);
}

bool rpc__stream_was_left(struct rpc__stream *stream) {
    return !is_ending(stream);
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
    unlock_and_post(stream);
}

void rpc__stream_cancel(struct rpc__stream *stream, grpc_status_code code, const char *detail) {
    pthread_mutex_lock(&stream->lock);
    set_end(stream, code, detail);
    stream->is_cancelling = true;
    unlock_and_post(stream);
}
