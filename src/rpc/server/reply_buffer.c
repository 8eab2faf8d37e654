#include "rpc/server/reply_buffer.h"

#include <stdlib.h>
#include <sys/mman.h>

/* A huge page. Faults of small pages would cost more than reading and encoding do. */
#define PIECE_BYTES (2 * MIB)

/* Smaller buffers come from malloc, which reuses them. */
#define MAPPED_BYTES_MIN (2 * PIECE_BYTES)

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
    return map + before;
}

static void release(uint8_t *data, size_t len, bool is_mapped) {
    if (is_mapped)
        (void)munmap(data, round_up(len)); /* as it was mapped */
    else
        free(data);
}

struct wire_writer rpc__reply_buffer_new(size_t bytes) {
    return wire_writer_of(bytes < MAPPED_BYTES_MIN ? malloc(bytes + 1) : map_aligned(bytes), bytes);
}

void rpc__reply_buffer_free(struct wire_writer *buffer) {
    if (buffer->data != NULL)
        release(buffer->data, buffer->capacity, buffer->capacity >= MAPPED_BYTES_MIN);
    *buffer = (struct wire_writer){0};
}

static void on_sent(void *context) {
    struct piece *piece = context;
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
    return grpc_slice_new_with_user_data(piece->data, len, on_sent, piece);
}

grpc_slice rpc__reply_buffer_take(struct wire_writer *buffer, struct rpc__grant *grant,
                                  grpc_slice_buffer *leading) {
    struct piece rest = {buffer->data, buffer->len, buffer->len >= MAPPED_BYTES_MIN, grant};
    CHECK(buffer->len == buffer->capacity);
    *buffer = (struct wire_writer){0};
    while (leading != NULL && rest.is_mapped && rest.len > PIECE_BYTES) {
        grpc_slice_buffer_add(leading, slice_of(rest, PIECE_BYTES));
        rest.data += PIECE_BYTES;
        rest.len -= PIECE_BYTES;
    }
    return slice_of(rest, rest.len);
}

static void on_copy_sent(void *context) {
    grpc_slice *both = context;
    grpc_slice_unref(both[0]);
    grpc_slice_unref(both[1]);
    free(both);
}

grpc_slice rpc__reply_copy_keeping(grpc_slice copy, grpc_slice original) {
    grpc_slice *both = malloc(2 * sizeof *both);
    CHECK(both != NULL);
    both[0] = copy;
    both[1] = original;
    return grpc_slice_new_with_user_data(GRPC_SLICE_START_PTR(both[0]), GRPC_SLICE_LENGTH(both[0]),
                                         on_copy_sent, both);
}
