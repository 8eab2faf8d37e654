#include "health/health.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define PROBE(name) (1U << HEALTH_PROBE_##name)
#define READY (PROBE(READY) | PROBE(READY_OR_NEW))
#define IN_SYNC (READY | PROBE(GRPC) | PROBE(SERVING))
#define READS (IN_SYNC | PROBE(ETCD_HEALTH) | PROBE(ETCD_LINEARIZABLE_READ))

static struct node_status status;
static struct node_report report;
static struct raft_configuration voters;

/* This node is "a", and follows "b". */
static int given_three_healthy_voters(void **state) {
    (void)state;
    status = (struct node_status){.name = "a", .identity = 1, .leader = 2, .is_ready = true};
    report = (struct node_report){.member_count = 3, .quorum = 2, .election_timeout_ms = 1000};
    report.voters_in_reach = 3;
    voters.count = 3;
    for (size_t i = 0; i < 3; i++) {
        voters.members[i] =
            (struct raft_member){.id = i + 1, .rights = RAFT_VOTER_NEW, .name = {"abc"[i]}};
        report.members[i] = (struct node_member){
            .identity = i + 1,
            .name = {"abc"[i]},
            .is_self = i == 0,
            .is_voter = true,
            .is_connected = true,
            .digest = {.is_ready = true,
                       .leader = 2,
                       .uptime_ms = 5000,
                       .trip_count = 3,
                       .trips = {{1, 1}, {2, 1}, {3, 1}}},
        };
    }
    return 0;
}

static unsigned failing_probes(void) {
    unsigned failing = 0;
    for (enum health_probe probe = 0; probe < HEALTH_PROBE_COUNT; probe++)
        failing |= health_passes(probe, &status) ? 0 : 1U << probe;
    return failing;
}

static bool is(enum health_verdict verdict) {
    const struct health health = health_judge(&status, &report);
    return health_is(&health, verdict);
}

static void a_healthy_node_gets_every_verdict(void **state) {
    (void)state;
    assert_int_equal(failing_probes(), 0);
    for (enum health_verdict verdict = 0; verdict < HEALTH_VERDICT_COUNT; verdict++) {
        assert_true(is(verdict));
        assert_non_null(health_verdict_name(verdict));
    }
}

static void each_fact_fails_its_probes_and_no_others(void **state) {
    (void)state;
    const struct {
        bool *fact;
        unsigned failing;
    } cases[] = {
        {&status.is_ready, IN_SYNC},
        {&status.is_catching_up, READS},
        {&status.lineage.is_sealed, READS | PROBE(CLI)},
        {&status.cannot_vote_yet, READY},
        {&status.awaits_promotion,
         READY | PROBE(GRPC) | PROBE(CLI) | PROBE(ETCD_HEALTH) | PROBE(ETCD_NON_LEARNER)},
        {&status.is_promoting, PROBE(ETCD_NON_LEARNER)},
        {&status.disk_is_full, PROBE(CLI) | PROBE(ETCD_SPACE)},
        {&status.is_cluster_full, PROBE(CLI) | PROBE(ETCD_SPACE)},
        {&status.has_space_alarm, PROBE(CLI) | PROBE(ETCD_SPACE)},
        {&status.has_corrupt_alarm,
         PROBE(CLI) | PROBE(ETCD_CORRUPTION) | PROBE(ETCD_DATA_CORRUPTION)},
        {&status.comparison.is_diverged, PROBE(CLI) | PROBE(ETCD_DATA_CORRUPTION)},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        *cases[i].fact = !*cases[i].fact;
        assert_int_equal(failing_probes(), cases[i].failing);
        *cases[i].fact = !*cases[i].fact;
    }
}

static void a_new_node_passes_ready_or_new_until_it_stalls(void **state) {
    (void)state;
    status = (struct node_status){.is_new = true, .waiting = "waiting for b"};
    assert_string_equal(health_probe_failure(HEALTH_PROBE_READY, &status), "waiting for b");
    assert_true(health_passes(HEALTH_PROBE_READY_OR_NEW, &status));
    status.age_ms = HEALTH_STALL_MS + 1;
    assert_false(health_passes(HEALTH_PROBE_READY_OR_NEW, &status));
}

static void puts_need_space_on_the_leader(void **state) {
    (void)state;
    status.disk_is_full = true;
    assert_true(is(HEALTH_ACCEPTS_WRITES));
    status.role = NODE_LEADER;
    assert_false(is(HEALTH_ACCEPTS_WRITES));
    report.members[2].digest.disk_is_full = true;
    assert_false(health_cluster_space(&report, &voters, 2).is_cluster_full);
    assert_true(health_cluster_space(&report, &voters, 3).is_cluster_full);
    report.members[1].digest.disk_is_full = true;
    assert_int_equal(health_cluster_space(&report, &voters, 1).quorum, NODE_SPACE_FULL);
}

static void members_that_need_a_compaction_raise_no_alarm(void **state) {
    (void)state;
    report.members[1].digest.needs_compaction = true;
    assert_int_equal(health_cluster_space(&report, &voters, 2).quorum, NODE_SPACE_LEFT);
    report.members[2].digest.needs_compaction = true;
    struct health_space space = health_cluster_space(&report, &voters, 2);
    assert_int_equal(space.quorum, NODE_SPACE_NEEDS_COMPACTION);
    assert_false(space.is_cluster_full);
}

static void puts_need_a_quorum_only_at_the_leader(void **state) {
    (void)state;
    report.voters_in_reach = 1;
    assert_true(is(HEALTH_ACCEPTS_WRITES));
    report.members[1].is_connected = false;
    assert_false(is(HEALTH_ACCEPTS_WRITES));
    status.leader = status.identity;
    assert_false(is(HEALTH_ACCEPTS_WRITES));
}

static void a_promotion_is_awaited_until_it_is_committed(void **state) {
    (void)state;
    status.role = NODE_LEARNER;
    assert_false(health_awaits_promotion(&status, &voters, false, false));
    assert_true(health_awaits_promotion(&status, &voters, true, false));
    status.is_promoting = true;
    assert_true(health_awaits_promotion(&status, &voters, false, true));
    status.is_promoting = false;
    assert_false(health_awaits_promotion(&status, &voters, false, true));
    status.identity = 4; /* it replaces the voter of its name */
    assert_true(health_awaits_promotion(&status, &voters, false, false));
}

static void nobody_may_stop_while_the_voters_change(void **state) {
    (void)state;
    status.is_changing_voters = true;
    assert_false(is(HEALTH_MAY_STOP));
    report.members[0].is_voter = false;
    assert_false(is(HEALTH_MAY_STOP));
}

static void an_old_digest_does_not_allow_a_stop(void **state) {
    (void)state;
    struct health_stop_request request = {.age_ms_max = 100};
    report.members[2].digest_age_ms = 101;
    struct health_stop stop = health_may_stop(&status, &report, &request);
    assert_int_equal(stop.outcome, HEALTH_STOP_NOT_NOW);
    assert_non_null(strstr(stop.text, "c does not respond"));
    request.name = "c";
    assert_int_equal(health_may_stop(&status, &report, &request).outcome, HEALTH_STOP_YES);
}

static bool approves(struct health_stop_request *request) {
    struct health_stop stop = health_may_stop(&status, &report, request);
    request->awaited_index = stop.awaited_index;
    return stop.outcome == HEALTH_STOP_YES;
}

static void a_digest_that_was_in_flight_does_not_allow_a_stop(void **state) {
    (void)state;
    struct health_stop_request request = {.age_ms_max = 36};
    report.members[2].trip_us = 80000;
    assert_false(approves(&request));
    request.age_ms_max = 100;
    assert_true(approves(&request));
}

static void a_stop_waits_for_whoever_may_lead(void **state) {
    (void)state;
    struct health_stop_request request = {.name = "c", .age_ms_max = 100};
    report.members[2].digest_age_ms = 101;
    report.members[1].digest.leader = 3;
    assert_false(approves(&request));
    report.members[1].digest.leader = 0;
    assert_false(approves(&request));
    report.members[2].is_connected = false;
    assert_true(approves(&request));
}

static void a_stop_waits_for_entries_that_may_change_the_voters(void **state) {
    (void)state;
    struct health_stop_request request = {.name = "b", .age_ms_max = 100};
    report.members[1].digest.log.last = 7;
    assert_false(approves(&request));
    report.members[0].digest.log.commit = 7;
    report.members[1].digest.log.last = 900; /* written after the question */
    assert_true(approves(&request));
}

static void a_node_that_cannot_catch_up_may_stop(void **state) {
    (void)state;
    struct health_stop_request request = {.age_ms_max = 100};
    report.members[1].digest.log.last = 7;
    assert_false(approves(&request));
    report.members[0].digest.is_ready = false;
    assert_true(approves(&request));
}

#define TEST(name) cmocka_unit_test_setup(name, given_three_healthy_voters)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_healthy_node_gets_every_verdict),
        TEST(each_fact_fails_its_probes_and_no_others),
        TEST(a_new_node_passes_ready_or_new_until_it_stalls),
        TEST(puts_need_space_on_the_leader),
        TEST(members_that_need_a_compaction_raise_no_alarm),
        TEST(puts_need_a_quorum_only_at_the_leader),
        TEST(a_promotion_is_awaited_until_it_is_committed),
        TEST(nobody_may_stop_while_the_voters_change),
        TEST(an_old_digest_does_not_allow_a_stop),
        TEST(a_digest_that_was_in_flight_does_not_allow_a_stop),
        TEST(a_stop_waits_for_whoever_may_lead),
        TEST(a_stop_waits_for_entries_that_may_change_the_voters),
        TEST(a_node_that_cannot_catch_up_may_stop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
