/* Which members count toward a quorum: for `ok-to-stop`, for free space, and for writes. */
#include "health/health.h"
#include "support/assertions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct node_status status;
static struct node_report report;
static struct health_stop_request request;
static struct health_stop stop;
static struct node_member *const a = &report.members[0]; /* this node */
static struct node_member *const b = &report.members[1]; /* the leader */
static struct node_member *const c = &report.members[2];

static struct node_member *add_member(char name, bool is_voter) {
    struct node_member *member = &report.members[report.member_count++];
    *member = (struct node_member){.identity = report.member_count,
                                   .name = {name},
                                   .is_self = member == a,
                                   .is_voter = is_voter,
                                   .is_connected = true};
    member->digest = (struct node_digest){.is_ready = true,
                                          .leader = 2,
                                          .uptime_ms = 1000,
                                          .log = {.last = 9, .commit = 9, .applied = 9},
                                          .trip_count = 4,
                                          .trips = {{1, 1}, {2, 1}, {3, 1}, {4, 1}}};
    return member;
}

static int given_three_voters_in_sync(void **state) {
    (void)state;
    status = (struct node_status){.name = "a", .identity = 1, .leader = 2, .is_ready = true};
    report = (struct node_report){.quorum = 2, .election_timeout_ms = 1000};
    request = (struct health_stop_request){.age_ms_max = 100, .applied_min = 9};
    for (const char *name = "abc"; *name; name++)
        add_member(*name, true);
    return 0;
}

static bool may_stop(const char *name) {
    request.name = name;
    stop = health_may_stop(&status, &report, &request);
    return stop.outcome == HEALTH_STOP_YES;
}

static bool is(enum health_verdict verdict) {
    const struct health health = health_judge(&status, &report);
    return health_is(&health, verdict);
}

static void a_member_that_has_committed_but_not_applied_does_not_count(void **state) {
    (void)state;
    assert_true(may_stop("a"));
    assert_string_equal(stop.text, "a can stop: 2 of 3 voters would remain, and a quorum is 2");
    c->digest.log.applied = 8;
    assert_false(may_stop("a"));
    assert_string_equal(
        stop.text, "a cannot stop: 1 of 3 voters would remain, and a quorum is 2; c is behind");
    assert_true(may_stop("c"));
    assert_null(strstr(stop.text, "behind"));
}

static void a_member_must_be_reachable_ready_and_able_to_vote(void **state) {
    (void)state;
    c->digest.uptime_ms = 999;
    assert_false(may_stop("a"));
    c->digest.uptime_ms = 1000;
    c->digest.is_ready = false;
    assert_false(may_stop("a"));
    assert_contains(stop.text, "c is not ready");
    c->digest.is_ready = true;
    c->is_connected = false;
    assert_false(may_stop("a"));
    assert_contains(stop.text, "c is unreachable");
}

static void a_full_member_counts_only_for_the_stop_of_another_full_one(void **state) {
    (void)state;
    c->digest.disk_is_full = true;
    assert_false(may_stop("a"));
    a->digest.disk_is_full = true;
    assert_true(may_stop("a"));
}

static void the_remaining_voters_must_reach_each_other(void **state) {
    (void)state;
    b->digest.uptime_ms = c->digest.uptime_ms = 10000;
    b->digest.trip_count = c->digest.trip_count = 1;
    assert_false(may_stop("a"));
    assert_contains(stop.text, "b and c are partitioned from each other");
    assert_true(may_stop("b"));
}

static void a_member_that_has_just_started_is_not_called_partitioned(void **state) {
    (void)state;
    b->digest.uptime_ms = 10000;
    c->digest.uptime_ms = 9999;
    b->digest.trip_count = c->digest.trip_count = 1;
    assert_false(may_stop("a"));
    assert_string_equal(stop.text, "a cannot stop: 1 of 3 voters would remain, and a quorum is 2; "
                                   "b and c have not confirmed their connection yet");
}

static void a_link_that_one_member_reports_is_not_called_a_partition(void **state) {
    (void)state;
    b->digest.uptime_ms = c->digest.uptime_ms = 10000;
    c->digest.trip_count = 1;
    assert_false(may_stop("a"));
    assert_contains(stop.text, "b and c have not confirmed their connection yet");
    assert_true(may_stop("b"));
}

static void a_learner_may_stop_and_does_not_count(void **state) {
    (void)state;
    add_member('d', false);
    c->is_connected = false;
    assert_false(may_stop("a"));
    assert_true(may_stop("d"));
    assert_true(stop.needs_digests);
    b->digest_age_ms = 100;
    assert_false(may_stop("d"));
    assert_contains(stop.text, "the leader does not respond");
}

static void a_name_that_two_members_share_means_the_voter(void **state) {
    (void)state;
    struct node_member *twin = add_member('c', false);
    a->digest.is_ready = false;
    assert_false(may_stop("c"));
    twin->is_voter = true;
    c->is_voter = false;
    assert_false(may_stop("c"));
}

static void a_stop_needs_a_settled_membership_of_three_voters(void **state) {
    (void)state;
    assert_false(may_stop("x"));
    assert_int_equal(stop.outcome, HEALTH_STOP_NO_SUCH_MEMBER);
    report.is_joint = true;
    assert_false(may_stop("a"));
    report.is_joint = false;
    c->is_voter = false;
    assert_false(may_stop("a"));
    assert_int_equal(stop.outcome, HEALTH_STOP_NEVER);
    a->is_voter = b->is_voter = false;
    assert_false(may_stop("a"));
    assert_int_equal(stop.outcome, HEALTH_STOP_NOT_NOW);
    status.is_new = true;
    assert_true(may_stop("a"));
    assert_false(may_stop("b"));
}

static void a_node_behind_the_leader_approves_only_its_own_repair(void **state) {
    (void)state;
    b->digest.log.last = a->digest.log.last = 12;
    assert_true(is(HEALTH_MAY_STOP)); /* the verdict waits for nothing */
    assert_false(may_stop("a"));
    assert_int_equal(stop.awaited_index, 12);
    a->digest.disk_is_full = c->digest.disk_is_full = true;
    assert_false(may_stop("c"));
    assert_true(may_stop("a"));
}

static void the_awaited_index_is_that_of_the_longest_log_that_may_lead(void **state) {
    (void)state;
    add_member('d', false)->digest.log.last = 50;
    b->digest.log.last = 12;
    c->digest.leader = 0;
    request.awaited_index = 20;
    assert_false(may_stop("a"));
    assert_int_equal(stop.awaited_index, 12);
}

static void an_outdated_digest_does_not_name_the_leader(void **state) {
    (void)state;
    struct node_member *d = add_member('d', false);
    c->digest.log.last = 12;
    d->digest.leader = 3;
    assert_false(may_stop("a"));
    d->digest_age_ms = 100;
    assert_true(may_stop("a"));
    d->digest_age_ms = 0;
    d->is_connected = false;
    assert_true(may_stop("a"));
}

static void only_a_peers_digest_can_be_too_old(void **state) {
    (void)state;
    a->digest_age_ms = NODE_UNKNOWN;
    c->digest_age_ms = 98;
    assert_true(may_stop("b"));
    c->digest_age_ms = 99;
    assert_false(may_stop("b"));
}

static void a_silent_peer_is_unreachable(void **state) {
    (void)state;
    b->silent_ms = 2500;
    assert_true(health_is_reachable(b, 1000));
    b->silent_ms = 2501;
    assert_false(health_is_reachable(b, 1000));
    assert_true(health_is_reachable(b, 2501));
    b->is_connected = false;
    assert_false(health_is_reachable(b, 2501));
}

static void only_connected_peers_make_the_cluster_full(void **state) {
    (void)state;
    struct raft_configuration voters = {.count = 3};
    for (size_t i = 0; i < voters.count; i++) {
        voters.members[i] = (struct raft_member){.id = i + 1, .rights = RAFT_VOTER_NEW};
        report.members[i].digest.disk_is_full = true;
    }
    assert_true(health_cluster_space(&report, &voters, 1).is_cluster_full);
    c->is_connected = false;
    assert_false(health_cluster_space(&report, &voters, 1).is_cluster_full);
    assert_false(health_cluster_space(&report, &voters, 0).is_cluster_full);
}

static void writes_need_a_leader_with_a_quorum(void **state) {
    (void)state;
    status.leader = 1;
    report.voters_in_reach = 2;
    assert_true(is(HEALTH_ACCEPTS_WRITES));
    status.leader = 0;
    assert_false(is(HEALTH_HAS_LEADER));
    assert_false(is(HEALTH_ACCEPTS_WRITES));
    strcpy(status.leader_name, "x");
    assert_true(is(HEALTH_HAS_LEADER));
    report.voters_in_reach = 1;
    assert_false(is(HEALTH_ACCEPTS_WRITES));
}

static void a_learner_awaits_only_a_promotion_that_was_planned(void **state) {
    (void)state;
    const struct raft_configuration members = {0};
    status.role = NODE_LEARNER;
    assert_false(is(HEALTH_NON_LEARNER));
    status.is_promoting = true;
    assert_false(health_awaits_promotion(&status, &members, false, false));
}

static void a_node_starts_without_a_quorum_only_if_it_never_saw_a_leader(void **state) {
    (void)state;
    assert_true(health_has_started(&status, &report, true));
    status.is_ready = false;
    status.uptime_ms = 2999;
    assert_false(health_has_started(&status, &report, false));
    status.uptime_ms = 3000;
    assert_true(health_has_started(&status, &report, false));
    assert_false(health_has_started(&status, &report, true));
    report.leader_changes_total = 1;
    assert_false(health_has_started(&status, &report, false));
}

#define TEST(name) cmocka_unit_test_setup(name, given_three_voters_in_sync)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_member_that_has_committed_but_not_applied_does_not_count),
        TEST(a_member_must_be_reachable_ready_and_able_to_vote),
        TEST(a_full_member_counts_only_for_the_stop_of_another_full_one),
        TEST(the_remaining_voters_must_reach_each_other),
        TEST(a_member_that_has_just_started_is_not_called_partitioned),
        TEST(a_link_that_one_member_reports_is_not_called_a_partition),
        TEST(a_learner_may_stop_and_does_not_count),
        TEST(a_name_that_two_members_share_means_the_voter),
        TEST(a_stop_needs_a_settled_membership_of_three_voters),
        TEST(a_node_behind_the_leader_approves_only_its_own_repair),
        TEST(the_awaited_index_is_that_of_the_longest_log_that_may_lead),
        TEST(an_outdated_digest_does_not_name_the_leader),
        TEST(only_a_peers_digest_can_be_too_old),
        TEST(a_silent_peer_is_unreachable),
        TEST(only_connected_peers_make_the_cluster_full),
        TEST(writes_need_a_leader_with_a_quorum),
        TEST(a_learner_awaits_only_a_promotion_that_was_planned),
        TEST(a_node_starts_without_a_quorum_only_if_it_never_saw_a_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
