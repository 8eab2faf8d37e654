/* The layout of a file of bbolt. All numbers are little-endian.
 *
 *   page     id 8, flags 2, count 2, overflow 4; then `count` elements, then keys and values
 *   meta     magic 4, version 4, page size 4, flags 4, root 8, sequence 8, freelist 8, end 8,
 *            transaction 8, checksum 8
 *   branch   position 4, key size 4, page 8
 *   leaf     flags 4, position 4, key size 4, value size 4
 *   bucket   root 8, sequence 8; and a page, if the root is 0
 *
 * A page with an overflow of n takes the n pages behind it, too. Positions count from their
 * element. */
#ifndef PHALANX_BOLT_FORMAT_H
#define PHALANX_BOLT_FORMAT_H

#include "base/mix.h"

#define BOLT_PAGE_HEADER_BYTES ((size_t)16)
#define BOLT_ELEMENT_BYTES ((size_t)16)
#define BOLT_META_BYTES ((size_t)64)
#define BOLT_META_SUMMED_BYTES ((size_t)56)

#define BOLT_MAGIC 0xED0CDAEDu
#define BOLT_VERSION 2u

enum bolt_page_flags {
    BOLT_PAGE_BRANCH = 0x01,
    BOLT_PAGE_LEAF = 0x02,
    BOLT_PAGE_META = 0x04,
    BOLT_PAGE_FREELIST = 0x10,
};
enum bolt_leaf_flags { BOLT_LEAF_BUCKET = 0x01 };

/* Of a meta page: of its first BOLT_META_SUMMED_BYTES. */
static inline uint64_t bolt__checksum(struct bytes bytes) {
    return mix_fnv(MIX_FNV_BASIS, bytes);
}

#endif
