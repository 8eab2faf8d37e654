#include "rpc/server/reply_buffer.h"

#include <stdlib.h>
#include <sys/mman.h>

/* A huge page. Faults of small pages would cost more than reading and encoding do. */
#define PIECE_BYTES (2 * MIB)

/* Buffers use malloc, which avoids page faults, until large responses total this much.
 * malloc_trim() does not shrink other threads' arenas, so they would keep a burst's memory. */
#define HEAP_BYTES_MAX (4 * MIB)
#define MAPPED_BYTES_MIN (16 * KIB)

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

static void unmap(void *data, size_t len) {
    (void)munmap(data, round_up(len)); /* as it was mapped */
}

struct rpc__reply_buffer rpc__reply_buffer_new(struct rpc__charge *charge, size_t bytes) {
    size_t all_bytes = admission_used_for_large_responses(charge->memory.admission);
    bool is_mapped = bytes >= MAPPED_BYTES_MIN && all_bytes > HEAP_BYTES_MAX;
    void *data = is_mapped ? map_aligned(bytes) : malloc(bytes + 1);
    return (struct rpc__reply_buffer){wire_writer_of(data, bytes), charge, is_mapped};
}

void rpc__reply_buffer_free(struct rpc__reply_buffer *buffer) {
    if (buffer->is_mapped && buffer->writer.data != NULL)
        unmap(buffer->writer.data, buffer->writer.capacity);
    else
        free(buffer->writer.data);
    *buffer = (struct rpc__reply_buffer){0};
}

grpc_slice rpc__reply_buffer_take(struct rpc__reply_buffer *buffer) {
    uint8_t *data = buffer->writer.data;
    size_t len = buffer->writer.len;
    CHECK(len == buffer->writer.capacity);
    grpc_slice slice = buffer->is_mapped ? grpc_slice_new_with_len(data, len, unmap)
                                         : grpc_slice_new(data, len, free);
    slice = rpc__charge_slice(buffer->charge, slice);
    *buffer = (struct rpc__reply_buffer){0};
    return slice;
}
