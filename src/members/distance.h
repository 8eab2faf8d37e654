/* Which members are far from each other, by their round trips. Pure.
 *
 * A busy machine makes round trips longer, and never shorter. So two members are far apart once no
 * trip between them was short for a minute. After a short one, it takes an hour: a single one shows
 * that they are in one data centre, and that the others were only delayed. */
#ifndef PHALANX_MEMBERS_DISTANCE_H
#define PHALANX_MEMBERS_DISTANCE_H

#include "node/node_report.h"
#include "raft/raft.h"

#define FAR_US 10000
#define FAR_AFTER_MS 60000
#define FAR_AGAIN_MS 3600000

struct distance {
    raft_id one, other;
    uint64_t known_at_ms; /* when their round trip was first known; 0: not yet */
    uint64_t short_at_ms; /* when it was last short; 0: never since then */
};

/* Of each two members. */
struct distances {
    size_t count;
    struct distance list[(MEMBERS_MAX + 1) * MEMBERS_MAX / 2];
};

/* About once a second. */
void distances_look(struct distances *distances, const struct node_member *members, size_t count,
                    uint64_t now_ms);

bool distances_are_far(const struct distances *distances, raft_id one, raft_id other,
                       uint64_t now_ms);

#endif
