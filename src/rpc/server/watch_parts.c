/* Sends a revision that the watch engine delivers in parts. Clients expect a revision in one
 * message, so the parts are collected while memory allows. Otherwise, and for clients that ask for
 * it, they are sent as fragments. */
#include "rpc/server/watch.h"

#include <stdlib.h>

/* The memory that converting a message of small events to JSON takes, per byte of the message. */
#define JSON_FACTOR 16

static void truncate_pieces(struct rpc__watch_pieces *pieces, size_t count) {
    while (pieces->count > count)
        grpc_slice_unref(pieces->pieces[--pieces->count]);
}

void rpc__watch_parts_clear(struct rpc__watch_parts *parts) {
    truncate_pieces(&parts->pieces, 1);
    free(parts->pieces.pieces);
    parts->pieces = (struct rpc__watch_pieces){0};
    parts->bytes = 0;
}

/* Returns the bytes that were added. */
static size_t append(struct rpc__watch_pieces *to, const struct rpc__watch_pieces *from) {
    size_t bytes = 0;
    for (size_t i = 1; i < from->count; i++) {
        rpc__watch_pieces_add(to, grpc_slice_ref(from->pieces[i]));
        bytes += GRPC_SLICE_LENGTH(from->pieces[i]);
    }
    return bytes;
}

/* The collected parts are already charged. Memory must remain for another part of this size. */
static bool can_collect(struct rpc_watch *watch, const struct watch_answer *answer, size_t bytes) {
    struct rpc__watch_parts *parts = &watch->parts;
    size_t json_bytes = watch->is_http ? JSON_FACTOR * (parts->bytes + bytes) : 0;
    return !answer->wants_fragments && !atomic_load(&parts->is_fragmented) &&
           admission_has_room(rpc__stream_admission(watch->stream), ADMISSION_EVENTS,
                              bytes + json_bytes);
}

static enum status send_collected(struct rpc_watch *watch, const struct watch_answer *answer) {
    struct rpc__watch_parts *parts = &watch->parts;
    struct watch_answer message = *answer;
    bool was_fragmented = atomic_exchange(&parts->is_fragmented, true);
    message.wants_fragments |= answer->has_more || was_fragmented;
    enum status status = watch->api->send(watch, &message, &parts->pieces);
    atomic_store(&parts->is_fragmented, status == STATUS_OK ? answer->has_more : was_fragmented);
    return status;
}

enum status rpc__watch_parts_send(struct rpc_watch *watch, const struct watch_answer *answer,
                                  const struct rpc__watch_pieces *pieces) {
    struct rpc__watch_parts *parts = &watch->parts;
    if (parts->pieces.count == 0)
        parts->pieces.count = 1;
    size_t count_before = parts->pieces.count;
    size_t bytes = append(&parts->pieces, pieces);
    if (answer->has_more && can_collect(watch, answer, bytes)) {
        parts->bytes += bytes;
        return STATUS_OK;
    }
    enum status status = send_collected(watch, answer);
    if (status == STATUS_OK)
        rpc__watch_parts_clear(parts);
    else
        truncate_pieces(&parts->pieces, count_before); /* this part will come again */
    return status;
}
