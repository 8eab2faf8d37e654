#include "rpc/transport/checksum.h"

#include <isa-l/crc.h>

uint32_t rpc__checksum(uint32_t crc, struct bytes bytes) {
    return crc32_gzip_refl(crc, bytes.data, bytes.len);
}
