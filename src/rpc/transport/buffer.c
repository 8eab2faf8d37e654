#include "rpc/transport/buffer.h"

#include "base/check.h"

#include <grpc/byte_buffer_reader.h>

grpc_slice rpc__message_take(grpc_byte_buffer *body) {
    grpc_byte_buffer_reader reader;
    CHECK(grpc_byte_buffer_reader_init(&reader, body) != 0);
    grpc_slice slice = grpc_byte_buffer_reader_readall(&reader);
    grpc_byte_buffer_reader_destroy(&reader);
    grpc_byte_buffer_destroy(body);
    return slice;
}

struct bytes rpc__slice_bytes(const grpc_slice *slice) {
    return bytes_of(GRPC_SLICE_START_PTR(*slice), GRPC_SLICE_LENGTH(*slice));
}

struct bytes rpc__buffer_bytes(grpc_byte_buffer *buffer, grpc_slice *joined) {
    grpc_byte_buffer_reader reader;
    if (!grpc_byte_buffer_reader_init(&reader, buffer))
        return bytes_of(NULL, 0);
    grpc_slice *piece = NULL;
    bool is_whole = !grpc_byte_buffer_reader_peek(&reader, &piece) ||
                    GRPC_SLICE_LENGTH(*piece) == grpc_byte_buffer_length(buffer);
    grpc_byte_buffer_reader_destroy(&reader);
    if (is_whole)
        return piece == NULL ? bytes_of(NULL, 0) : rpc__slice_bytes(piece);
    CHECK(grpc_byte_buffer_reader_init(&reader, buffer));
    *joined = grpc_byte_buffer_reader_readall(&reader);
    grpc_byte_buffer_reader_destroy(&reader);
    return rpc__slice_bytes(joined);
}
