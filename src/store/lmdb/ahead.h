/* Reads ahead of a scan in key order.
 *
 * The kernel could read ahead only in the order of the file, which is not that of the keys. The
 * branch pages say which leaf pages come next. */
#ifndef PHALANX_STORE_LMDB_AHEAD_H
#define PHALANX_STORE_LMDB_AHEAD_H

#include "store/lmdb/env.h"

struct store_ahead {
    const struct store_env *env;
    struct store_pages pages; /* as the scan sees them */
    /* The branch pages above the next leaf, from the root on, and the next node of each. */
    struct {
        struct store_page page;
        size_t next;
    } way[STORE_PAGES_DEPTH_MAX];
    unsigned depth;      /* how many there are; 0: no leaf is left */
    const uint8_t *leaf; /* in which the scan is */
    uint64_t run_end;    /* the page after the last large value */
    uint64_t window_end; /* the page after those requested for the values that follow it */
};

/* The scan begins at `key`. `reader` stays open until the end of the scan. */
void store__ahead_begin(struct store_ahead *ahead, struct store_reader *reader, struct bytes key);

/* The scan is at this record. A short scan need not begin: it sets only `env`, and has only large
 * values read ahead. */
void store__ahead_follow(struct store_ahead *ahead, struct bytes key, struct bytes record);

#endif
