/* How long a leader's entries take from being proposed to being committed. Looks at the two indexes
 * once a step rather than at each entry, so it costs next to nothing. */
#ifndef PHALANX_REPLICA_COMMIT_LATENCY_H
#define PHALANX_REPLICA_COMMIT_LATENCY_H

#include "base/durations.h"
#include "raft/raft.h"

/* Steps whose entries are not yet committed. Entries of further steps are not measured. */
#define COMMIT_LATENCY_MARKS ((size_t)1024)

struct commit_mark {
    raft_index last_index; /* of the entries proposed in one step */
    uint64_t count;
    uint64_t at_us;
};

/* Zeroed before its first use, but for `durations`. */
struct commit_latency {
    raft_term term; /* in which this node leads; 0: it does not */
    raft_index last_index;
    struct commit_mark marks[COMMIT_LATENCY_MARKS]; /* a ring, oldest first */
    size_t first;
    size_t count;
    struct durations *durations; /* measured; borrowed */
};

/* Call after each step of the replica; `now_us` is when the step began. */
void commit_latency_look(struct commit_latency *watch, const struct raft_status *raft,
                         uint64_t now_us);

#endif
