/* Keeps the state below its quota and the end of its disk, for as long as its live data fits.
 *
 * The headroom is the space that the state can still take. Only a flush measures it, so near the
 * limit flushes come early, and writes wait for them. While it is short, a node takes these steps:
 *
 *     DEFRAGMENTING <──> IDLE ──> MEASURING ──> COMPACTING ──┐
 *                         ^           │           │   ^      │
 *                         └───────────┴───────────┘   └──────┘
 *
 * MEASURING      The leader flushes, because that alone may end the shortage.
 * COMPACTING     The leader has compacted as much of the oldest history as is missing, and flushes
 *                again. Recent history goes only for a write that does not fit.
 * DEFRAGMENTING  Compaction has left gaps in pages instead of freeing them, so the node copies its
 *                state. Each member decides for itself, and a leader compacts nothing meanwhile.
 *
 * A write that does not fit waits for these steps. A node counts as full only if none can help. */
#ifndef PHALANX_REPLICA_HEADROOM_H
#define PHALANX_REPLICA_HEADROOM_H

#include "replica/internal.h"

/* True after a start or a snapshot installation, until the state's size has been measured. */
bool replica__quota_is_unknown(const struct replica *r);
bool replica__is_over_quota(const struct replica *r);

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
