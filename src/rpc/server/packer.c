#include "rpc/server/packer.h"

#include "base/bounds.h"
#include "base/wire.h"

#include <stdalign.h>

#define PACKED_BYTES_MAX ((size_t)512) /* with the head */
#define BLOCK_BYTES_MIN KIB
#define BLOCK_BYTES_MAX (4 * KIB)

static size_t align_up(size_t bytes) {
    return (bytes + alignof(void *) - 1) / alignof(void *) * alignof(void *);
}

struct rpc__packed rpc__packer_add(struct rpc__packer *packer, size_t backlog_bytes,
                                   size_t head_bytes, const grpc_slice *pieces, size_t count) {
    size_t bytes = head_bytes;
    for (size_t i = 0; i < count; i++)
        bytes += GRPC_SLICE_LENGTH(pieces[i]);
    if (bytes > PACKED_BYTES_MAX || backlog_bytes < BLOCK_BYTES_MIN)
        return (struct rpc__packed){0};
    if (packer->used + bytes > GRPC_SLICE_LENGTH(packer->block)) {
        rpc__packer_clear(packer);
        packer->block = grpc_slice_malloc(least(backlog_bytes, BLOCK_BYTES_MAX));
    }
    size_t start = packer->used;
    uint8_t *head = GRPC_SLICE_START_PTR(packer->block) + start;
    struct wire_writer w = wire_writer_of(head + head_bytes, bytes - head_bytes);
    for (size_t i = 0; i < count; i++)
        wire_put(&w, GRPC_SLICE_START_PTR(pieces[i]), GRPC_SLICE_LENGTH(pieces[i]));
    packer->used += align_up(bytes);
    /* grpc_slice_sub() would copy a short piece, which then does not hold the block. */
    grpc_slice piece = grpc_slice_sub_no_ref(packer->block, start + head_bytes, start + bytes);
    return (struct rpc__packed){.head = head, .piece = grpc_slice_ref(piece)};
}

void rpc__packer_clear(struct rpc__packer *packer) {
    grpc_slice_unref(packer->block);
    *packer = (struct rpc__packer){0};
}
