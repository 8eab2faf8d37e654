/* After a start, the state may be older than what this node has shown before, or empty. A watch
 * from now would replay old changes, and a backup would lack acknowledged writes. So both wait, as
 * stale reads do, until the node has applied a read index or has given up looking for a leader.
 *
 * A read that the node forwards shows a newer state than its own too. Stale reads then count as
 * linearizable, until it has applied a read index from after that read's deadline.
 *
 * A follower's commit index ends with its own log, however far the leader is ahead. So it is ready
 * only once it has applied a read index, after its start, a lag, or a long leaderless time. */
#include "replica/internal.h"

/* In election timeouts. All members wait for the flushes of a large entry at the same time, and all
 * writes wait for a leader that stands still. */
#define LAG_TIMEOUTS 3
#define SHARED_LAG_TIMEOUTS 12

/* Members with equally slow disks take turns in stalling. After all have stalled together, the
 * longer limit applies for this long. */
#define SLOW_CLUSTER_TIMEOUTS 120

/* After so many, a node is unready even if no other member does better. It keeps its watches. */
#define HUNG_TIMEOUTS 30

static bool is_open(const struct replica *r) {
    return r->has_past || r->is_stopping;
}

bool replica__gate_holds(struct replica *r, struct replica_event *event) {
    bool is_history = event->kind == REPLICA_HISTORY && !r->gate.has_lagged && !r->is_removed;
    if (is_open(r) || (!is_history && event->kind != REPLICA_SNAPSHOT))
        return false;
    STAILQ_INSERT_TAIL(&r->gate.events, event, link);
    return true;
}

void replica__gate_forwarded(struct replica *r, const struct replica_request *read) {
    struct replica_gate *gate = &r->gate;
    if (gate->shown_until_ms < read->deadline_ms)
        gate->shown_until_ms = read->deadline_ms;
    gate->covers_shown = false;
}

bool replica__may_read_stale(const struct replica *r) {
    return r->has_past && (r->gate.shown_until_ms == 0 || raft_status(r->raft)->leader == 0);
}

void replica__gate_confirmed(struct replica *r, const struct raft_read *read) {
    if (r->gate.token != 0 && r->gate.index == 0 && read->token >= r->gate.token)
        r->gate.index = read->index;
}

void replica_set_peer_progress(struct replica *r, raft_index applied_index) {
    r->gate.are_peers_stalled =
        applied_index != UINT64_MAX && applied_index <= r->gate.peer_progress;
    r->gate.peer_progress = applied_index != UINT64_MAX ? applied_index : r->commit_to;
}

/* A node keeps up while its log reaches the leader's commit index in time, and applying does not
 * stand still. A node that applies too slowly soon takes no more appends, so its log lags too. */
static bool lags(struct replica *r, uint64_t passed_ms) {
    struct replica_gate *gate = &r->gate;
    bool is_large = kv_machine_is_applying(r->machine);
    bool applies = r->has_progressed || kv_machine_meta(r->machine)->applied_index >= r->commit_to;
    gate->lag_ms += passed_ms;
    gate->outpaced_ms += gate->are_peers_stalled ? 0 : passed_ms;
    if (applies && (r->commit_to >= gate->goal || is_large)) {
        raft_index commit = raft_status(r->raft)->commit_index;
        gate->goal = commit > gate->leader_commit ? commit : gate->leader_commit;
        gate->lag_ms = gate->outpaced_ms = 0;
    }
    uint64_t timeout_ms = r->config.raft.election_timeout_ms;
    if (gate->lag_ms - gate->outpaced_ms > LAG_TIMEOUTS * timeout_ms)
        gate->slow_until_at_ms = r->now_ms + SLOW_CLUSTER_TIMEOUTS * timeout_ms;
    bool is_shared = is_large || replica_leads(r) || r->now_ms < gate->slow_until_at_ms;
    return gate->outpaced_ms > (is_shared ? SHARED_LAG_TIMEOUTS : LAG_TIMEOUTS) * timeout_ms;
}

/* After a short gap, such as a leadership transfer, followers are ready again at once. */
void replica__gate_watch_leader(struct replica *r, bool is_led) {
    struct replica_gate *gate = &r->gate;
    uint64_t gap_ms = r->now_ms - gate->led_at_ms, timeout_ms = r->config.raft.election_timeout_ms;
    bool is_lagging = is_led && lags(r, least(gap_ms, timeout_ms));
    bool is_behind = is_lagging || gate->lag_ms > HUNG_TIMEOUTS * timeout_ms;
    if (gap_ms > timeout_ms || is_behind)
        gate->is_current = gate->covers_gap = false;
    if (is_led)
        gate->led_at_ms = r->now_ms;
    gate->is_current |= replica_leads(r) && !is_behind;
    gate->has_lagged = is_lagging || (gate->has_lagged && is_led && !gate->is_current);
}

/* Requests a read index even if nothing waits, as the quorum may be gone when a backup needs it. */
bool replica__gate_opens(struct replica *r) {
    struct replica_gate *gate = &r->gate;
    if (gate->index != 0 && kv_machine_meta(r->machine)->applied_index >= gate->index) {
        r->has_past = true;
        gate->is_current |= gate->covers_gap;
        gate->has_lagged &= !gate->is_current;
        gate->token = gate->index = 0;
        if (gate->covers_shown)
            gate->shown_until_ms = 0;
    }
    bool is_shown = gate->shown_until_ms != 0 && r->now_ms >= gate->shown_until_ms;
    bool is_unsure = !gate->is_current && !r->is_stopping;
    if ((!is_open(r) || is_shown || is_unsure) && gate->token == 0 &&
        replica__ask_for_index(r, RAFT_CONFIRM_PROMPTLY)) {
        gate->token = r->read_token;
        gate->covers_shown = is_shown;
        gate->covers_gap = true;
    }
    return is_open(r) || gate->has_lagged || r->is_removed;
}

static enum status stop_at_auth_change(void *context, const struct raft_entry *entry) {
    (void)context;
    bool is_change = entry->type == RAFT_ENTRY_COMMAND && kv_command_is_auth_change(entry->payload);
    return is_change ? STATUS_OVERLOAD : STATUS_OK;
}

/* Whether this node had applied entries before its start, and has applied them again. */
static bool has_replayed(const struct replica *r) {
    bool had_state = r->config.machine.meta.applied_index > 0 || r->config.raft.commit_index > 0;
    return had_state && kv_machine_meta(r->machine)->applied_index >= r->config.raft.commit_index;
}

/* Before a crash this node may have enforced a change of users that its state lacks. It must not
 * fall back to the older permissions, so with such an entry in its log it waits for a leader. */
bool replica__gate_gives_up(struct replica *r) {
    if (r->has_past || r->now_ms < r->alone_ms || !has_replayed(r))
        return false;
    const struct replica_log_ports *log = &r->ports->log;
    raft_index first = kv_machine_meta(r->machine)->applied_index + 1;
    raft_index last = r->pending_log.first - 1;
    if (first > last ||
        log->read(log->context, first, last, stop_at_auth_change, NULL) == STATUS_OK)
        return true;
    r->alone_ms = UINT64_MAX;
    return false;
}
