/* What a stream sends: its queue of messages, and their memory in the ledger. */
#include "rpc/server/stream_state.h"

#include "os/clock.h"
#include "os/logger.h"
#include "rpc/server/denial.h"
#include "rpc/server/send.h"

#include <grpc/byte_buffer.h>
#include <stdlib.h>

/* The client works on the first messages of a backlog while the others are being sent. */
#define HELD_COUNT_MAX 24

/* One message that waits to be sent. */
struct out_message {
    STAILQ_ENTRY(out_message) next;
    size_t bytes;        /* with this struct */
    size_t shared_bytes; /* of those, counted as watch events */
    size_t count;
    bool is_packed; /* its only piece holds this struct's memory */
    grpc_slice pieces[];
};

/* ---- Messages -------------------------------------------------------------------------------- */

/* Requires the lock. NULL: the message is too large, or the backlog too short, to pack. */
static struct out_message *message_pack(struct rpc__stream *stream, const grpc_slice *pieces,
                                        size_t count) {
    size_t size = sizeof(struct out_message) + sizeof *pieces;
    size_t backlog_bytes = stream->out_bytes - stream->out_shared_bytes;
    struct rpc__packed packed =
        rpc__packer_add(&stream->packer, backlog_bytes, size, pieces, count);
    struct out_message *message = packed.head;
    if (message == NULL)
        return NULL;
    *message = (struct out_message){.bytes = size + GRPC_SLICE_LENGTH(packed.piece),
                                    .count = 1,
                                    .is_packed = true};
    message->pieces[0] = packed.piece;
    return message;
}

/* With the lock. */
static struct out_message *message_new(struct rpc__stream *stream, const grpc_slice *pieces,
                                       size_t count) {
    struct out_message *packed =
        STAILQ_EMPTY(&stream->out) ? NULL : message_pack(stream, pieces, count);
    if (packed != NULL)
        return packed;
    size_t size = sizeof(struct out_message) + count * sizeof *pieces;
    struct out_message *message = malloc(size);
    CHECK(message != NULL);
    message->bytes = size;
    message->shared_bytes = 0;
    message->count = count;
    message->is_packed = false;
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
    if (message->is_packed) {
        grpc_slice_unref(message->pieces[0]);
        return;
    }
    for (size_t i = 0; i < message->count; i++)
        grpc_slice_unref(message->pieces[i]);
    free(message);
}

/* With the lock. */
static void give_back(struct rpc__stream *stream, size_t bytes, size_t shared_bytes) {
    stream->out_bytes -= bytes;
    stream->out_shared_bytes -= shared_bytes;
    admission_resize(&stream->out_memory, stream->out_bytes - stream->out_shared_bytes);
}

/* With the lock. */
void rpc__stream_drop_messages(struct rpc__stream *stream) {
    struct out_message *message;
    while ((message = STAILQ_FIRST(&stream->out)) != NULL) {
        STAILQ_REMOVE_HEAD(&stream->out, next);
        give_back(stream, message->bytes, message->shared_bytes);
        message_free(message);
    }
    rpc__packer_clear(&stream->packer);
}

/* ---- Room ------------------------------------------------------------------------------------ */

/* With the lock. */
bool rpc__stream_has_room(const struct rpc__stream *stream) {
    return stream->out_bytes <= stream->kind->queue_bytes_max / 2;
}

/* With the lock. Streams with a backlog leave most of their class to calls. */
static bool is_full(struct rpc__stream *stream) {
    if (stream->out_bytes > 0 && stream->out_bytes >= stream->kind->queue_bytes_max)
        return true;
    return stream->out_bytes > ADMISSION_STREAM_BYTES &&
           admission_level(stream->admission, ADMISSION_RESPONSES) >= ADMISSION_A_THIRD_USED;
}

/* With the lock. */
static bool is_permitted(const struct rpc__stream *stream) {
    return stream->kind->on_users_changed == NULL ||
           stream->permitted_version == atomic_load(&stream->server->users_version);
}

/* With the lock. */
static bool has_wanted_memory(struct rpc__stream *stream) {
    size_t bytes = stream->wanted_bytes;
    if (bytes == 0)
        return true;
    if (!admission_reserve(&stream->events_memory, bytes, clock_ms()))
        return false;
    admission_resize(&stream->events_memory, 0); /* each piece is charged once it is encoded */
    if (stream->waits_since_ms != 0)
        admission_count_wait(stream->admission, ADMISSION_EVENTS,
                             clock_ms() - stream->waits_since_ms);
    stream->wanted_bytes = 0;
    stream->waits_since_ms = 0;
    return true;
}

/* A writer that was refused may go on once half of the queue is free. */
void rpc__stream_tell_room(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    bool is_due = stream->is_refused && !stream->is_ending && rpc__stream_has_room(stream) &&
                  !is_full(stream) && is_permitted(stream) && has_wanted_memory(stream);
    if (is_due)
        stream->is_refused = false;
    pthread_mutex_unlock(&stream->lock);
    if (is_due && stream->kind->on_room != NULL)
        stream->kind->on_room(stream);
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

size_t rpc__stream_backlog(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    size_t bytes = stream->out_bytes;
    stream->is_refused |= bytes >= stream->kind->queue_bytes_max;
    pthread_mutex_unlock(&stream->lock);
    return bytes;
}

/* ---- Queueing -------------------------------------------------------------------------------- */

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
    admission_resize(&stream->out_memory, stream->out_bytes - stream->out_shared_bytes);
    return STATUS_OK;
}

static enum status send_pieces(struct rpc__stream *stream, const grpc_slice *pieces, size_t count,
                               bool is_rest) {
    pthread_mutex_lock(&stream->lock);
    struct out_message *message = message_new(stream, pieces, count);
    enum status status = queue_message(stream, message, is_rest);
    rpc__stream_unlock_and_post(
        stream); /* also if it awaits permission, which is then checked at once */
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

void rpc__stream_respond(struct rpc__stream *stream, grpc_slice message) {
    (void)send_pieces(stream, &message, 1, true); /* fails only if the stream is ending or down */
    grpc_slice_unref(message);
}

/* ---- Sending --------------------------------------------------------------------------------- */

/* While another message follows, gRPC may keep this one back, to write both at once. */
static void send_message(struct rpc__stream *stream, struct out_message *message,
                         bool is_followed) {
    grpc_byte_buffer *body = grpc_raw_byte_buffer_create(message->pieces, message->count);
    bool may_hold = is_followed && stream->held_count < HELD_COUNT_MAX;
    stream->held_count = may_hold ? stream->held_count + 1 : 0;
    grpc_op op = {
        .op = GRPC_OP_SEND_MESSAGE,
        .flags = may_hold ? GRPC_WRITE_BUFFER_HINT : 0,
        .data.send_message.send_message = body,
    };
    stream->sending_bytes = message->bytes;
    stream->sending_shared_bytes = message->shared_bytes;
    rpc__stream_count_message(stream, &stream->route->use.sent_bytes, body);
    rpc__batch_start(stream->grpc, &op, 1, &stream->sent);
    grpc_byte_buffer_destroy(body); /* its slices have gone into the call */
    message_free(message);
}

static void send_end(struct rpc__stream *stream) {
    struct rpc__ending ending;
    struct rpc__answer answer = {.code = stream->end_code, .detail = stream->end_detail};
    grpc_op op = rpc__ending_init(&ending, stream->server, &answer, true);
    if (answer.code == GRPC_STATUS_PERMISSION_DENIED && stream->row != NULL)
        rpc__denial_add_trailer(&op, stream->caller);
    stream->has_sent_end = true;
    rpc__batch_start(stream->grpc, &op, 1, &stream->sent);
    rpc__ending_close(&ending);
}

void rpc__stream_send_next(struct rpc__stream *stream) {
    if (stream->is_sending || stream->has_sent_end || stream->was_cancelled)
        return;
    pthread_mutex_lock(&stream->lock);
    struct out_message *message = STAILQ_FIRST(&stream->out);
    if (message != NULL)
        STAILQ_REMOVE_HEAD(&stream->out, next);
    stream->is_sending = message != NULL || stream->is_ending;
    bool is_followed = !STAILQ_EMPTY(&stream->out);
    if (is_followed)
        __builtin_prefetch(STAILQ_FIRST(&stream->out)); /* another thread has written it */
    else
        rpc__packer_clear(&stream->packer);
    pthread_mutex_unlock(&stream->lock);
    if (message != NULL)
        send_message(stream, message, is_followed);
    else if (stream->is_sending)
        send_end(stream);
}

void rpc__stream_sent(struct rpc__stream *stream) {
    stream->is_sending = false;
    pthread_mutex_lock(&stream->lock);
    give_back(stream, stream->sending_bytes, stream->sending_shared_bytes);
    admission_stop_awaiting(&stream->out_memory);
    admission_stop_awaiting(&stream->events_memory);
    pthread_mutex_unlock(&stream->lock);
    stream->sending_bytes = stream->sending_shared_bytes = 0;
}

/* ---- Shortages ------------------------------------------------------------------------------- */

/* Timing each message would slow down every stream, so the wait for the client begins with the
 * first shortage that finds it sending. Clients open another stream, and a watch resumes. */
void rpc__stream_cancel_if_evicted(struct rpc__stream *stream, uint64_t now_ms) {
    pthread_mutex_lock(&stream->lock);
    size_t held_bytes = stream->out_bytes + stream->receipt.ticket.memory.bytes;
    struct admission_reservation *memory =
        stream->out_shared_bytes > 0 ? &stream->events_memory : &stream->out_memory;
    if (held_bytes > ADMISSION_STREAM_BYTES && stream->is_sending && !stream->is_cancelling)
        admission_await_client(memory, now_ms);
    bool is_to_end = admission_take_eviction(memory, now_ms);
    pthread_mutex_unlock(&stream->lock);
    if (!is_to_end)
        return;
    log_every(10000, LOG_LEVEL_WARN,
              "ended a stream whose client does not read, because others need its memory",
              log_text("client", stream->origin.identity.address),
              log_u64("held_bytes", held_bytes));
    rpc__stream_cancel(stream, GRPC_STATUS_UNAVAILABLE,
                       "the client does not read this stream, and others need its memory");
}
