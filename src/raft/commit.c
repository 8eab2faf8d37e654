#include "raft/internal.h"

/* During a transfer, writes go on until the members have given back their read leases. */
enum status raft__propose(struct raft *r, const struct raft_event *event) {
    size_t payload_bytes = event->propose.payload_bytes;
    raft_sets sets = RAFT_SETS_ALL & ~event->propose.unchanged;
    CHECK(payload_bytes <= ENTRY_BYTES_MAX);
    if (r->status.role != RAFT_LEADER)
        return STATUS_NOT_LEADER;
    if (r->transferee != 0 && !raft__has_grants(r)) {
        if (!event->propose.is_urgent || r->now_ms < r->urgent_at_ms)
            return STATUS_BUSY;
        r->has_urgent = true;
    }
    bool is_appended = raft__entry_append(r, r->hard.term, payload_bytes, sets);
    return is_appended ? STATUS_OK : STATUS_OVERLOAD;
}

/* Appends an entry of the engine's own. A configuration's payload is in r->own_payload. */
void raft__own_append(struct raft *r, enum raft_entry_type type, size_t payload_bytes) {
    CHECK(r->status.role == RAFT_LEADER);
    CHECK(r->accepted.own_count < sizeof r->own / sizeof r->own[0]);
    CHECK(raft__entry_append(r, r->hard.term, payload_bytes, RAFT_SETS_ALL));
    r->own[r->accepted.own_count++] =
        (struct raft_entry){.index = r->log.last_index,
                            .term = r->hard.term,
                            .type = type,
                            .payload = bytes_of(r->own_payload, payload_bytes)};
}

void raft__commit_to(struct raft *r, raft_index index) {
    CHECK(index <= r->log.last_index);
    if (index <= r->status.commit_index)
        return;
    r->status.commit_index = index;
    if (r->status.role == RAFT_LEADER && index >= r->noop_index)
        r->status.is_leader_ready = true;
    raft__configuration_committed(r);
}

/* Entries up to matched_index are the leader's own, so those of them that are committed anywhere
 * are committed here. For the others it has to be remembered until they arrive. */
void raft__committed(struct raft *r, raft_index index) {
    if (index > r->known_commit_index)
        r->known_commit_index = index;
    raft_index known = r->known_commit_index;
    if (r->status.role != RAFT_LEADER)
        raft__commit_to(r, known < r->matched_index ? known : r->matched_index);
}

/* The leader of a later term may have committed other entries than those that this node shares with
 * the leader it knows. */
void raft__committed_in(struct raft *r, raft_index index, raft_term term) {
    if (term <= r->hard.term || PLANTED(commit_of_later_term))
        raft__committed(r, index);
}

/* A leader counts its own entries only once they are durable (10.2.1). */
static uint64_t match_of(const void *context, raft_id id) {
    const struct raft *r = context;
    if (id == r->self)
        return PLANTED(count_self_early) ? r->log.last_index : r->status.durable_index;
    const struct raft_progress *peer = raft__peer(r, id);
    return peer ? peer->match_index : 0;
}

/* "Raft never commits log entries from previous terms by counting replicas. Only log entries from
 * the leader's current term are committed by counting replicas." (3.6.2) Members with a read lease
 * must have them too. */
void raft__commit_advance(struct raft *r) {
    if (r->status.role != RAFT_LEADER)
        return;
    raft_index index = raft__grants_limit(r, raft__quorum_value(&r->configuration, match_of, r));
    bool is_of_term = index >= r->noop_index || PLANTED(commit_old_term);
    if (is_of_term && index > r->status.commit_index) {
        CHECK(PLANTED(commit_old_term) || raft__log_term(&r->log, index) == r->hard.term);
        raft__commit_to(r, index);
    }
}
