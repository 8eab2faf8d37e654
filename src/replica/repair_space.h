/* The disk space that repair needs. Installing a snapshot, defragmenting, restoring and rejoining
 * each build a second copy of the state beside the first. This file says how large the state may be
 * for that copy to fit; headroom.h keeps the state there. */
#ifndef PHALANX_REPLICA_REPAIR_SPACE_H
#define PHALANX_REPLICA_REPAIR_SPACE_H

#include "replica/internal.h"

/* The disk space for the state and its copy on the member that has the least. A member counts only
 * if a shorter history can make a copy fit there, and a shortage once it has lasted. 0: none. */
uint64_t replica__smallest_disk_bytes(const struct replica *r);

/* The size at which a state still leaves ample space for a copy; UINT64_MAX for an unknown disk. */
uint64_t replica__repair_limit_bytes(const struct replica *r, uint64_t disk_bytes);

/* The disk space that this node has lost so recently that it may return. */
uint64_t replica__recently_lost_bytes(const struct replica *r);

/* A second copy of the state exists or has just ended; and whether one may have taken space when
 * the disk was last measured. */
void replica__note_copy(struct replica *r);
bool replica__measurement_includes_copy(const struct replica *r);

/* The disk space that this node lacks for a copy and `spare_bytes` more. */
uint64_t replica__copy_missing_bytes(const struct replica *r, uint64_t spare_bytes);

/* The disk space that this node asks the leader to plan with; 0: none. */
uint64_t replica__reported_disk_bytes(const struct replica *r);

/* A lower bound on the size of the state without its history. */
uint64_t replica__live_bytes_min(const struct replica *r);

/* The size of a copy, which has no gaps in its pages. */
uint64_t replica__defragmented_bytes(const struct replica *r);

#endif
