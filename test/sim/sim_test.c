/* About a hundred simulated clusters, of every size. `make sim` runs ten thousand. */
#include "sim/sim.h"

#include <inttypes.h>
#include <malloc.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void assert_sound(uint64_t seed, size_t node_count, bool is_blind) {
    struct sim_options options = {.seed = seed, .node_count = node_count, .is_blind = is_blind};
    struct sim_result result;
    sim_run(&options, &result);
    if (result.has_failed)
        fail_msg("%s; again: phalanx-sim --seed %" PRIu64 " --nodes %zu", result.failure, seed,
                 node_count);
}

static void clusters_of_any_size_hold_their_promises(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= 50; seed++)
        assert_sound(seed, 0, false);
}

static void clusters_of_each_size_hold_their_promises(void **state) {
    (void)state;
    for (size_t nodes = 1; nodes <= SIM_NODES_MAX; nodes++)
        for (uint64_t seed = 20001; seed <= 20005; seed++)
            assert_sound(seed, nodes, false);
}

static void seeds_that_once_failed_pass(void **state) {
    (void)state;
    assert_sound(4200809, 0, false); /* a follower relayed a renewal from a slower leader */
    assert_sound(4201206, 0, false); /* likewise */
    assert_sound(5103076, 0, false); /* a crash hid a corrupt record from the snapshot's sender */
}

static uint64_t digest_of(uint64_t seed, bool is_blind) {
    struct sim_options options = {.seed = seed, .is_blind = is_blind};
    struct sim_result result;
    sim_run(&options, &result);
    return result.digest;
}

static void a_replay_is_the_same_to_the_last_bit(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++)
        assert_true(digest_of(seed, false) == digest_of(seed, false));
    assert_true(digest_of(1, false) != digest_of(2, false));
}

static void looking_on_changes_nothing(void **state) {
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++)
        assert_true(digest_of(seed, false) == digest_of(seed, true));
}

static void faults_can_be_left_out(void **state) {
    (void)state;
    bool is_spared[4096];
    for (size_t i = 0; i < sizeof is_spared; i++)
        is_spared[i] = i % 2 == 0;
    struct sim_options options = {.seed = 1, .is_spared = is_spared};
    struct sim_result result;
    sim_run(&options, &result);
    assert_false(result.has_failed);
    assert_true(result.fault_count <= sizeof is_spared);
    assert_true(result.digest != digest_of(1, false));
}

/* ---- Directed runs --------------------------------------------------------------------------- */

static void run_directed(uint64_t seed, size_t node_count, void (*direct)(struct sim_weather *),
                         struct sim_result *ret_result) {
    sim_run(&(struct sim_options){.seed = seed, .node_count = node_count, .direct = direct},
            ret_result);
    if (ret_result->has_failed)
        fail_msg("seed %" PRIu64 ": %s", seed, ret_result->failure);
}

static void crash_in_large_entries(struct sim_weather *weather) {
    weather->fault_kinds = UINT64_C(1) << SIM_BLINK;
    weather->fault_gap_us = 200000;
    weather->storm_us = 5000000;
    weather->has_large_entries = true;
    weather->trader_count = SIM_TRADERS_MAX;
}

/* No other node has applied that entry, so the checkers see it only after the restart. */
static void a_sole_node_finishes_a_partly_applied_entry_after_a_crash(void **state) {
    (void)state;
    size_t partial_count = 0;
    for (uint64_t seed = 1; partial_count == 0; seed++) {
        struct sim_result result;
        assert_true(seed <= 200);
        run_directed(seed, 1, crash_in_large_entries, &result);
        partial_count += result.partial_count;
    }
}

static void clone_only(struct sim_weather *weather) {
    weather->fault_kinds = UINT64_C(1) << SIM_CLONE;
    weather->stops_originals = false;
    weather->fault_gap_us = 500000;
    weather->storm_us = 5000000;
}

static void no_copy_passes_for_a_move_in_a_healthy_cluster(void **state) {
    (void)state;
    size_t stopped_count = 0;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim_result result;
        run_directed(seed, seed % 2 == 0 ? 3 : 5, clone_only, &result);
        assert_int_equal(result.unnoticed_copy_count, 0);
        assert_int_equal(result.loss_count, 0);
        stopped_count += result.stopped_copy_count;
    }
    assert_true(stopped_count > 0);
}

static void cut_links_and_restart(struct sim_weather *weather) {
    weather->fault_kinds = UINT64_C(1) << SIM_LINK | UINT64_C(1) << SIM_BLINK;
    weather->fault_gap_us = 400000;
    weather->forwards_percent = 100;
}

static void messages_go_around_cut_links_while_nodes_restart(void **state) {
    (void)state;
    size_t relayed_count = 0;
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct sim_result result;
        run_directed(seed, seed % 2 == 0 ? 3 : 5, cut_links_and_restart, &result);
        relayed_count += result.relayed_count;
    }
    assert_true(relayed_count > 100);
}

static void cut_links_under_patient_holders(struct sim_weather *weather) {
    weather->fault_kinds = UINT64_C(1) << SIM_LINK;
    weather->fault_gap_us = 4000000;
    weather->storm_us = 26000000;
    weather->election_ms = 4000;
    weather->heartbeat_ms = 1000;
    weather->has_own_timeouts = false;
    weather->drift_percent = weather->loss_ppm = weather->straggler_ppm = 0;
    weather->voter_count = weather->node_count;
    weather->learner_count = weather->trader_count = 0;
    weather->think_us = 500000;
    weather->forwards_percent = 100;
    weather->holder_count = SIM_HOLDERS_MAX;
    weather->has_patient_holders = true;
}

/* The first fault may come before the first leader, so only the second one happens. */
static void a_cut_link_costs_no_lease_of_a_client_that_waits_for_each_response(void **state) {
    (void)state;
    bool is_spared[64];
    for (size_t i = 0; i < sizeof is_spared; i++)
        is_spared[i] = i != 1;
    size_t closed_count = 0;
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct sim_options options = {};
        struct sim_result result;
        options.seed = seed;
        options.node_count = 3;
        options.is_spared = is_spared;
        options.direct = cut_links_under_patient_holders;
        sim_run(&options, &result);
        if (result.has_failed || result.lapsed_count > 0 || result.longest_renewal_us > 2500000)
            fail_msg("seed %" PRIu64 ": %zu leases ended, a renewal took %" PRIu64 " ms. %s", seed,
                     result.lapsed_count, result.longest_renewal_us / 1000, result.failure);
        closed_count += result.closed_count;
    }
    assert_true(closed_count >= 5);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(clusters_of_any_size_hold_their_promises),
        cmocka_unit_test(clusters_of_each_size_hold_their_promises),
        cmocka_unit_test(seeds_that_once_failed_pass),
        cmocka_unit_test(a_replay_is_the_same_to_the_last_bit),
        cmocka_unit_test(looking_on_changes_nothing),
        cmocka_unit_test(faults_can_be_left_out),
        cmocka_unit_test(a_sole_node_finishes_a_partly_applied_entry_after_a_crash),
        cmocka_unit_test(no_copy_passes_for_a_move_in_a_healthy_cluster),
        cmocka_unit_test(messages_go_around_cut_links_while_nodes_restart),
        cmocka_unit_test(a_cut_link_costs_no_lease_of_a_client_that_waits_for_each_response),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    (void)mallopt(M_MMAP_THRESHOLD, 64 * 1024); /* see main.c */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
