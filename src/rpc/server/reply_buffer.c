#include "rpc/server/reply_buffer.h"

#include "rpc/server/in_process.h"

#include <stdlib.h>
#include <sys/mman.h>

/* A huge page. Faults of small pages would cost more than reading and encoding do. */
#define PIECE_BYTES (2 * MIB)

/* malloc saves the page faults of one page after another. But malloc_trim() does not shrink the
 * arenas of other threads, so it would keep the memory of a burst. */
#define HEAP_BYTES_MAX (4 * MIB)
#define MAPPED_BYTES_MIN (16 * KIB)

struct piece {
    uint8_t *data;
    size_t len;
    bool is_mapped;
    struct rpc__grant *grant;
};

static size_t round_up(size_t bytes) {
    return (bytes + PIECE_BYTES - 1) / PIECE_BYTES * PIECE_BYTES;
}

static uint8_t *map_aligned(size_t bytes) {
    uint8_t *map = mmap(NULL, round_up(bytes) + PIECE_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (map == MAP_FAILED)
        return NULL;
    size_t before = round_up((uintptr_t)map) - (uintptr_t)map;
    if (before > 0)
        (void)munmap(map, before); /* only address space is at stake */
    (void)munmap(map + before + round_up(bytes), PIECE_BYTES - before);
    (void)madvise(map + before, bytes - bytes % PIECE_BYTES, MADV_HUGEPAGE); /* advice */
    (void)madvise(map + before + bytes - bytes % PIECE_BYTES, bytes % PIECE_BYTES, MADV_NOHUGEPAGE);
    return map + before;
}

static void release(uint8_t *data, size_t len, bool is_mapped) {
    if (is_mapped)
        (void)munmap(data, round_up(len)); /* as it was mapped */
    else
        free(data);
}

struct rpc__reply_buffer rpc__reply_buffer_new(size_t bytes, size_t granted_bytes) {
    bool is_mapped = bytes >= MAPPED_BYTES_MIN && granted_bytes > HEAP_BYTES_MAX;
    void *data = is_mapped ? map_aligned(bytes) : malloc(bytes + 1);
    return (struct rpc__reply_buffer){wire_writer_of(data, bytes), is_mapped};
}

void rpc__reply_buffer_free(struct rpc__reply_buffer *buffer) {
    if (buffer->writer.data != NULL)
        release(buffer->writer.data, buffer->writer.capacity, buffer->is_mapped);
    *buffer = (struct rpc__reply_buffer){0};
}

static void on_sent(void *context) {
    struct piece *piece = context;
    rpc__take_over(piece);
    release(piece->data, piece->len, piece->is_mapped);
    rpc__grant_unref(piece->grant, piece->len);
    free(piece);
}

static grpc_slice slice_of(struct piece from, size_t len) {
    struct piece *piece = malloc(sizeof *piece);
    CHECK(piece != NULL);
    *piece = from;
    piece->len = len;
    rpc__grant_ref(piece->grant);
    rpc__hand_over(piece);
    return grpc_slice_new_with_user_data(piece->data, len, on_sent, piece);
}

/* Returns the last slice, and adds the others to `leading`. If that is NULL, there is only one. */
static grpc_slice take_slices(struct rpc__reply_buffer *buffer, struct rpc__grant *grant,
                              grpc_slice_buffer *leading) {
    struct piece rest = {buffer->writer.data, buffer->writer.len, buffer->is_mapped, grant};
    CHECK(rest.len == buffer->writer.capacity);
    *buffer = (struct rpc__reply_buffer){0};
    while (leading != NULL && rest.is_mapped && rest.len > PIECE_BYTES) {
        grpc_slice_buffer_add(leading, slice_of(rest, PIECE_BYTES));
        rest.data += PIECE_BYTES;
        rest.len -= PIECE_BYTES;
    }
    return slice_of(rest, rest.len);
}

bool rpc__reply_buffer_attach(struct rpc__reply_buffer *buffer, struct rpc__grant *grant,
                              struct rpc_call *call, struct rpc__answer *answer) {
    grpc_slice_buffer *leading = call->grpc != NULL ? &call->reply.data.raw.slice_buffer : NULL;
    answer->has_body = answer->is_granted = true;
    answer->body = take_slices(buffer, grant, leading);
    if (call->grpc != NULL) {
        if (rpc__call_is_json(call))
            rpc__grant_mark_json(grant);
        call->grant = grant;
        rpc__grant_ref(grant);
        rpc__grant_watch_call(grant, call->grpc);
    } else if (call->origin != NULL) {
        rpc__grant_watch_stream(grant, call->origin->stream);
    }
    return call->grpc != NULL || call->origin != NULL;
}

static void on_copy_sent(void *context) {
    grpc_slice *both = context;
    rpc__take_over(both);
    grpc_slice_unref(both[0]);
    grpc_slice_unref(both[1]);
    free(both);
}

grpc_slice rpc__reply_copy_keeping(grpc_slice copy, grpc_slice original) {
    grpc_slice *both = malloc(2 * sizeof *both);
    CHECK(both != NULL);
    both[0] = copy;
    both[1] = original;
    rpc__hand_over(both);
    return grpc_slice_new_with_user_data(GRPC_SLICE_START_PTR(both[0]), GRPC_SLICE_LENGTH(both[0]),
                                         on_copy_sent, both);
}
