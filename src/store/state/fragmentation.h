/* Estimates what a defragmentation would free, from a sample of the state's leaves.
 *
 * LMDB merges a leaf only when it is three quarters empty. Compaction removes scattered records, so
 * it leaves gaps in pages that still count against the quota. */
#ifndef PHALANX_STORE_STATE_FRAGMENTATION_H
#define PHALANX_STORE_STATE_FRAGMENTATION_H

#include "store/internal.h"

/* The estimate is accurate to about 2 % of the leaves, and is next to nothing for a fresh copy. It
 * is 0 if a page cannot be read. Call this from the thread that flushes. */
uint64_t store__fragmented_bytes(struct store_state *state);

#endif
