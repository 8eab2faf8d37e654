/* A stream's incoming messages: one at a time, each admitted before its owner gets it. */
#include "rpc/server/stream_state.h"

#include "os/clock.h"
#include "rpc/transport/connections.h"

#include <grpc/byte_buffer.h>

void rpc__stream_receive(struct rpc__stream *stream) {
    pthread_mutex_lock(&stream->lock);
    stream->wants_message = true;
    rpc__stream_unlock_and_post(stream);
}

bool rpc__stream_is_over_limit(const struct rpc__stream *stream) {
    return stream->is_over_limit;
}

/* The eighth beyond REQUESTS_MAX keeps busy streams from starving the others. */
bool rpc__stream_may_call(const struct rpc__stream *stream, size_t unanswered) {
    return stream->server->in_flight < REQUESTS_MAX ||
           unanswered * stream->server->streams <= REQUESTS_MAX / 8;
}

void rpc__stream_receive_next(struct rpc__stream *stream) {
    if (stream->is_receiving || stream->has_heard_all)
        return;
    pthread_mutex_lock(&stream->lock);
    bool is_wanted = stream->wants_message;
    stream->is_receiving = is_wanted && !stream->is_ending && rpc__stream_has_room(stream);
    stream->wants_message = is_wanted && !stream->is_receiving;
    pthread_mutex_unlock(&stream->lock);
    if (is_wanted) /* the owner is done with the last message */
        rpc__receipt_leave(stream->queue, &stream->receipt);
    if (stream->is_receiving)
        rpc__receipt_enter_stream(stream->queue, &stream->receipt, stream->route, stream->client,
                                  ADMISSION_SIZE_UNKNOWN);
}

static void deliver(struct rpc__stream *stream) {
    grpc_byte_buffer *body = stream->body;
    stream->body = NULL;
    pthread_mutex_lock(&stream->lock);
    stream->wants_message = false; /* this message also satisfies repeated receive requests */
    pthread_mutex_unlock(&stream->lock);
    rpc__stream_count_message(stream, &stream->route->use.received_bytes, body);
    grpc_slice message = rpc__message_take(body);
    stream->kind->on_message(stream, message);
    grpc_slice_unref(message);
}

static void drop_body(struct rpc__stream *stream) {
    grpc_byte_buffer_destroy(stream->body);
    stream->body = NULL;
}

/* A stream that was silent has lost its place at the gate, so a bulk message waits for another. */
static void handle_message(struct rpc__stream *stream) {
    struct rpc__receipt *receipt = &stream->receipt;
    struct admission_reservation *memory = &receipt->ticket.memory;
    size_t bytes = grpc_byte_buffer_length(stream->body);
    if (bytes > stream->route->bytes_max) {
        drop_body(stream);
        rpc__stream_cancel(stream, GRPC_STATUS_RESOURCE_EXHAUSTED, "the message is too large");
        return;
    }
    rpc__receipt_arrive(stream->queue, receipt, bytes);
    rpc__connection_delivered(stream->client, bytes);
    bool has_place = bytes <= ADMISSION_SMALL_BYTES_MAX ||
                     receipt->ticket.place == ADMISSION_ADMITTED ||
                     stream->route->method->access == RPC__FOR_NODES;
    if (memory->bytes == 0)
        memory->class = ADMISSION_ARRIVED;
    stream->is_over_limit = !admission_reserve(memory, bytes, clock_ms()) && !has_place;
    if (stream->is_over_limit)
        admission_count_refusal(stream->admission, ADMISSION_ARRIVED);
    if (memory->bytes == 0) /* it takes its memory all the same */
        admission_resize(memory, bytes);
    stream->is_receiving = !has_place && !stream->is_over_limit;
    if (stream->is_receiving)
        rpc__receipt_enter_stream(stream->queue, receipt, stream->route, stream->client, bytes);
    else
        deliver(stream);
}

static void handle_half_close(struct rpc__stream *stream) {
    stream->has_heard_all = true;
    if (stream->kind->on_half_close != NULL)
        stream->kind->on_half_close(stream);
    else
        rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
}

void rpc__stream_received(struct rpc__stream *stream, bool is_ok) {
    stream->is_receiving = false;
    if (stream->is_closed || !is_ok || rpc__stream_is_ending(stream))
        drop_body(stream);
    else if (stream->receipt.ticket.message_bytes != ADMISSION_SIZE_UNKNOWN)
        deliver(stream); /* it had arrived before, and has now passed the gate */
    else if (stream->body != NULL)
        handle_message(stream);
    else
        handle_half_close(stream);
}

void rpc__stream_stop_receiving(struct rpc__stream *stream) {
    if (stream->receipt.ticket.place == ADMISSION_WAITING) {
        stream->is_receiving = false;
        drop_body(stream);
    }
    rpc__receipt_leave(stream->queue, &stream->receipt);
}
