/* The checksum of what members send each other. TCP's own has only 16 bits, and a relay computes a
 * new one over whatever its memory holds. */
#ifndef PHALANX_RPC_CHECKSUM_H
#define PHALANX_RPC_CHECKSUM_H

#include "base/bytes.h"

#include <stdint.h>

/* The CRC-32 of gzip, continued from `crc` (0 at the start). The state hash is built from CRC32C,
 * another polynomial, so it still detects an error that this checksum misses. */
uint32_t rpc__checksum(uint32_t crc, struct bytes bytes);

#endif
