/* Heartbeats pass, while appends are slow or lost. */
#include "support/net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define TIMEOUT_MS ((uint64_t)1000)
#define LARGE_BYTES ((size_t)400000)
#define SEEDS 10

static struct net *given_a_leader(size_t count, uint64_t seed) {
    struct net *net = net_new(count, seed);
    net_elect(net, 1);
    net_elapse(net, TIMEOUT_MS + net_chance(net, TIMEOUT_MS));
    net->append_bytes_total = 0;
    return net;
}

static raft_index propose(struct net *net, size_t bytes) {
    static char text[LARGE_BYTES + 1];
    memset(text, 'a', bytes);
    text[bytes] = '\0';
    assert_int_equal(net_propose(net, net_leader(net), text), STATUS_OK);
    return net_status(net, net_leader(net))->last_index;
}

static void slow_appends_are_sent_once_and_depose_nobody(void **state) {
    (void)state;
    struct net *net = given_a_leader(5, 1);
    net->append_bytes_per_ms = LARGE_BYTES / (20 * TIMEOUT_MS);
    raft_index index = propose(net, LARGE_BYTES);
    for (int i = 0; i < 21; i++) {
        assert_int_equal(net_read(net, 2), STATUS_OK);
        net_elapse(net, TIMEOUT_MS);
        assert_int_equal(net_node(net, 2)->confirmed_token, net_node(net, 2)->token);
    }
    assert_int_equal(net_status(net, 1)->step_downs_total, 0);
    assert_int_equal(net_commit_index(net, 5), index);
    assert_int_equal(net->append_bytes_total, 4 * LARGE_BYTES);
    net_free(net);
}

static void a_lost_append_is_sent_once_more(void **state) {
    (void)state;
    struct net *net = given_a_leader(3, 1);
    net->append_bytes_per_ms = LARGE_BYTES / (5 * TIMEOUT_MS);
    net->loses_appends = 1;
    raft_index index = propose(net, LARGE_BYTES);
    net->loses_appends = 0;
    net_elapse(net, 6 * TIMEOUT_MS);
    assert_int_equal(net_commit_index(net, 3), index);
    assert_int_equal(net->append_bytes_total, 4 * LARGE_BYTES);
    net_free(net);
}

static void expect_replacement(size_t lost_bytes, size_t proposed_bytes) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct net *net = given_a_leader(seed % 2 == 0 ? 3 : 5, seed);
        net->jitter_ms = 20;
        net->loses_appends = 1;
        net->lost_append_bytes = lost_bytes;
        propose(net, proposed_bytes);
        net_elapse(net, 4 * TIMEOUT_MS);
        assert_int_equal(net_status(net, 1)->step_down_reason, RAFT_STEP_DOWN_STALLED);
        assert_true(net_leader(net) > 1);
        raft_index index = propose(net, 1);
        net_elapse(net, TIMEOUT_MS);
        assert_int_equal(net_commit_index(net, 1), index);
        net_free(net);
    }
}

static void a_leader_that_loses_all_appends_is_replaced(void **state) {
    (void)state;
    expect_replacement(0, 1);
}

static void a_leader_that_loses_only_large_appends_is_replaced(void **state) {
    (void)state;
    expect_replacement(1400, LARGE_BYTES);
}

static void a_leader_stays_if_the_others_are_no_quorum(void **state) {
    (void)state;
    struct net *net = given_a_leader(3, 1);
    net_crash(net, 3);
    net->loses_appends = 1;
    propose(net, 1);
    net_elapse(net, 10 * TIMEOUT_MS);
    assert_int_equal(net_status(net, 1)->step_downs_total, 0);
    net_free(net);
}

static void a_leader_stays_if_the_disks_of_its_followers_hang(void **state) {
    (void)state;
    struct net *net = given_a_leader(3, 1);
    net_disk_hold(net, 2);
    net_disk_hold(net, 3);
    propose(net, 1);
    net_elapse(net, 10 * TIMEOUT_MS);
    assert_int_equal(net_status(net, 1)->step_downs_total, 0);
    net_free(net);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(slow_appends_are_sent_once_and_depose_nobody),
        cmocka_unit_test(a_lost_append_is_sent_once_more),
        cmocka_unit_test(a_leader_that_loses_all_appends_is_replaced),
        cmocka_unit_test(a_leader_that_loses_only_large_appends_is_replaced),
        cmocka_unit_test(a_leader_stays_if_the_others_are_no_quorum),
        cmocka_unit_test(a_leader_stays_if_the_disks_of_its_followers_hang),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
