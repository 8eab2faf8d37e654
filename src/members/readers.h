/* Who may answer linearizable reads beside the leader: by the cluster's rules (read_rules.h), and
 * by how far away the members are. Pure, like the placement, whose view of the members it shares.
 *
 * "Near" are members that a write waits for in any case, or not much longer: their round trip to
 * the leader is at most 5 % longer than that of the nearest majority. They are far from the leader
 * (distance.h), as in one data centre a read lease would save less than it costs. Their disks are
 * not much slower than the leader's, since a write waits for the disk too. */
#ifndef PHALANX_MEMBERS_READERS_H
#define PHALANX_MEMBERS_READERS_H

#include "members/placement.h"
#include "node/read_rules.h"

/* `placement` has just looked at the same view. `reads` keeps what the last look has found: it
 * takes less to stay near than to become so. */
void readers_look(const struct placement *placement, const struct placement_view *view,
                  const struct read_rules *rules, struct node_reads *reads);

/* For the Raft engine: the members and the sets of keys that they may read. Returns their count. */
size_t readers_list(const struct placement_view *view, const struct node_reads *reads,
                    struct raft_holder ret_holders[static MEMBERS_MAX]);

#endif
