/* Keeps the state below its quota, and small enough for its disk to hold a second copy, for as long
 * as its live data allows. For example, with a quota of 100 MiB and 90 MiB in use:
 *
 * capacity    100 MiB   The quota, or the end of the disk if that comes first. A write that does
 *                       not fit below it waits or fails.
 * soft limit  95 MiB    95 % of the capacity, or the limit of repair_space.h if that is lower: with
 *                       200 MiB of disk beyond the reserve, it would be 70 MiB. Above it, the
 *                       leader compacts the oldest history. No write waits or fails for it.
 * slack       0.5 MiB   Stays free below the capacity, so that some writes can always be in flight.
 * backlog     4.75 MiB  The writes that are accepted but not flushed, at most. A record can take
 *                       twice its size in pages, so this is half of 100 - 90 - 0.5 MiB.
 * margin      0.85 MiB  The slack plus 1/256 of the state. A write that leaves less than this free
 *                       starts a compaction, which frees one margin more than is missing.
 * overdraft   3.1 MiB   While a step runs, a write that has waited for 500 ms may take the state
 *                       this far above the quota, to 103.1 MiB.
 *
 * Only a flush measures the state, so near the capacity flushes come early, and writes wait for
 * them. A node that is short of space takes these steps:
 *
 *     DEFRAGMENTING <──> IDLE ──> MEASURING ──> COMPACTING ──┐
 *                         ^           │           │   ^      │
 *                         └───────────┴───────────┘   └──────┘
 *
 * MEASURING      The leader flushes, because that alone may end the shortage.
 * COMPACTING     The leader has compacted as much of the oldest history as is missing, and flushes
 *                again. For a write that does not fit, the most recent history goes too.
 * DEFRAGMENTING  Compaction has left gaps in pages instead of freeing them, or the file has grown
 *                too large for its disk, so the node copies its state. Each member decides alone.
 *
 * A write that does not fit waits for these steps. A node counts as full only if none can help. */
#ifndef PHALANX_REPLICA_HEADROOM_H
#define PHALANX_REPLICA_HEADROOM_H

#include "replica/internal.h"

/* True after a start or a snapshot installation, until the state's size has been measured. */
bool replica__quota_is_unknown(const struct replica *r);
bool replica__is_over_quota(const struct replica *r);

uint64_t replica__soft_limit_bytes(const struct replica *r);

/* The state and its backlog take over three quarters of the soft limit. */
bool replica__nears_soft_limit(const struct replica *r);

/* The state exceeds its quota, and no step can change that. */
bool replica__quota_is_exhausted(const struct replica *r);

/* The state exceeds its quota by so much that the leader should compact for this member. */
bool replica__needs_compaction(const struct replica *r);

/* Whether a defragmentation could run if it were due, and why one that is due does not run. */
bool replica__is_able_to_defragment(const struct replica *r);
enum node_defragment_obstacle replica__defragment_obstacle(const struct replica *r);

/* The leader notes each write before it proposes or refuses it. Every member tends its step in each
 * run. */
void replica__headroom_note(struct replica *r, const struct kv_request *request);
void replica__headroom_tend(struct replica *r);
bool replica__headroom_wants_flush(const struct replica *r);
void replica__headroom_freeze(struct replica *r); /* a flush is about to begin */

enum headroom_decision {
    HEADROOM_ACCEPT,
    HEADROOM_ACCEPT_AND_COMPACT, /* replica__headroom_compact_next() follows the proposal */
    HEADROOM_WAIT,               /* for a flush or a step */
    HEADROOM_REFUSE,
};

/* What the leader does with a client's write. It asks again in each run while the write waits. */
enum headroom_decision replica__headroom_decide(struct replica *r, struct replica_request *request);

/* Compacts up to the revision of the write that was just proposed. */
void replica__headroom_compact_next(struct replica *r);

/* Why a write is refused for lack of space, for its client. */
const char *replica__disk_refusal(const struct replica *r);

#endif
