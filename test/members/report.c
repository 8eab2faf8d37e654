/* Once a second, a node collects the facts for placement and the verdicts, and sends its digest. */
#include "world.h"

#include "raft/tolerance.h"
#include "version.h"

#define REPORT_MS 1000

static struct node_member *add_member(struct node *node, raft_id id, const char *name) {
    const struct raft_member *from =
        raft_configuration_find(replica_reported_configuration(node->replica), id);
    struct node_member *member = &node->report.members[node->report.member_count++];
    memset(member, 0, sizeof *member);
    member->identity = id;
    member->is_voter =
        from && from->rights != RAFT_LEARNER && !replica_is_promoting(node->replica, id);
    memcpy(member->name, name, sizeof member->name);
    return member;
}

static void add_self(struct node *node) {
    const struct node_status *status = &node->status;
    struct node_member *self = add_member(node, node->identity.id, node->identity.name);
    self->is_self = self->is_connected = true;
    self->digest = (struct node_digest){.version = PHALANX_VERSION,
                                        .role = status->role,
                                        .is_ready = health_passes(HEALTH_PROBE_READY, status),
                                        .disk_is_full = status->disk_is_full,
                                        .needs_compaction = status->needs_compaction,
                                        .term = status->term,
                                        .leader = status->leader,
                                        .log = {.first = status->first_index,
                                                .applied = status->applied_index,
                                                .commit = status->commit_index,
                                                .last = status->last_index},
                                        .uptime_ms = status->uptime_ms,
                                        .sync_p99_us = node->disk.sync_us};
}

static void add_peer(struct node *node, const struct raft_member *from) {
    struct node_member *member = add_member(node, from->id, from->name);
    struct node_digest *own = &node->report.members[0].digest;
    const struct node *peer = world_find(from->id);
    struct raft_peer_status progress;
    if (replica_peer_status(node->replica, from->id, &progress)) {
        member->progress = "REPLICATE";
        member->can_lead = progress.can_lead;
        member->match_index = progress.match_index;
        member->in_flight_bytes = progress.in_flight_bytes;
    }
    member->digest_age_ms = member->silent_ms = member->trip_us = NODE_UNKNOWN;
    if (!peer)
        return;
    const struct link *link = &node->from[peer->number];
    member->silent_ms = clock_ms() - link->heard_at_ms;
    member->is_connected = link->connection != 0;
    member->is_connected = health_is_reachable(member, world.election_ms);
    if (link->digest_at_ms == 0)
        return;
    member->digest = link->digest;
    member->digest_age_ms = clock_ms() - link->digest_at_ms;
    member->trip_us = 2 * link->delay_us;
    if (member->is_connected)
        own->trips[own->trip_count++] = (struct node_trip){from->id, member->trip_us};
}

static bool is_reachable(const void *report, raft_id id) {
    return node_member_find(report, id)->is_connected;
}

static void take_digest(void *node, void *digest, uint64_t from) {
    struct link *link = &((struct node *)node)->from[from];
    link->digest = *(struct node_digest *)digest;
    link->digest_at_ms = clock_ms();
}

static void place_leader(struct node *node) {
    const struct node_placement *placement = &node->report.placement;
    members_place(node->members, &node->report);
    if (placement->moves_in_ms != 0 || node->status.role != NODE_LEADER)
        return;
    world_trace("n%zu moves the leader to n%zu for %s", node->number,
                world_find(placement->better)->number,
                placement->unserved != 0 ? "availability" : "latency");
    world.move_count++;
    world.rescue_count += placement->unserved != 0;
}

void report_make(struct node *node) {
    const struct raft_configuration *members = replica_reported_configuration(node->replica);
    struct node_report *report = &node->report;
    node->reported_at_ms = clock_ms();
    node->report_due_ms = clock_ms() + REPORT_MS;
    report->member_count = 0;
    add_self(node);
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].id != node->identity.id)
            add_peer(node, &members->members[i]);
    report->election_timeout_ms = world.election_ms;
    report->is_joint = replica_is_changing_voters(node->replica);
    report->quorum = tolerance_of(members, is_reachable, report).quorum;
    replica_set_quorum_space(node->replica,
                             health_cluster_space(report, members, node->status.leader).quorum);
    replica_set_peer_progress(node->replica, health_peer_progress(report));
    place_leader(node);
    struct node_digest *digest = world_copy(&report->members[0].digest, sizeof *digest);
    FOR_EACH_NODE (peer)
        network_send(node, peer, take_digest, digest);
}
