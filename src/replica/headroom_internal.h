/* What the files behind headroom.h share. */
#ifndef PHALANX_REPLICA_HEADROOM_INTERNAL_H
#define PHALANX_REPLICA_HEADROOM_INTERNAL_H

#include "replica/headroom.h"

/* The soft limit leaves this share of the capacity free, so that writes rarely have to wait. */
#define EARLY_DIVISOR 20

/* A record may take this many times its size in pages. */
#define PAGE_FACTOR 2

/* A defragmentation rewrites the whole state, so it must free this share of it. The smaller share
 * is enough if puts would otherwise fail. */
#define YIELD_DIVISOR 8
#define LAST_YIELD_DIVISOR 20

/* In a large store, the steps take longer than a client waits. So a write that has waited this long
 * may exceed the quota, by up to this share of it. The delay lets a step outrun the writes. */
#define OVERDRAFT_DELAY_MS 500
#define OVERDRAFT_DIVISOR 32

_Static_assert(100 - 100 / EARLY_DIVISOR >= KV_ROOM_NEAR_QUOTA_PERCENT,
               "the store estimates its fragmentation before space gets short");
_Static_assert(YIELD_DIVISOR < LAST_YIELD_DIVISOR && LAST_YIELD_DIVISOR < OVERDRAFT_DIVISOR,
               "every defragmentation repays the overdraft");
_Static_assert(OVERDRAFT_DELAY_MS < REQUEST_WAIT_MS_MAX, "a delayed write can still commit");

/* ---- headroom_space.c ------------------------------------------------------------------------ */

uint64_t headroom__volume_bytes(const struct replica *r, bool is_large);
uint64_t headroom__slack_bytes(const struct replica *r);
uint64_t headroom__margin_bytes(const struct replica *r);
uint64_t headroom__missing_bytes(const struct replica *r, uint64_t size, uint64_t margin);
uint64_t headroom__backlog_bytes(const struct replica *r);
uint64_t headroom__backlog_bytes_max(const struct replica *r);
uint64_t headroom__soft_limit_bytes(const struct replica *r, uint64_t disk_bytes);
uint64_t headroom__expected_bytes(const struct replica *r);
bool headroom__is_within_overdraft(const struct replica *r, uint64_t added_bytes);
bool headroom__has_history(const struct replica *r);
bool headroom__has_unflushed_compaction(const struct replica *r);
bool headroom__fits_without_last_tombstones(const struct replica *r, uint64_t size);
bool headroom__copy_barely_fits(const struct replica *r);
bool headroom__defragmentation_pays(const struct replica *r);
bool headroom__can_defragment(const struct replica *r);
bool headroom__can_free_space(const struct replica *r);

/* ---- headroom_compaction.c ------------------------------------------------------------------- */

bool headroom__is_over_limit(const struct replica *r);
void headroom__keep_soft_limit(struct replica *r);
bool headroom__begin_compaction(struct replica *r, bool is_measured);
bool headroom__follow_flushes(struct replica *r);

#endif
