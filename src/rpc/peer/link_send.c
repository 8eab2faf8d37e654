/* What waits to be sent on a link: encoded when it is queued, and laid end to end when it
 * leaves. */
#include "rpc/peer/link.h"
#include "rpc/peer/packet_checksum.h"

#include <stdlib.h>

static enum rpc__out_kind kind_of(const struct raft_message *message) {
    bool is_log = message->kind == RAFT_APPEND || message->kind == RAFT_APPEND_ANSWER;
    return is_log ? RPC__BULK : RPC__URGENT;
}

/* ---- Queueing ------------------------------------------------------------------------------ */

/* An append with one large entry may exceed the bound, or it could never be sent. */
static bool is_full(const struct rpc_link *link, enum rpc__out_kind kind, size_t bytes) {
    switch (kind) {
    case RPC__URGENT: return link->out[kind].count >= RPC__URGENT_MAX;
    case RPC__BULK:
        return link->out[kind].bytes + least(bytes, RAFT_APPEND_BYTES_MAX) > RPC__BULK_BYTES_MAX;
    case RPC__SHORT:
    case RPC__ANSWERS: return false; /* bounded where requests are forwarded */
    }
    return true;
}

struct rpc__out_frame *rpc__out_frame_new(grpc_slice slice) {
    struct rpc__out_frame *frame = malloc(sizeof *frame);
    CHECK(frame != NULL);
    frame->slice = slice;
    frame->needs_probe = !GRPC_SLICE_IS_EMPTY(slice);
    return frame;
}

void rpc__out_frame_free(struct rpc__out_frame *frame) {
    grpc_slice_unref(frame->slice);
    free(frame);
}

enum status rpc__link_put(struct rpc_link *link, struct rpc__out_frame *frame,
                          enum rpc__out_kind kind) {
    struct rpc__out_queue *queue = &link->out[kind];
    size_t bytes = GRPC_SLICE_LENGTH(frame->slice);
    if (link->is_down || link->is_closing)
        return STATUS_UNAVAILABLE;
    if (is_full(link, kind, bytes))
        return STATUS_OVERLOAD;
    STAILQ_INSERT_TAIL(&queue->frames, frame, next);
    queue->count++;
    queue->bytes += bytes;
    if (kind == RPC__ANSWERS)
        admission_resize(&link->answers_memory, link->answers_memory.bytes + bytes);
    return STATUS_OK;
}

/* While a batch sends, its end will look for more. */
enum status rpc__link_queue(struct rpc_link *link, grpc_slice slice, enum rpc__out_kind kind) {
    struct rpc__out_frame *frame = rpc__out_frame_new(slice);
    pthread_mutex_lock(&link->lock);
    enum status status = rpc__link_put(link, frame, kind);
    pthread_mutex_unlock(&link->lock);
    if (status == STATUS_OK)
        rpc__link_send_next(link);
    else
        rpc__out_frame_free(frame);
    return status;
}

/* Whether it is worth encoding anything. */
static enum status look(struct rpc_link *link, size_t bytes, enum rpc__out_kind kind) {
    pthread_mutex_lock(&link->lock);
    bool is_open = !link->is_down && !link->is_closing;
    bool has_room = !is_full(link, kind, bytes);
    pthread_mutex_unlock(&link->lock);
    if (!is_open)
        return STATUS_UNAVAILABLE;
    return has_room ? STATUS_OK : STATUS_OVERLOAD;
}

enum status rpc_link_send_hello(struct rpc_link *link, const struct rpc_hello *hello) {
    return rpc__link_queue(link, rpc__hello_encode(hello), RPC__URGENT);
}

static size_t payload_bytes(const struct raft_entry *entries, size_t count) {
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++)
        bytes += entries[i].payload.len;
    return bytes;
}

enum status rpc_link_send_message(struct rpc_link *link, const struct raft_message *message,
                                  const struct raft_entry *entries, size_t count) {
    CHECK(count == 0 || message->kind == RAFT_APPEND);
    size_t bytes = payload_bytes(entries, count);
    if (count > RAFT_APPEND_ENTRIES_MAX || bytes > RPC__FRAME_BYTES_MAX - 64 * KIB)
        return STATUS_INVALID;
    enum status status = look(link, bytes, kind_of(message));
    if (status != STATUS_OK)
        return status;
    grpc_slice slice = rpc__raft_message_encode(message, entries, count);
    CHECK(GRPC_SLICE_LENGTH(slice) <= RPC__FRAME_BYTES_MAX);
    return rpc__link_queue(link, slice, kind_of(message));
}

enum status rpc_link_send_bytes(struct rpc_link *link, enum rpc_bytes_kind kind,
                                struct bytes bytes) {
    if (bytes.len > RPC_LINK_BYTES_MAX)
        return STATUS_INVALID;
    return rpc__link_queue(link, rpc__link_bytes_encode(kind, bytes), RPC__BULK);
}

/* ---- Leaving ------------------------------------------------------------------------------- */

/* The queue whose first frame goes next; NULL: none has any. Urgent ones go first. Short ones
 * follow, unless they have just kept a long one waiting. The other two take turns. */
static struct rpc__out_queue *next_queue(struct rpc_link *link) {
    struct rpc__out_queue *turn = &link->out[link->has_answers_turn ? RPC__ANSWERS : RPC__BULK];
    struct rpc__out_queue *other = &link->out[link->has_answers_turn ? RPC__BULK : RPC__ANSWERS];
    struct rpc__out_queue *shorts = &link->out[RPC__SHORT];
    struct rpc__out_queue *order[] = {&link->out[RPC__URGENT], link->is_long_due ? turn : shorts,
                                      link->is_long_due ? other : turn,
                                      link->is_long_due ? shorts : other};
    for (size_t i = 0; i < sizeof order / sizeof order[0]; i++)
        if (order[i]->count > 0)
            return order[i];
    return NULL;
}

static struct rpc__out_frame *take_frame(struct rpc_link *link, struct rpc__out_queue *queue) {
    struct rpc__out_frame *frame = STAILQ_FIRST(&queue->frames);
    STAILQ_REMOVE_HEAD(&queue->frames, next);
    queue->count--;
    queue->bytes -= GRPC_SLICE_LENGTH(frame->slice);
    if (queue == &link->out[RPC__ANSWERS])
        link->sending_answers_bytes += GRPC_SLICE_LENGTH(frame->slice);
    if (queue >= &link->out[RPC__BULK]) {
        link->has_answers_turn = queue == &link->out[RPC__BULK];
        link->is_long_due = false;
    }
    return frame;
}

bool rpc__link_has_frames(struct rpc_link *link) {
    return next_queue(link) != NULL;
}

static bool fits(const struct rpc__out_queue *queue, const grpc_slice_buffer *slices) {
    return slices->length + GRPC_SLICE_LENGTH(STAILQ_FIRST(&queue->frames)->slice) <=
           RPC__PACKET_BYTES_MAX;
}

grpc_byte_buffer *rpc__link_take_frames(struct rpc_link *link) {
    struct rpc__out_queue *queue = next_queue(link);
    if (queue == NULL)
        return NULL;
    grpc_byte_buffer *body = grpc_raw_byte_buffer_create(NULL, 0);
    grpc_slice_buffer *slices = &body->data.raw.slice_buffer;
    rpc__packet_checksum_reserve(slices);
    bool has_long = false;
    do {
        has_long = has_long || queue >= &link->out[RPC__BULK];
        struct rpc__out_frame *frame = take_frame(link, queue);
        grpc_slice_buffer_add(slices, frame->slice); /* takes it */
        if (frame->needs_probe)
            atomic_store_explicit(&link->needs_probe, true, memory_order_relaxed);
        free(frame);
        queue = next_queue(link);
    } while (queue != NULL && fits(queue, slices));
    link->is_long_due = !has_long && link->out[RPC__BULK].count + link->out[RPC__ANSWERS].count > 0;
    atomic_fetch_add_explicit(&link->sent_bytes, slices->length, memory_order_relaxed);
    return body;
}

void rpc_link_take_traffic(struct rpc_link *link, struct node_traffic *traffic) {
    traffic->sent_bytes_total += atomic_exchange(&link->sent_bytes, 0);
    traffic->received_bytes_total += atomic_exchange(&link->received_bytes, 0);
}

void rpc__link_answers_away(struct rpc_link *link) {
    if (link->sending_answers_bytes > 0)
        admission_shrink_by(&link->answers_memory, link->sending_answers_bytes);
    link->sending_answers_bytes = 0;
}

void rpc__link_drop_frames(struct rpc_link *link) {
    struct rpc__out_queue *queue;
    while ((queue = next_queue(link)) != NULL)
        rpc__out_frame_free(take_frame(link, queue));
    rpc__link_answers_away(link);
}
