/* The alerts about members whose data differs. */
#include "findings/findings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static struct findings findings;
static struct node_findings found;
static struct node_status status;
static struct node_report report;
static uint64_t now_ms;

static int follow_in_a_cluster_of_three(void **state) {
    (void)state;
    memset(&findings, 0, sizeof findings);
    now_ms = 1;
    status = (struct node_status){.name = "a", .identity = 1, .leader = 2, .is_ready = true};
    report = (struct node_report){.member_count = 3, .sync_mean_us = 1000};
    for (size_t i = 0; i < 3; i++)
        report.members[i] = (struct node_member){.identity = i + 1,
                                                 .name = {"abc"[i]},
                                                 .is_connected = true,
                                                 .digest.resources = NODE_RESOURCES_UNKNOWN};
    return 0;
}

static void pass(uint64_t seconds) {
    for (uint64_t i = 0; i < seconds; i++, now_ms += 1000)
        findings_look(&findings, &(struct findings_view){now_ms, &status, &report}, &found);
}

static void a_diverged_member_is_named_at_once(void **state) {
    (void)state;
    status.comparison = (struct node_comparison){.diverged_count = 1, .diverged = {{3, 77}}};
    pass(1);
    assert_int_equal(found.count, 1);
    assert_int_equal(found.list[0].severity, NODE_CRITICAL);
    assert_string_equal(found.list[0].about, "c");
    assert_string_equal(found.list[0].text, "the data of c differs from that of a majority of the "
                                            "voters: state hash mismatch at log index 77");
    status.comparison = (struct node_comparison){0};
    pass(1);
    assert_int_equal(found.count, 0);
}

static void a_dispute_waits_for_the_hashes_of_the_other_voters(void **state) {
    (void)state;
    status.comparison = (struct node_comparison){.is_disputed = true, .disputed = {{1, 8}, {2, 8}}};
    pass(10);
    assert_int_equal(found.count, 0);
    pass(1);
    assert_int_equal(found.count, 1);
    assert_int_equal(found.list[0].severity, NODE_CRITICAL);
    assert_string_equal(found.list[0].about, "");
    assert_string_equal(found.list[0].text,
                        "a and b have different data, and no majority of the voters confirms "
                        "either: state hash mismatch at log index 8");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_diverged_member_is_named_at_once, follow_in_a_cluster_of_three),
        cmocka_unit_test_setup(a_dispute_waits_for_the_hashes_of_the_other_voters,
                               follow_in_a_cluster_of_three),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
