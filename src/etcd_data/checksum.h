/* The SHA-256 that follows the bbolt file in a snapshot of etcd. */
#ifndef PHALANX_ETCD_DATA_CHECKSUM_H
#define PHALANX_ETCD_DATA_CHECKSUM_H

#include "base/sha256.h"

struct etcd_checksum {
    struct evp_md_ctx_st *hash;
};

void etcd_checksum_init(struct etcd_checksum *checksum);
void etcd_checksum_add(struct etcd_checksum *checksum, struct bytes bytes);
/* Also frees what etcd_checksum_init() allocated. */
void etcd_checksum_finish(struct etcd_checksum *checksum, uint8_t ret_digest[static SHA256_BYTES]);

#endif
