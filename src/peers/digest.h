/* A node's digest, which nodes send to each other, encoded as bytes. */
#ifndef PHALANX_PEERS_DIGEST_H
#define PHALANX_PEERS_DIGEST_H

#include "base/bytes.h"
#include "base/check.h"
#include "base/status.h"
#include "node/node_report.h"

/* Little-endian, in the order of digest.c; each text is a u8 length and its bytes. A later version
 * only appends fields, and a reader takes those that it knows. The archive and what follows it
 * are optional. */
#define DIGEST_BYTES_MAX \
    (3 + VERSION_BYTES_MAX + NAME_BYTES_MAX + ADDRESS_BYTES_MAX + 3 + 16 * 8 + 1 + \
     MEMBERS_MAX * 16 + 4 * 8 + 6 * 8 + 1 + 4 * 8 + 1 + 4 + 3 * 8 + 1 + \
     NODE_ARCHIVE_KEYS_MAX * 8 + NODE_BACKUP_PROBLEM_BYTES + 1 + 8 + 2 + MEMBERS_MAX * 32)

/* Returns the bytes written. DIGEST_BYTES_MAX is always enough. */
size_t digest_encode(const struct node_digest *digest, uint8_t *data, size_t capacity);

/* STATUS_CORRUPT: not a digest; `ret_digest` is unchanged. */
enum status digest_decode(struct bytes bytes, struct node_digest *ret_digest);

#endif
