/* Records in blocks of a fixed size; the newest block takes the place of the oldest.
 *
 *     block   its number, u64, from 1 on; records
 *     record  u64: length in the lowest 16 bits, above them a check sum; its bytes
 *
 * Each check sum continues that of the record before, and the first one that of the block's number.
 * So a record that was torn or damaged, or that remains from an earlier round, ends its block: what
 * is read was written, in this order. */
#ifndef PHALANX_SERIES_RING_H
#define PHALANX_SERIES_RING_H

#include "base/bounds.h"
#include "base/bytes.h"

#define RING_BLOCK_BYTES (16 * KIB)
#define RING_RECORD_BYTES_MAX (RING_BLOCK_BYTES - 16)

struct ring {
    uint8_t *data; /* the caller's: `blocks` times RING_BLOCK_BYTES */
    size_t blocks;
    uint64_t newest;       /* number of the newest block; 0: there is none */
    size_t used;           /* bytes of that block */
    uint64_t check;        /* of its last record */
    uint64_t copied_block; /* up to here ring_take_news() gave its bytes */
    size_t copied;
};

/* Go on with the records that `data` holds. Zeros and damaged blocks hold none. A copy, such as a
 * file, is taken to have the same. */
void ring_open(struct ring *ring, uint8_t *data, size_t blocks);

/* False: the newest block has no room for it. */
bool ring_add(struct ring *ring, struct bytes record);
/* Begin a new block. */
void ring_turn(struct ring *ring);

/* For a copy of `data`: the next bytes that have changed, within a block. Empty: there are none.
 * Borrowed until the ring changes. */
struct bytes ring_take_news(struct ring *ring);
/* All bytes count as changed: the copy is lost. */
void ring_renew(struct ring *ring);

/* A place between two records. */
struct ring_cursor {
    uint64_t block;
    size_t at;
    uint64_t check;
};

/* Before the oldest record. */
struct ring_cursor ring_start(const struct ring *ring);
/* The next record, borrowed until the ring changes. False: there is none. */
bool ring_next(const struct ring *ring, struct ring_cursor *cursor, struct bytes *ret_record);

#endif
