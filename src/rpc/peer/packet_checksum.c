#include "rpc/peer/packet_checksum.h"

#include "base/check.h"
#include "base/wire.h"
#include "rpc/transport/buffer.h"
#include "rpc/transport/checksum.h"

/* Field 2, of the wire type fixed32. */
#define CHECKSUM_TAG (2 << 3 | 5)
#define FIELD_BYTES (1 + sizeof(uint32_t))

void rpc__packet_checksum_reserve(grpc_slice_buffer *slices) {
    CHECK(slices->count == 0);
    (void)grpc_slice_buffer_tiny_add(slices, FIELD_BYTES); /* it moves when the buffer grows */
}

/* gRPC may have joined a small frame to the field's slice. */
void rpc__packet_checksum_fill(grpc_slice_buffer *slices) {
    uint8_t *field = GRPC_SLICE_START_PTR(slices->slices[0]);
    size_t joined_bytes = GRPC_SLICE_LENGTH(slices->slices[0]) - FIELD_BYTES;
    uint32_t crc = rpc__checksum(0, bytes_of(field + FIELD_BYTES, joined_bytes));
    for (size_t i = 1; i < slices->count; i++)
        crc = rpc__checksum(crc, rpc__slice_bytes(&slices->slices[i]));
    struct wire_writer w = wire_writer_of(field, FIELD_BYTES);
    wire_put_u8(&w, CHECKSUM_TAG);
    wire_put_u32(&w, crc);
}

bool rpc__packet_is_corrupt(struct bytes body, bool needs_checksum) {
    if (body.len < FIELD_BYTES || body.data[0] != CHECKSUM_TAG)
        return needs_checksum;
    return !rpc__checksum_matches(bytes_of(body.data + 1, sizeof(uint32_t)),
                                  bytes_of(body.data + FIELD_BYTES, body.len - FIELD_BYTES));
}
