/* Finds records in the pages of one read transaction, and compares the pages on the way with the
 * guard's checksums (guard.h). Each lookup belongs to one thread at a time. */
#ifndef PHALANX_STORE_LMDB_LOOKUP_H
#define PHALANX_STORE_LMDB_LOOKUP_H

#include "store/lmdb/env.h"

/* The checksum of a page that is in no tree. */
#define STORE_SUM_NONE 0U

/* A cold file is fetched in pieces of this many pages. */
#define STORE_EXTENT_PAGES 64

/* The size of the prefetch table: more keys than are usually in flight to the log at once. */
#define STORE_EXPECTED_MAX ((size_t)1024)

/* Scans of different tables that can alternate without seeking. */
#define STORE_SCANS_MAX 4

/* The leaf page that a prefetch found for a key that will soon be looked up. */
struct store_expected {
    uint32_t hash; /* CRC32C of the key */
    uint32_t leaf; /* 0: none */
};

/* The record that a scan returned last. */
struct store_scan {
    const uint8_t *key;
    struct store_page leaf;
    size_t index;
};

struct store_lookup {
    struct store_env *env;
    /* Shared with other threads, and accessed atomically. */
    const uint32_t *sums;      /* by page */
    uint32_t *seen_seconds;    /* by page: when it was last compared */
    uint32_t *fetched_seconds; /* by extent: when it was last requested from the disk */

    struct store_pages shown;
    struct store_page leaf; /* the leaf of the last seek, and when it was compared; 0: none */
    uint64_t leaf_ms;
    struct store_scan scans[STORE_SCANS_MAX];
    struct store_expected expected[STORE_EXPECTED_MAX]; /* by hash */
    /* The first page of the last large value. Gets and scans alternate, so each has its own. */
    uint64_t got_run;
    uint64_t scanned_run;

    /* Set in a copy that serves a large read, and so may outlast further commits. */
    bool is_pinned;
    bool fits_cache; /* the page cache can hold the whole file */
};

/* Never STORE_SUM_NONE. */
uint32_t store__page_sum(struct bytes page);

/* `key` will soon be looked up: find its leaf page, and begin to read it from the disk if it may
 * not be in memory. store__lookup_get() then begins at the leaf. */
void store__lookup_expect(struct store_lookup *lookup, struct bytes key);

/* Like store__reader_get() and store__reader_seek(). STATUS_CORRUPT: a page on the way does not
 * match its checksum. */
enum status store__lookup_get(struct store_lookup *lookup, struct bytes key,
                              struct bytes *ret_record);
enum status store__lookup_seek(struct store_lookup *lookup, struct bytes key, struct bytes *ret_key,
                               struct bytes *ret_record);

/* As kv_base_ops.next: succeeds within a leaf. */
bool store__lookup_next(struct store_lookup *lookup, struct bytes *key, struct bytes *record);

#endif
