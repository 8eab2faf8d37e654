#include "rpc/server/watch_encoding.h"

#include "base/wire.h"

#include <stdlib.h>

/* A subslice keeps its whole piece in memory, so less than 1/SHARED_PART of a piece is copied. */
#define SHARED_PART 4

struct rpc__encoded_event {
    uint32_t piece;
    uint32_t offset;
    uint32_t len; /* 0: it is not encoded yet */
};

static struct rpc__encoded_event encoded(const struct rpc__watch_encoding *encoding,
                                         const struct rpc__event_list *list, size_t i) {
    return encoding->events != NULL ? encoding->events[list->events[i] - list->history->events]
                                    : (struct rpc__encoded_event){0};
}

static struct wire_reader reader_of(const grpc_slice *piece) {
    return wire_reader_of(bytes_of(GRPC_SLICE_START_PTR(*piece), GRPC_SLICE_LENGTH(*piece)));
}

/* The next element with its tag and length. */
static struct bytes next_event(struct wire_reader *r) {
    const uint8_t *start = r->data;
    (void)wire_get_varint(r);
    (void)wire_get_bytes(r);
    CHECK(!r->has_failed);
    return bytes_of(start, (size_t)(r->data - start));
}

bool rpc__watch_encoding_share(const struct rpc__watch_encoding *encoding,
                               const struct rpc__event_list *list, grpc_slice *ret_piece) {
    struct rpc__encoded_event first = encoded(encoding, list, 0);
    size_t end = first.offset;
    for (size_t i = 0; i < list->count; i++) {
        struct rpc__encoded_event event = encoded(encoding, list, i);
        if (event.len == 0 || event.piece != first.piece || event.offset != end)
            return false;
        end += event.len;
    }
    grpc_slice piece = encoding->pieces[first.piece];
    if (SHARED_PART * (end - first.offset) < GRPC_SLICE_LENGTH(piece))
        return false;
    *ret_piece = grpc_slice_sub(piece, first.offset, end);
    return true;
}

/* `fresh` has the events that are in no other piece. */
static grpc_slice join(const struct rpc__watch_encoding *encoding,
                       const struct rpc__event_list *list, const grpc_slice *fresh) {
    size_t len = GRPC_SLICE_LENGTH(*fresh);
    for (size_t i = 0; i < list->count; i++)
        len += encoded(encoding, list, i).len;
    grpc_slice piece = grpc_slice_malloc(len);
    struct wire_writer w = wire_writer_of(GRPC_SLICE_START_PTR(piece), len);
    struct wire_reader r = reader_of(fresh);
    for (size_t i = 0; i < list->count; i++) {
        struct rpc__encoded_event event = encoded(encoding, list, i);
        struct bytes bytes =
            event.len == 0
                ? next_event(&r)
                : bytes_of(GRPC_SLICE_START_PTR(encoding->pieces[event.piece]) + event.offset,
                           event.len);
        wire_put(&w, bytes.data, bytes.len);
    }
    return piece;
}

static size_t count_missing(const struct rpc__watch_encoding *encoding,
                            const struct rpc__event_list *list) {
    size_t count = 0;
    for (size_t i = 0; i < list->count; i++)
        count += encoded(encoding, list, i).len == 0;
    return count;
}

static grpc_slice encode_missing(const struct rpc__watch_encoding *encoding,
                                 const struct rpc__event_list *list, size_t count,
                                 rpc__events_encoder *encode) {
    const struct kv_event **missing =
        (const struct kv_event **)malloc(count * sizeof(const struct kv_event *));
    CHECK(missing != NULL);
    for (size_t i = 0, at = 0; i < list->count; i++)
        if (encoded(encoding, list, i).len == 0)
            missing[at++] = list->events[i];
    grpc_slice fresh = encode(missing, count, list->has_previous);
    free((void *)missing);
    return fresh;
}

grpc_slice rpc__watch_encoding_make(const struct rpc__watch_encoding *encoding,
                                    const struct rpc__event_list *list,
                                    rpc__events_encoder *encode) {
    size_t count = count_missing(encoding, list);
    if (count == list->count)
        return encode(list->events, count, list->has_previous);
    grpc_slice fresh =
        count > 0 ? encode_missing(encoding, list, count, encode) : grpc_empty_slice();
    grpc_slice piece = join(encoding, list, &fresh);
    grpc_slice_unref(fresh);
    return piece;
}

/* Afterwards all events of the list map to this piece, where they are contiguous. */
void rpc__watch_encoding_keep(struct rpc__watch_encoding *encoding,
                              const struct rpc__event_list *list, grpc_slice piece) {
    const struct watch_history *history = list->history;
    if (count_missing(encoding, list) == 0)
        return;
    if (encoding->events == NULL) {
        encoding->events = calloc(history->count, sizeof *encoding->events);
        encoding->pieces = malloc(history->count * sizeof *encoding->pieces);
        CHECK(encoding->events != NULL && encoding->pieces != NULL);
    }
    CHECK(encoding->piece_count < history->count);
    struct rpc__encoded_event event = {.piece = (uint32_t)encoding->piece_count};
    struct wire_reader r = reader_of(&piece);
    encoding->pieces[encoding->piece_count++] = grpc_slice_ref(piece);
    for (size_t i = 0; i < list->count; i++) {
        event.offset += event.len;
        event.len = (uint32_t)next_event(&r).len;
        encoding->events[list->events[i] - history->events] = event;
    }
    CHECK(wire_reader_is_done(&r));
}

void rpc__watch_encoding_clear(struct rpc__watch_encoding *encoding) {
    for (size_t i = 0; i < encoding->piece_count; i++)
        grpc_slice_unref(encoding->pieces[i]);
    free(encoding->pieces);
    free(encoding->events);
    *encoding = (struct rpc__watch_encoding){0};
}
