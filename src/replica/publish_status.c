/* The status that the replica publishes, and the functions that read its Raft state. */
#include "base/excess.h"
#include "replica/headroom.h"
#include "replica/internal.h"
#include "replica/repair_space.h"

#include <stdio.h>

static enum node_role role_of(const struct replica *r) {
    const struct raft_member *self =
        raft_configuration_find(raft_configuration(r->raft), r->config.identity.id);
    bool is_learner =
        self && (self->rights == RAFT_LEARNER || raft_is_promoting(r->raft, self->id));
    switch (raft_status(r->raft)->role) {
    case RAFT_FOLLOWER: return is_learner ? NODE_LEARNER : NODE_FOLLOWER;
    case RAFT_PRE_CANDIDATE:
    case RAFT_CANDIDATE: return NODE_CANDIDATE;
    case RAFT_LEADER: return NODE_LEADER;
    }
    return NODE_FOLLOWER;
}

/* Without a leader, every vote that an election may need is counted. */
static void count_members(const struct replica *r, struct node_status *status) {
    const struct raft_configuration *members = raft_reported_configuration(r->raft);
    status->voter_count = 0;
    for (size_t i = 0; i < members->count; i++)
        status->voter_count +=
            (members->members[i].rights & RAFT_VOTER_BOTH) != 0 &&
            (status->leader == 0 || !raft_is_promoting(r->raft, members->members[i].id));
    status->learner_count = (uint32_t)members->count - status->voter_count;
}

static void fill_raft(struct replica *r, struct node_status *status) {
    const struct raft_status *raft = raft_status(r->raft);
    const struct raft_member *leader =
        raft_configuration_find(raft_configuration(r->raft), raft->leader);
    status->role = role_of(r);
    status->is_promoting = raft_is_promoting(r->raft, r->config.identity.id);
    status->is_changing_voters = raft_is_changing_voters(r->raft);
    status->cannot_vote_yet = status->role == NODE_FOLLOWER && raft_is_silent(r->raft, r->now_ms);
    status->term = raft->term;
    status->is_transfer_term = raft->transfer_term == raft->term;
    status->elections_total = raft->elections_total;
    status->first_index = r->first_index;
    status->leader = raft->leader;
    snprintf(status->leader_name, sizeof status->leader_name, "%s", leader ? leader->name : "");
    snprintf(status->leader_address, sizeof status->leader_address, "%s",
             raft->role == RAFT_LEADER ? r->config.address : "");
}

void replica_fill_progress(const struct replica *r, struct node_status *status) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    status->last_index = raft_status(r->raft)->last_index;
    status->commit_index = raft_status(r->raft)->commit_index;
    status->applied_index = meta->applied_index;
    status->revision = meta->revision;
    status->compact_revision = meta->compact_revision;
    status->version_count = meta->version_count;
    status->lease_count = meta->lease_count;
    status->key_count = meta->key_count;
    status->key_value_bytes = meta->key_value_bytes;
    status->unflushed_bytes = kv_machine_unflushed_bytes(r->machine);
    status->state_hash = meta->hash;
    status->session_count = meta->session_count;
    const struct kv_tally tally = kv_machine_tally(r->machine);
    status->puts_total = tally.puts;
    status->deletes_total = tally.deletes;
    status->applied_ranges_total = tally.ranges;
    status->txns_total = tally.txns;
    status->has_space_alarm = (meta->alarms & KV_ALARM_BIT(KV_ALARM_NOSPACE)) != 0;
    status->has_corrupt_alarm = (meta->alarms & KV_ALARM_BIT(KV_ALARM_CORRUPT)) != 0;
}

static uint64_t date_of(struct replica *r, int64_t revision) {
    struct kv_origin origin;
    return kv_machine_origin(r->machine, revision, &origin) == STATUS_OK ? origin.at_ms : 0;
}

/* The revision of an empty or a bumped store has no origin, so the next one stands in for it. */
static uint64_t history_ms(struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    struct replica_oldest_revision *oldest = &r->oldest;
    int64_t revision = meta->compact_revision > 0 ? meta->compact_revision : 1;
    if (oldest->revision != revision) {
        oldest->at_ms = date_of(r, revision);
        if (oldest->at_ms == 0 && meta->revision <= revision)
            return 0;
        if (oldest->at_ms == 0)
            oldest->at_ms = date_of(r, revision + 1);
        oldest->revision = revision;
    }
    return oldest->at_ms > 0 ? 1 + excess(r->wall_at_ms, oldest->at_ms + 1) : 0;
}

static void fill_state(struct replica *r, struct node_status *status) {
    replica_fill_progress(r, status);
    status->history_ms = history_ms(r);
    status->history_bytes_min = kv_machine_history_bytes_min(r->machine);
    status->flushed_index = r->flushed_index;
    status->sessions_retired_total = kv_machine_sessions_retired(r->machine);
    status->damaged_records = kv_machine_damaged(r->machine);
}

/* What decides how requests are answered is published at once, all else a little later. */
static bool is_urgent(const struct replica *r) {
    return r->published_ms == 0 || r->published_ready != r->status.is_ready ||
           r->status.leader != replica_leader(r) || r->status.role != role_of(r) ||
           r->status.is_changing_voters != raft_is_changing_voters(r->raft);
}

void replica__publish(struct replica *r) {
    if (!is_urgent(r) && r->now_ms < r->published_ms + PUBLISH_MS) {
        r->is_status_dirty = true;
        return;
    }
    fill_raft(r, &r->status);
    count_members(r, &r->status);
    fill_state(r, &r->status);
    r->status.disk_is_full = replica__disk_is_full(r);
    r->status.needs_compaction = replica__needs_compaction(r);
    r->status.can_defragment = replica__is_able_to_defragment(r);
    r->status.defragment_obstacle = replica__defragment_obstacle(r);
    r->status.copy_missing_bytes = replica__copy_missing_bytes(r, 0);
    r->status.state_disk_bytes = replica__reported_disk_bytes(r);
    r->status.lacks_snapshot_space = r->repair_space.disks.lacks_snapshot_space;
    r->status.state_bytes_max = r->state_room.quota_bytes;
    r->status.state_used_bytes = replica__is_over_quota(r) ? r->state_room.used_bytes : 0;
    r->status.uptime_ms = r->now_ms - r->started_ms;
    r->published_ms = r->now_ms;
    r->published_ready = r->status.is_ready;
    r->is_status_dirty = false;
    r->ports->publish(r->ports->context, &r->status);
}

/* The client of a compaction or a defragmentation asks for the new size next. */
void replica__publish_size(struct replica *r) {
    r->published_ms = 0;
    replica__publish(r);
}

/* ---- For status pages and tools -------------------------------------------------------------- */

const struct raft_configuration *replica_configuration(const struct replica *r) {
    return raft_configuration(r->raft);
}

const struct raft_configuration *replica_reported_configuration(const struct replica *r) {
    return PLANTED(replacement_in_two_steps) ? raft_configuration(r->raft)
                                             : raft_reported_configuration(r->raft);
}

bool replica_is_changing_voters(const struct replica *r) {
    return raft_is_changing_voters(r->raft);
}

bool replica_is_promoting(const struct replica *r, raft_id id) {
    return raft_is_promoting(r->raft, id);
}

const struct raft_status *replica_raft(const struct replica *r) {
    return raft_status(r->raft);
}

const struct kv_meta *replica_meta(const struct replica *r) {
    return kv_machine_meta(r->machine);
}

raft_id replica_leader(const struct replica *r) {
    return raft_status(r->raft)->leader;
}

bool replica_leads(const struct replica *r) {
    const struct raft_status *raft = raft_status(r->raft);
    return raft->is_leader_ready && raft->role == RAFT_LEADER && r->ready_term == raft->term;
}

raft_index replica_last_index(const struct replica *r) {
    return raft_status(r->raft)->last_index;
}

enum status replica_setting(struct replica *r, struct bytes name, struct kv_setting *ret_setting,
                            uint64_t *ret_age_ms) {
    uint64_t now_ms = replica__logged_ms(r);
    enum status status = kv_machine_setting(r->machine, name, ret_setting);
    if (status == STATUS_OK)
        *ret_age_ms = now_ms > ret_setting->set_at_ms ? now_ms - ret_setting->set_at_ms : 0;
    return status;
}

bool replica_peer_status(const struct replica *r, raft_id id, struct raft_peer_status *ret_status) {
    return raft_status(r->raft)->role == RAFT_LEADER && raft_peer_status(r->raft, id, ret_status);
}
