/* Reads ahead of a scan in key order.
 *
 * The kernel could read ahead only in the order of the file, which is not that of the keys. The
 * branch pages say which leaf pages come next, and a leaf says where its large values are. */
#ifndef PHALANX_STORE_LMDB_AHEAD_H
#define PHALANX_STORE_LMDB_AHEAD_H

#include "store/lmdb/env.h"

struct store_ahead {
    int fd;
    struct store_pages pages; /* as the scan sees them */
    /* The branch pages above the next leaf, from the root on, and the next node of each. */
    struct {
        struct store_page page;
        size_t next;
    } way[STORE_PAGES_DEPTH_MAX];
    unsigned depth;      /* how many there are; 0: no leaf is left */
    const uint8_t *leaf; /* in which the scan is */
    size_t leaves_left;  /* that are requested, and not reached yet */
    size_t values_left;  /* the same for the large values of `leaf` */
};

/* For a short scan, which has only large values read ahead. */
struct store_ahead store__ahead_of(const struct store_env *env);

/* The scan begins at `key`. `reader` stays open until the end of the scan. */
void store__ahead_begin(struct store_ahead *ahead, struct store_reader *reader, struct bytes key);

/* The same without LMDB. `pages` are those of the file `fd`, and may be corrupt. */
void store__ahead_begin_in(struct store_ahead *ahead, int fd, const struct store_pages *pages,
                           struct bytes key);

/* The scan has reached its next leaf. For a scan that reads no values. */
void store__ahead_next_leaf(struct store_ahead *ahead);

/* The scan is at this record. */
void store__ahead_follow(struct store_ahead *ahead, struct bytes key, struct bytes record);

#endif
