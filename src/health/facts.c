/* Facts that follow from the membership and the peers' digests. */
#include "health/health.h"
#include "raft/tolerance.h"

#include <string.h>

/* A peer is unreachable when it was silent for an election timeout, and at least this long. Nodes
 * send something once a second. */
#define REACH_MS_MIN 2500

/* A node that was waiting waits for the commit, and a learner that was ready stays ready. A learner
 * with the name of another member is about to replace that member. */
bool health_awaits_promotion(const struct node_status *status,
                             const struct raft_configuration *members, bool is_to_vote,
                             bool was_awaiting) {
    for (size_t i = 0; status->role == NODE_LEARNER && i < members->count; i++)
        if (members->members[i].id != status->identity &&
            strcmp(members->members[i].name, status->name) == 0)
            return true;
    return is_to_vote || (was_awaiting && status->is_promoting);
}

raft_index health_peer_progress(const struct node_report *report) {
    raft_index highest = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *peer = &report->members[i];
        const struct node_log *log = &peer->digest.log;
        if (peer->is_self || !peer->is_voter || !peer->is_connected || !peer->digest.is_ready)
            continue;
        if (log->applied >= log->last || peer->digest_age_ms > REACH_MS_MIN)
            return UINT64_MAX;
        highest = log->applied > highest ? log->applied : highest;
    }
    return highest;
}

bool health_is_reachable(const struct node_member *peer, uint64_t election_timeout_ms) {
    return peer->is_connected &&
           (peer->silent_ms <= election_timeout_ms || peer->silent_ms <= REACH_MS_MIN);
}

/* NULL for this node, and for a peer whose digest may be outdated. */
static const struct node_digest *peer_digest(const struct node_report *report, raft_id id) {
    const struct node_member *member = node_member_find(report, id);
    return member && !member->is_self && member->is_connected ? &member->digest : NULL;
}

static bool accepts_puts(const void *report, raft_id id) {
    const struct node_digest *digest = peer_digest(report, id);
    return !digest || !digest->disk_is_full;
}

static bool has_space(const void *report, raft_id id) {
    const struct node_digest *digest = peer_digest(report, id);
    return !digest || !(digest->disk_is_full || digest->needs_compaction);
}

struct health_space health_cluster_space(const struct node_report *report,
                                         const struct raft_configuration *members, raft_id leader) {
    struct tolerance accepting = tolerance_of(members, accepts_puts, report);
    if (accepting.in_reach < accepting.quorum)
        return (struct health_space){.quorum = NODE_SPACE_FULL, .is_cluster_full = true};
    struct tolerance with_space = tolerance_of(members, has_space, report);
    bool has_quorum = with_space.in_reach >= with_space.quorum;
    return (struct health_space){.quorum =
                                     has_quorum ? NODE_SPACE_LEFT : NODE_SPACE_NEEDS_COMPACTION,
                                 .is_cluster_full = !accepts_puts(report, leader)};
}

bool health_has_fragmenting_peer(const struct node_report *report,
                                 const struct raft_configuration *members) {
    for (size_t i = 0; i < members->count; i++) {
        const struct node_digest *digest = peer_digest(report, members->members[i].id);
        if (digest && !digest->can_defragment)
            return true;
    }
    return false;
}

uint64_t health_peer_disk_bytes(const struct node_report *report,
                                const struct raft_configuration *members) {
    uint64_t bytes = UINT64_MAX;
    for (size_t i = 0; i < members->count; i++) {
        const struct node_digest *digest = peer_digest(report, members->members[i].id);
        if (digest && digest->state_disk_bytes > 0)
            bytes = least(bytes, digest->state_disk_bytes);
    }
    return bytes;
}
