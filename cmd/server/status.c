/* Collects the facts about this node from the replica and the other modules, and publishes them. */
#include "server/internal.h"
#include "server/readiness.h"

#include <stdio.h>
#include <string.h>

/* A learner already serves every request while its promotion commits, as the client that promoted
 * it may learn of the commit first. Without a leader, a learner of phalanx-server responds as a
 * follower does, so that operators can still log in. */
static enum rpc_learner_refusal learner_refusal(const struct server *s,
                                                const struct node_status *status) {
    if (!status->is_etcd_learner || status->is_promoting)
        return RPC_LEARNER_SERVES;
    if (s->settings->is_etcd)
        return RPC_LEARNER_AS_ETCD;
    return status->leader != 0 && status->is_catching_up ? RPC_LEARNER_CATCHING_UP
                                                         : RPC_LEARNER_SERVES;
}

void server__tell_member(struct server *s, const struct node_status *status) {
    rpc_server_set_member(s->rpc, status->cluster_id, status->member_id,
                          learner_refusal(s, status));
}

/* Before the status shows it: who has seen there that a leader is known, or that a learner votes,
 * must not be refused for the lack of it. */
static void tell_rpc(struct server *s, const struct node_status *was,
                     const struct node_status *is) {
    if (strcmp(was->leader_address, is->leader_address) != 0)
        rpc_server_set_leader(s->rpc, is->leader_address);
    if (was->cluster_id != is->cluster_id || was->member_id != is->member_id ||
        learner_refusal(s, was) != learner_refusal(s, is))
        server__tell_member(s, is);
    bool is_serving = health_passes(HEALTH_PROBE_GRPC, is);
    if (is_serving != health_passes(HEALTH_PROBE_GRPC, was))
        rpc_server_set_serving(s->rpc, is_serving);
    rpc_server_set_lease_count(s->rpc, is->role == NODE_LEADER ? (size_t)is->lease_count : 0);
}

/* Whether the peers and the views should not wait up to a second for the next report. */
static bool is_news(const struct node_status *was, const struct node_status *is) {
    return was->leader != is->leader || was->role != is->role ||
           was->setting_index != is->setting_index || was->cannot_vote_yet != is->cannot_vote_yet ||
           was->awaits_promotion != is->awaits_promotion ||
           was->is_changing_voters != is->is_changing_voters;
}

void server__publish_status(void *context, const struct node_status *status) {
    struct server *s = context;
    struct node_status is = *status;
    const char *leader = peers_client_address(s->peers, status->leader);
    is.uptime_ms = clock_ms() - s->started_ms; /* the replica may have started later */
    server__fill_etcd_member(s, &is);
    store_state_size(s->replica_state->store, &is.state_bytes, &is.state_used_bytes);
    if (status->state_used_bytes > 0) /* above the quota, until the replica hears of a flush */
        is.state_used_bytes = status->state_used_bytes;
    is.awaits_promotion = health_awaits_promotion(&is, replica_configuration(s->replica),
                                                  members_is_to_vote(s->members, is.identity),
                                                  s->status.awaits_promotion);
    is.refused_messages_total += peers_refused_total(s->peers); /* by handshakes */
    is.refused_nodes_total =
        peers_crowded_out_total(s->peers) + discovery_refused_total(s->discovery);
    if (is.leader_address[0] == '\0' && leader)
        snprintf(is.leader_address, sizeof is.leader_address, "%s", leader);
    struct node_status was = s->status;
    tell_rpc(s, &was, &is);
    peers_set_leader(s->peers, is.leader);
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    s->status = is;
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
    server__events(s, &was, &is);
    if (is_news(&was, &is) || readiness_is_due(s))
        s->reporter.due_ms = 0;
    s->leader_changes_total += is.leader != 0 && is.leader != s->last_leader;
    if (is.leader != 0)
        s->last_leader = is.leader;
}

void server__publish_progress(struct server *s) {
    if (replica_meta(s->replica)->applied_index == s->status.applied_index)
        return;
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    replica_fill_progress(s->replica, &s->status);
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
}

/* ---- Read by other threads ------------------------------------------------------------------- */

static struct node_watches read_watches(struct server *s) {
    struct watch_counts counts = watch_runner_counts(s->watch_runner);
    return (struct node_watches){.streams = counts.streams,
                                 .watchers = counts.watchers,
                                 .behind = counts.behind,
                                 .events_total = counts.events_total};
}

void server__read_status(void *context, struct node_status *ret_status) {
    struct server *s = context;
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    *ret_status = s->status;
    server__read_lifecycle(s, ret_status);
    ret_status->comparison = s->comparison;
    memcpy(ret_status->peer_problem, s->reporter.peer_problem, sizeof ret_status->peer_problem);
    const struct scrubber *scrubber = s->scrubber;
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
    if (ret_status->uptime_ms != 0)
        ret_status->age_ms = clock_ms() - s->started_ms - ret_status->uptime_ms;
    ret_status->is_cluster_full = s->is_cluster_full;
    ret_status->watches = read_watches(s);
    if (ret_status->state_bytes_max == 0) /* the replica does not know it yet */
        ret_status->state_bytes_max = s->settings->state_bytes_max;
    ret_status->damaged_records += scrubber_damaged(scrubber);
}
