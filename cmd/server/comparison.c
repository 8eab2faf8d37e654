/* Exchanges state hashes with the other members, and publishes the result of comparing them.
 * No member stops because of that result, so a false alarm cannot cost the quorum. A diverged
 * member only keeps its data to itself: see replica_set_diverged(). */
#include "server/internal.h"
#include "server/verdict.h"

static struct health_states states_of(const struct server *s, const struct node_report *report) {
    struct health_states states = {.count = report->member_count, .quorum = report->quorum};
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        states.members[i] =
            (struct health_state){.id = member->identity,
                                  .is_voter = member->is_voter,
                                  .hashes = member->is_self
                                                ? replica_hashes(s->replica)
                                                : peers_hashes(s->peers, member->identity)};
    }
    return states;
}

/* NULL: all hashes are equal. */
static const struct node_difference *first_difference(const struct node_comparison *comparison) {
    if (comparison->diverged_count > 0)
        return &comparison->diverged[0];
    return comparison->is_disputed ? &comparison->disputed[0] : NULL;
}

/* The log records every difference, also one that ends before its alert is raised. */
static void begin_mismatch(const struct node_difference *difference) {
    log_error("state hash mismatch: members have different data; run `phalanx doctor`",
              log_u64("index", difference->index));
}

/* If the member that differed has ever led, the archive holds its data or its hashes, and a restore
 * cannot replay past them. */
static void end_mismatch(struct server *s) {
    log_info("the state hashes of the reachable members match again");
    if (s->backup)
        backup_uploader_renew_base(s->backup);
}

void server__recall_verdict(struct server *s) {
    raft_index index = verdict_load(s->settings->data_dir, s->summary.identity.id);
    s->compared_pairs.own_diverged_index = index;
    replica_set_diverged(s->replica, index != 0);
}

void server__compare_states(struct server *s, const struct node_report *report) {
    if (!s->replica)
        return;
    peers_tell_hashes(s->peers, replica_hashes(s->replica));
    const struct health_states states = states_of(s, report);
    raft_index known_index = s->compared_pairs.own_diverged_index;
    const struct node_comparison comparison = health_compare(&s->compared_pairs, &states);
    raft_index diverged_index = s->compared_pairs.own_diverged_index;
    if (diverged_index != known_index)
        verdict_save(s->settings->data_dir, s->summary.identity.id, diverged_index);
    replica_set_diverged(s->replica, comparison.is_diverged);
    const struct node_difference *difference = first_difference(&comparison);
    if (difference && !first_difference(&s->comparison))
        begin_mismatch(difference);
    else if (!difference && first_difference(&s->comparison))
        end_mismatch(s);
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    s->comparison = comparison;
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
}
