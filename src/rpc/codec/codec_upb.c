#include "rpc/codec/codec_upb.h"

#include "base/check.h"
#include "rpc/codec/codec.h"
#include "rpc/transport/buffer.h"
#include "rpc/transport/hand_over.h"

#include <stdlib.h>

/* realloc() and free() in one, as upb wants it. */
static void *take_memory(upb_alloc *alloc, void *old, size_t old_size, size_t size) {
    struct rpc__parser *parser = (struct rpc__parser *)alloc;
    if (size == 0) {
        free(old);
        return NULL;
    }
    size_t more = size > old_size ? size - old_size : 0;
    if (more > parser->left_bytes)
        return NULL;
    parser->left_bytes -= more;
    return realloc(old, size);
}

upb_Arena *rpc__parser_init(struct rpc__parser *parser, size_t bytes_max) {
    parser->alloc.func = take_memory;
    parser->left_bytes = bytes_max;
    return upb_Arena_Init(parser->block, sizeof parser->block, &parser->alloc);
}

/* The size of an arena in which upb can double one buffer in place until it holds `bytes`. */
static size_t block_bytes(size_t bytes) {
    size_t size = 256;
    while (size < bytes)
        size *= 2;
    return size + 256;
}

grpc_slice rpc__encode(const void *message, const upb_MiniTable *layout, size_t bytes_max) {
    char *block = malloc(block_bytes(bytes_max));
    CHECK(block != NULL);
    upb_Arena *arena = upb_Arena_Init(block, block_bytes(bytes_max), NULL);
    size_t size = 0;
    char *data = NULL;
    upb_EncodeStatus status = upb_Encode(message, layout, 0, arena, &data, &size);
    CHECK(status == kUpb_EncodeStatus_Ok); /* fails if `bytes_max` is too small */
    if (size > block_bytes(0) / 2)
        return grpc_slice_new_with_user_data(data, size, free, block);
    grpc_slice copy = grpc_slice_malloc_large(size); /* the block would be many times as large */
    memcpy(GRPC_SLICE_START_PTR(copy), data, size);
    free(block);
    return copy;
}

/* upb parses this much of a message's end in a buffer of its own. */
#define UPB_TAIL_BYTES ((size_t)16)

/* If the same bytes occur more than once in the body's tail, any occurrence will do. */
struct bytes rpc__bytes_in_body(struct bytes body, const char *data, size_t len) {
    uintptr_t at = (uintptr_t)data;
    uintptr_t start = (uintptr_t)body.data;
    if (len == 0)
        return bytes_of(NULL, 0);
    if (at >= start && at < start + body.len)
        return bytes_of(data, len);
    CHECK(len <= UPB_TAIL_BYTES && len <= body.len);
    size_t from = body.len > UPB_TAIL_BYTES ? body.len - UPB_TAIL_BYTES : 0;
    while (memcmp(body.data + from, data, len) != 0) {
        from++;
        CHECK(from + len <= body.len);
    }
    return bytes_of(body.data + from, len);
}

grpc_slice rpc__slice_part(const grpc_slice *slice, struct bytes part) {
    const struct bytes whole = rpc__slice_bytes(slice);
    const struct bytes at = rpc__bytes_in_body(whole, (const char *)part.data, part.len);
    if (at.len <= whole.len / 2)
        return grpc_slice_from_copied_buffer((const char *)at.data, at.len);
    size_t begin = (size_t)(at.data - whole.data);
    return grpc_slice_sub(*slice, begin, begin + at.len);
}

static void free_arena(void *arena) {
    rpc__take_over(arena);
    upb_Arena_Free(arena);
}

grpc_slice rpc__slice_of_arena(upb_Arena *arena, char *data, size_t size) {
    rpc__hand_over(arena);
    return grpc_slice_new_with_user_data(data, size, free_arena, arena);
}

grpc_slice rpc__slice_copied(upb_Arena *arena, const char *data, size_t size) {
    CHECK(data != NULL);
    grpc_slice slice = grpc_slice_from_copied_buffer(data, size);
    upb_Arena_Free(arena);
    return slice;
}
