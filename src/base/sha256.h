/* SHA-256 of bytes that come piece by piece. */
#ifndef PHALANX_SHA256_H
#define PHALANX_SHA256_H

#include "base/bytes.h"

#define SHA256_BYTES ((size_t)32)

struct sha256 {
    uint64_t state[16]; /* the library's own */
};

void sha256_init(struct sha256 *hash);
void sha256_add(struct sha256 *hash, struct bytes bytes);
void sha256_finish(struct sha256 *hash, uint8_t ret_digest[static SHA256_BYTES]);

#endif
