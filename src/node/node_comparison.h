/* The state hashes that members exchange, and the result of comparing them (health/health.h). */
#ifndef PHALANX_NODE_COMPARISON_H
#define PHALANX_NODE_COMPARISON_H

#include "base/bounds.h"

#include <stdbool.h>
#include <stdint.h>

/* The hash of a member's state after it applied the entry `index`. */
struct node_hash {
    uint64_t index; /* 0: none */
    uint64_t hash;
};

/* A member's hashes at recent log indexes. Level k has the newest index that is an odd multiple of
 * 2^k, so all members choose the same indexes without a message. After entry 13:
 *
 *     level   0   1   2   3
 *     index  13  10  12   8
 *
 * The applied index is always among them. Two members that are d entries apart share an index that
 * is less than 4d entries behind the slower one, whatever the rate of writes. */
#define NODE_HASH_LEVELS ((size_t)32)

struct node_hashes {
    struct node_hash levels[NODE_HASH_LEVELS];
};

static inline void node_hashes_add(struct node_hashes *hashes, struct node_hash hash) {
    hashes->levels[__builtin_ctzll(hash.index | UINT64_C(1) << (NODE_HASH_LEVELS - 1))] = hash;
}

/* A member whose state differs from that of another member. */
struct node_difference {
    uint64_t identity;
    uint64_t index; /* the first log index at which this node saw the hashes differ */
};

struct node_comparison {
    /* This node has compared its state with that of every member that sends hashes, at this log
     * index or a later one. 0: with none, or not yet with all. */
    uint64_t compared_index;
    bool is_diverged; /* this node is among `diverged` */
    size_t diverged_count;
    struct node_difference diverged[MEMBERS_MAX]; /* a majority of the voters has another state */
    bool is_disputed;                             /* two members differ, and no majority decides */
    struct node_difference disputed[2];           /* those two */
};

#endif
