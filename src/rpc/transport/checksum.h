/* The checksum of what members send each other. TCP's own has only 16 bits, and a relay computes a
 * new one over whatever its memory holds. */
#ifndef PHALANX_RPC_CHECKSUM_H
#define PHALANX_RPC_CHECKSUM_H

#include "base/bytes.h"

#include <grpc/grpc.h>
#include <stdbool.h>
#include <stdint.h>

/* The CRC-32 of gzip, continued from `crc` (0 at the start). The state hash is built from CRC32C,
 * another polynomial, so it still detects an error that this checksum misses. */
uint32_t rpc__checksum(uint32_t crc, struct bytes bytes);

/* For a request that is forwarded as a call of its own. The caller releases the value. */
grpc_metadata rpc__checksum_metadata(struct bytes message);

/* The checksum among a call's metadata; NULL data: it has none. */
struct bytes rpc__checksum_find(const grpc_metadata_array *metadata);
bool rpc__checksum_matches(struct bytes checksum, struct bytes message);

/* Logs a mismatch, at a bounded rate. */
void rpc__checksum_report(const char *remote);

#endif
