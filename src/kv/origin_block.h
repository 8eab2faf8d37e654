/* A block holds the origins of successive revisions, the newest first. Each older one is stored as
 * its difference from the one before it in the block, so a busy client costs a byte per revision.
 * Numbers are varints.
 *
 *     newest   revision, date, logged time, clock step, client
 *     older    (zigzag(date of the newer - date) << 3) | flags, then by flag:
 *              1 the revisions in between, 2 clock step, 4 client
 *     client   u8 cause | bytes of the address << 2, the address, user ID */
#ifndef PHALANX_KV_ORIGIN_BLOCK_H
#define PHALANX_KV_ORIGIN_BLOCK_H

#include "kv/kv.h"

/* The newest block is rewritten with each revision, so blocks are small. */
#define KV_ORIGIN_BLOCK_BYTES_MAX ((size_t)240)

/* User IDs take three bytes at most. */
#define KV_ORIGIN_USER_ID_MAX ((UINT32_C(1) << 21) - 1)

struct kv_stored_origin {
    int64_t revision;
    uint64_t at_ms;
    uint64_t step_ms; /* by how much the leader's clock stepped back since the previous revision */
    enum kv_cause cause;
    uint32_t user_id; /* 0: no user */
    struct ip address;
};

struct kv_origin_block {
    uint8_t data[KV_ORIGIN_BLOCK_BYTES_MAX];
    size_t len;
};

/* Prepends `origin` to the block `old`, which may be empty, and computes `step_ms`. If both do not
 * fit, sets `ret_is_split` and keeps only `origin`. STATUS_CORRUPT: `old` is invalid. */
enum status kv__origin_block_add(struct bytes old, struct kv_stored_origin origin,
                                 uint64_t logged_ms, struct kv_origin_block *ret_block,
                                 bool *ret_is_split);

/* The newest revision in a block. */
int64_t kv__origin_block_revision(struct bytes block);

/* Decodes all origins, newest first. STATUS_CORRUPT: the block is invalid. */
MUST_USE enum status
kv__origin_block_decode(struct bytes block,
                        struct kv_stored_origin ret_origins[static KV_ORIGIN_BLOCK_BYTES_MAX],
                        size_t *ret_count);

#endif
