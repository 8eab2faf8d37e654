/* A member that a leader calls caught up has what was committed two election timeouts ago. */
#include "sim/sim.h"

void sim_check_caught_up(struct sim_checks *checks, const struct sim_node *node) {
    const struct raft_status *raft = raft_status(node->replica->raft);
    const struct raft_configuration *members = raft_configuration(node->replica->raft);
    struct sim_pace *pace = &checks->paces[node->number];
    uint64_t now_ms = node->replica->now_ms;
    if (pace->term != raft->term || now_ms > pace->at_ms + 2 * node->election_ms)
        *pace = (struct sim_pace){.term = raft->term,
                                  .at_ms = now_ms,
                                  .due_index = pace->term == raft->term ? pace->commit_index : 0,
                                  .commit_index = raft->commit_index};
    for (size_t i = 0; i < members->count; i++) {
        struct raft_peer_status peer;
        if (replica_peer_status(node->replica, members->members[i].id, &peer) &&
            peer.is_caught_up && peer.match_index < pace->due_index)
            sim_fail(checks->sim, "node %zu calls %llu caught up at %llu, long after %llu",
                     node->number, (unsigned long long)peer.id,
                     (unsigned long long)peer.match_index, (unsigned long long)pace->due_index);
    }
}
