/* When the leader sends a request to the monitor, in simulated time and with the real findings. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "findings/findings.h"
#include "monitor/schedule.h"

#include <stdio.h>

#define MINUTE_S 60U
#define VOTERS 3U

static struct node_status status;
static struct node_report report;
static struct findings findings;
static struct node_finding told; /* by a follower; without a name: nothing */
static struct monitor_schedule schedule;
static struct monitor_decision decision;
static uint64_t now_ms;

static void set_leading(bool is_leading) {
    status.role = is_leading ? NODE_LEADER : NODE_FOLLOWER;
    status.leader = is_leading ? 1 : 2;
}

static int lead_healthy_voters(void **state) {
    (void)state;
    memset(&findings, 0, sizeof findings);
    told = (struct node_finding){0};
    schedule = (struct monitor_schedule){.interval_ms = MINUTE_S * 1000};
    now_ms = 0;
    status = (struct node_status){.name = "node-0", .voter_count = VOTERS, .is_ready = true};
    set_leading(true);
    report = (struct node_report){.quorum = 2,
                                  .voters_in_reach = VOTERS,
                                  .failures_left = 1,
                                  .member_count = VOTERS};
    for (unsigned i = 0; i < VOTERS; i++) {
        report.members[i] = (struct node_member){.identity = i + 1,
                                                 .is_self = i == 0,
                                                 .is_voter = true,
                                                 .is_connected = true,
                                                 .digest_age_ms = NODE_UNKNOWN,
                                                 .digest.resources = NODE_RESOURCES_UNKNOWN};
        (void)snprintf(report.members[i].name, NAME_BYTES_MAX, "node-%u", i);
    }
    return 0;
}

/* For one voter at a time. */
static void set_connected(size_t index, bool is_connected) {
    report.members[index].is_connected = is_connected;
    report.members[index].silent_ms = 0;
    report.voters_in_reach = is_connected ? VOTERS : VOTERS - 1;
    report.failures_left = is_connected;
}

static void tell(const char *name) {
    told = (struct node_finding){.about = "node-1", .text = "the text"};
    (void)snprintf(told.name, sizeof told.name, "%s", name);
}

static unsigned requests_in(unsigned seconds) {
    unsigned count = 0;
    for (unsigned second = 0; second < seconds; second++) {
        now_ms += 1000;
        told.for_ms += 1000;
        for (size_t i = 0; i < VOTERS; i++)
            report.members[i].silent_ms += report.members[i].is_connected ? 0 : 1000;
        findings_look(&findings, &(struct findings_view){now_ms, &status, &report},
                      &report.findings);
        findings_merge(&report.findings, &told, *told.name ? 1 : 0);
        decision = monitor__decide(&schedule, now_ms, &status, &report);
        count += decision.is_due;
    }
    return count;
}

static void only_the_leader_sends_one_request_a_minute(void **state) {
    (void)state;
    assert_int_equal(requests_in(10 * MINUTE_S), 10);
    set_leading(false);
    assert_int_equal(requests_in(10 * MINUTE_S), 0);
    assert_null(decision.obstacle);
}

static void a_lost_voter_stops_the_requests_until_it_returns(void **state) {
    (void)state;
    set_connected(1, false);
    (void)requests_in(MINUTE_S);
    assert_int_equal(requests_in(60 * MINUTE_S), 0);
    assert_non_null(strstr(decision.obstacle, "node-1 is unreachable"));
    set_connected(1, true);
    assert_int_equal(requests_in(1), 1);
}

static void a_new_leader_sends_nothing_while_a_voter_is_lost(void **state) {
    (void)state;
    set_leading(false);
    set_connected(2, false);
    (void)requests_in(10 * MINUTE_S);
    set_leading(true);
    assert_int_equal(requests_in(10 * MINUTE_S), 0);
}

/* The request that was due in its earlier leadership would go out before the finding appears. */
static void a_returning_leader_sends_nothing_while_a_voter_is_lost(void **state) {
    assert_int_not_equal(requests_in(10 * MINUTE_S), 0);
    a_new_leader_sends_nothing_while_a_voter_is_lost(state);
}

static void restarts_without_a_pause_between_them_skip_no_request(void **state) {
    (void)state;
    unsigned count = 0;
    for (size_t restart = 0; restart < 12; restart++) {
        set_connected(1 + restart % 2, false);
        count += requests_in(55);
        assert_int_equal(report.findings.count, 2);
        assert_null(decision.obstacle);
        set_connected(1 + restart % 2, true);
    }
    assert_int_equal(count, 11);
}

static void a_finding_of_a_follower_stops_the_requests_even_if_it_is_unknown(void **state) {
    (void)state;
    const char *const names[] = {"PhalanxDiskFull", "PhalanxCertificates", "PhalanxOfTheFuture"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        tell(names[i]);
        assert_int_equal(requests_in(10 * MINUTE_S), 0);
        assert_string_equal(decision.obstacle, "the text");
    }
}

static void a_notice_stops_nothing_and_hides_nothing(void **state) {
    (void)state;
    tell("PhalanxHistoryShortened");
    assert_int_equal(requests_in(60 * MINUTE_S), 60);
    status.lineage.restore.done_at_ms = 1;
    assert_int_equal(requests_in(60 * MINUTE_S), 60);
    assert_int_equal(report.findings.count, 2);
    report.has_invalid_certificates = true;
    assert_int_equal(requests_in(10 * MINUTE_S), 0);
}

static void a_key_rotation_stops_the_requests_if_it_is_left_unfinished(void **state) {
    (void)state;
    report.keys.count = 2;
    assert_int_equal(requests_in(30 * MINUTE_S), 30);
    assert_int_equal(requests_in(30 * MINUTE_S), 0);
}

#define TEST(name) cmocka_unit_test_setup(name, lead_healthy_voters)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(only_the_leader_sends_one_request_a_minute),
        TEST(a_lost_voter_stops_the_requests_until_it_returns),
        TEST(a_new_leader_sends_nothing_while_a_voter_is_lost),
        TEST(a_returning_leader_sends_nothing_while_a_voter_is_lost),
        TEST(restarts_without_a_pause_between_them_skip_no_request),
        TEST(a_finding_of_a_follower_stops_the_requests_even_if_it_is_unknown),
        TEST(a_notice_stops_nothing_and_hides_nothing),
        TEST(a_key_rotation_stops_the_requests_if_it_is_left_unfinished),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
