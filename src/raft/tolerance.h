/* How many more failures the cluster can tolerate, as far as this node can see. Pure. */
#ifndef PHALANX_RAFT_TOLERANCE_H
#define PHALANX_RAFT_TOLERANCE_H

#include "raft/raft.h"

struct tolerance {
    uint32_t quorum;
    uint32_t in_reach;      /* voters that can be reached */
    uint32_t failures_left; /* more that may fail; 0 without a quorum as well */
};

/* For a joint configuration: the half that tolerates less. All 0 without voters. */
struct tolerance tolerance_of(const struct raft_configuration *members,
                              bool (*is_in_reach)(const void *context, raft_id id),
                              const void *context);

/* For a joint configuration: those of both halves. */
size_t tolerance_count_voters(const struct raft_configuration *members);

#endif
