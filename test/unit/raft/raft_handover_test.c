/* Leadership transfers just after restarts. After every step, the simulated network checks that no
 * leader lease or read lease overlaps with a later leader. */
#include "support/net.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define SEEDS 100

/* Node 1 leads, all others hold read leases, and the clocks run at different rates. */
static struct net *given_leases(uint64_t seed) {
    size_t count = seed % 2 ? 3 : 5;
    struct net *net = net_unstarted(count, count, seed);
    for (raft_id id = 1; id <= count; id++) {
        struct net_node *node = net_node(net, id);
        node->has_lease_reads = true;
        node->may_hold = RAFT_SETS_ALL;
        node->clock_permille = 1000 + (unsigned)net_chance(net, 900);
    }
    net_start_all(net);
    net_elect(net, 1);
    net_elapse(net, 500);
    assert_true(net_has_lease(net, 1));
    assert_int_not_equal(net_readable(net, 2), 0);
    return net;
}

static void restart(struct net *net, raft_id id) {
    net_crash(net, id);
    net_restart(net, id);
}

static bool is_silent(struct net *net, raft_id id) {
    const struct net_node *node = net_node(net, id);
    return raft_is_silent(node->raft, net_local_ms(net, node));
}

static void restarted_followers_take_over_while_they_are_silent(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct net *net = given_leases(seed);
        for (raft_id id = 2; id <= net->node_count; id++) {
            net_node(net, id)->silence_ms = 5000;
            restart(net, id);
        }
        net_elapse(net, 150);
        assert_int_equal(net_transfer(net, 1, 2), STATUS_OK);
        net_elapse(net, 500); /* the leader waits for the read leases that were forgotten */
        assert_true(is_silent(net, 3));
        assert_int_equal(net_leader(net), 2);
        net_free(net);
    }
}

static void a_silent_member_takes_over_only_after_an_unreachable_read_lease(void **state) {
    (void)state;
    struct net *net = given_leases(1);
    net_node(net, 2)->silence_ms = 5000;
    restart(net, 2);
    net_elapse(net, 150);
    net_isolate(net, 3);
    assert_int_not_equal(net_readable(net, 3), 0);
    assert_int_equal(net_transfer(net, 1, 2), STATUS_OK);
    for (size_t ms = 0; ms < 1000 && net_leader(net) != 2; ms++)
        net_elapse(net, 1);
    assert_int_equal(net_leader(net), 2);
    assert_int_equal(net_readable(net, 3), 0);
    net_free(net);
}

/* Any member restarts at any moment, the leader too, and messages are late, lost or repeated. */
static void no_lease_outlives_a_transfer_to_a_silent_member(void **state) {
    (void)state;
    size_t silent_leaders = 0;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct net *net = given_leases(seed);
        net->jitter_ms = net_chance(net, 100);
        net->doubled_permille = 100;
        for (size_t step = 0; step < 60; step++) {
            raft_id leader = net_leader(net), id = 1 + net_chance(net, net->node_count);
            uint64_t action = net_chance(net, 8);
            if (action < 2)
                restart(net, id);
            else if (action < 5 && leader != 0)
                (void)net_transfer(net, leader, id); /* refused during another transfer */
            else if (action == 5 && leader != 0)
                net_cut_way(net, id, leader);
            else
                net_heal(net);
            net_elapse(net, net_chance(net, 300));
            raft_id next = net_leader(net);
            silent_leaders += next != 0 && next != leader && is_silent(net, next);
        }
        net_free(net);
    }
    assert_true(silent_leaders >= SEEDS / 4);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(restarted_followers_take_over_while_they_are_silent),
        cmocka_unit_test(a_silent_member_takes_over_only_after_an_unreachable_read_lease),
        cmocka_unit_test(no_lease_outlives_a_transfer_to_a_silent_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
