#include "rpc/codec/codec_upb.h"

#include "base/check.h"

#include <stdlib.h>

/* Room for an arena in which upb doubles one buffer, in place, until it holds so many bytes. */
static size_t block_bytes(size_t bytes) {
    size_t size = 256;
    while (size < bytes)
        size *= 2;
    return size + 256;
}

grpc_slice rpc__encode(const void *message, rpc__serializer *serialize, size_t bytes_max) {
    char *block = malloc(block_bytes(bytes_max));
    CHECK(block != NULL);
    upb_Arena *arena = upb_Arena_Init(block, block_bytes(bytes_max), NULL);
    size_t size = 0;
    char *data = serialize(message, arena, &size);
    CHECK(data != NULL); /* or the bound is wrong */
    return grpc_slice_new_with_user_data(data, size, free, block);
}
