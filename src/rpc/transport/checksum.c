#include "rpc/transport/checksum.h"

#include "base/wire.h"
#include "os/logger.h"
#include "rpc/transport/metadata.h"

#include <isa-l/crc.h>

#define CHECKSUM_KEY "phalanx-checksum-bin"

uint32_t rpc__checksum(uint32_t crc, struct bytes bytes) {
    return crc32_gzip_refl(crc, bytes.data, bytes.len);
}

grpc_metadata rpc__checksum_metadata(struct bytes message) {
    uint32_t crc = htole32(rpc__checksum(0, message));
    return (grpc_metadata){.key = grpc_slice_from_static_string(CHECKSUM_KEY),
                           .value = grpc_slice_from_copied_buffer((const char *)&crc, sizeof crc)};
}

struct bytes rpc__checksum_find(const grpc_metadata_array *metadata) {
    return rpc__metadata_find(metadata, CHECKSUM_KEY);
}

bool rpc__checksum_matches(struct bytes checksum, struct bytes message) {
    struct wire_reader r = wire_reader_of(checksum);
    return wire_get_u32(&r) == rpc__checksum(0, message) && wire_reader_is_done(&r);
}

void rpc__checksum_report(const char *remote) {
    log_every(1000, LOG_LEVEL_WARN,
              "checksum mismatch: a message from a peer was discarded. If this recurs, check the "
              "network path and the memory of both hosts",
              log_text("remote", remote));
}
