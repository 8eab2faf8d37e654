/* Snapshots on their way to peers: when one begins, what of the log is kept for it, and what its
 * end tells the engine. */
#include "support/world_peers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void puts_agreed(struct world *w, size_t count, raft_id silent) {
    for (size_t i = 0; i < count; i++)
        world_put(w, "k", "v");
    world_agree(w, silent);
}

/* The state is on disk, and the log cut as far as it may be. */
static void flushed(struct world *w, raft_id silent) {
    world_elapse_with(w, 5100, silent);
    world_settle(w);
}

/* A leader of three, where 9 was silent while 100 entries came and went. */
static struct world *given_a_leader_whose_peer_fell_behind(void) {
    struct world *w = world_with_peers(3);
    w->config.hold_bytes = 4000;
    world_lead(w);
    world_agree(w, 0);
    puts_agreed(w, 100, 9);
    flushed(w, 9);
    assert_true(w->first_index > 50);
    return w;
}

/* 9 is back with one entry, and says so to whatever it is sent. */
static void nine_refuses(struct world *w) {
    const struct raft_message *append = world_sent(w, RAFT_APPEND, 9);
    struct raft_message refusal = {.kind = RAFT_APPEND_ANSWER,
                                   .from = 9,
                                   .term = world_raft(w)->term,
                                   .append_answer = {.hint_index = 1, .hint_term = 1}};
    refusal.append_answer.index = append->append.prev_index;
    world_answer_heartbeat(w, 9);
    world_receive(w, refusal);
    world_settle(w);
}

static void nine_is_back(struct world *w) {
    for (int i = 0; i < 3; i++) {
        world_elapse_with(w, 300, 9);
        nine_refuses(w);
    }
}

static struct world *given_a_transfer(void) {
    struct world *w = given_a_leader_whose_peer_fell_behind();
    nine_is_back(w);
    assert_int_equal(w->transfer_count, 1);
    return w;
}

static void ends(struct world *w, bool is_installed, raft_index index) {
    struct replica_transfer *transfer = w->snapshot_transfers[--w->transfer_count];
    transfer->is_installed = is_installed;
    transfer->index = index;
    STAILQ_INSERT_TAIL(&w->event_queue, &transfer->event, link);
    world_settle(w);
}

/* ---- Begun ----------------------------------------------------------------------------------- */

static void begins_when_a_peer_needs_what_was_cut(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    assert_int_equal(w->snapshot_transfers[0]->peer, 9);
    assert_int_equal(w->snapshot_transfers[0]->index, w->meta.applied_index);
    world_elapse(w, 30);
    assert_int_equal(w->status.snapshots_sent_total, 1);
    world_free(w);
}

static void begins_no_second_one_for_a_peer_while_one_runs(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    world_depose(w);
    world_lead_again(w); /* the engine has forgotten it */
    world_agree(w, 9);
    nine_is_back(w);
    assert_int_equal(w->transfer_count, 1);
    raft_index index = w->snapshot_transfers[0]->index;
    ends(w, true, index);
    assert_int_equal(world_sent(w, RAFT_APPEND, 9)->append.prev_index, index);
    assert_int_equal(w->transfer_count, 0);
    world_free(w);
}

/* Any member sends its state to one whose own is damaged, and to nobody else. */
static void begins_when_a_member_has_lost_its_state(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    world_follow(w);
    world_receive_entries(w, 0, 5, 5);
    flushed(w, 0);
    replica_send_state(w->replica, 9, 6); /* its log begins where this state ends */
    replica_send_state(w->replica, 77, 5);
    assert_int_equal(w->transfer_count, 0);
    replica_send_state(w->replica, 9, 5);
    assert_int_equal(w->transfer_count, 1);
    assert_int_equal(w->snapshot_transfers[0]->peer, 9);
    ends(w, false, 5); /* it has started again with it */
    world_free(w);
}

/* ---- Not needed ------------------------------------------------------------------------------ */

static void puts_large_ones(struct world *w, size_t count, raft_id silent) {
    static uint8_t value[100 * KIB];
    const struct kv_request request = {.operation = KV_PUT,
                                       .key = bytes_of_text("k"),
                                       .value = bytes_of(value, sizeof value)};
    for (size_t i = 0; i < count; i++)
        (void)world_ask(w, &request, REQUEST_WAIT_MS_MAX);
    world_agree(w, silent);
}

/* How far the log of a peer reaches that had one entry, and was sent all this. */
static raft_index reached(const struct world *w, raft_id peer) {
    raft_index index = 1;
    assert_true(w->sent_count <= WORLD_SENT_MAX);
    for (size_t i = 0; i < w->sent_count; i++) {
        const struct raft_message *m = &w->sent[i];
        if (m->kind == RAFT_APPEND && m->to == peer && m->append.prev_index <= index &&
            m->append.last_index > index)
            index = m->append.last_index;
    }
    return index;
}

/* After a start, a leader does not know how large the entries in its log are. */
static void large_entries_reach_a_peer_that_fell_behind(void **state) {
    (void)state;
    struct world *w = world_with_peers(3);
    w->config.keep_entries = 1000;
    w->config.keep_bytes = 64 * MIB;
    world_lead(w);
    puts_large_ones(w, 100, 9);
    world_power_off(w);
    world_boot(w);
    w->sent_count = 0;
    world_lead_again(w);
    nine_refuses(w);
    world_agree(w, 0);
    assert_int_equal(reached(w, 9), world_raft(w)->last_index);
    assert_int_equal(w->transfer_count, 0);
    world_free(w);
}

/* ---- Meanwhile ------------------------------------------------------------------------------- */

static void keeps_the_log_from_where_the_snapshot_ends(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    raft_index index = w->snapshot_transfers[0]->index;
    puts_agreed(w, 40, 9);
    flushed(w, 9);
    assert_true(w->meta.applied_index >= index + 40);
    assert_int_equal(w->first_index, index + 1);
    ends(w, true, index);
    flushed(w, 9);
    assert_true(w->first_index > index + 1); /* nobody needs it any more */
    world_free(w);
}

static void keeps_no_more_of_it_than_is_allowed(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    raft_index index = w->snapshot_transfers[0]->index;
    puts_agreed(w, 200, 9);
    flushed(w, 9);
    assert_true(w->first_index > index + 1);
    world_free(w);
}

static void keeps_all_of_it_while_the_disk_has_room(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    raft_index index = w->snapshot_transfers[0]->index;
    w->free_bytes = 1024 * MIB;
    puts_agreed(w, 200, 9);
    flushed(w, 9);
    assert_int_equal(w->first_index, index + 1);
    world_free(w);
}

/* Else it would need the next snapshot as soon as it had the first one. */
static void keeps_it_until_the_peer_has_caught_up(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    raft_index index = w->snapshot_transfers[0]->index;
    w->free_bytes = 1024 * MIB;
    puts_agreed(w, 200, 9);
    ends(w, true, index);
    for (int i = 0; i < 17; i++) { /* it is there, but slow */
        world_elapse_with(w, 300, 9);
        world_answer_heartbeat(w, 9);
    }
    assert_true(w->meta.applied_index >= index + 200);
    assert_int_equal(w->first_index, index + 1);
    world_agree(w, 0);
    puts_agreed(w, 200, 0);
    flushed(w, 0);
    assert_true(w->first_index > index + 1);
    assert_int_equal(w->status.snapshots_sent_total, 1);
    world_free(w);
}

/* ---- Ended ----------------------------------------------------------------------------------- */

static void goes_on_with_entries_after_what_was_installed(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    raft_index index = w->snapshot_transfers[0]->index;
    puts_agreed(w, 5, 9);
    ends(w, true, index);
    const struct raft_message *append = world_sent(w, RAFT_APPEND, 9);
    assert_int_equal(append->append.prev_index, index);
    assert_int_equal(append->append.last_index, index + 5);
    world_free(w);
}

static void begins_again_once_the_peer_is_heard_after_one_that_failed(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    ends(w, false, w->snapshot_transfers[0]->index);
    assert_int_equal(w->transfer_count, 0);
    world_elapse_with(w, 600, 9);
    assert_int_equal(w->transfer_count, 0);
    nine_is_back(w);
    assert_int_equal(w->transfer_count, 1);
    world_free(w);
}

static void waits_longer_after_each_transfer_that_failed(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    for (int i = 0; i < 6; i++) {
        ends(w, false, w->snapshot_transfers[0]->index);
        for (int beats = 0; w->transfer_count == 0 && beats < 200; beats++)
            nine_is_back(w);
        assert_int_equal(w->transfer_count, 1);
    }
    ends(w, false, w->snapshot_transfers[0]->index); /* the seventh: 12.8 seconds */
    for (int i = 0; i < 10; i++)
        nine_is_back(w);
    assert_int_equal(w->transfer_count, 0);
    world_free(w);
}

static void puts_an_end_away_that_comes_when_it_leads_no_more(void **state) {
    (void)state;
    struct world *w = given_a_transfer();
    world_depose(w);
    ends(w, true, w->snapshot_transfers[0]->index);
    assert_int_equal(world_raft(w)->leader, 8);
    world_lead_again(w);
    world_agree(w, 9);
    nine_is_back(w);
    assert_int_equal(w->transfer_count, 1); /* nothing was learnt from it */
    world_free(w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(begins_when_a_peer_needs_what_was_cut),
        cmocka_unit_test(begins_when_a_member_has_lost_its_state),
        cmocka_unit_test(large_entries_reach_a_peer_that_fell_behind),
        cmocka_unit_test(begins_no_second_one_for_a_peer_while_one_runs),
        cmocka_unit_test(keeps_the_log_from_where_the_snapshot_ends),
        cmocka_unit_test(keeps_no_more_of_it_than_is_allowed),
        cmocka_unit_test(keeps_all_of_it_while_the_disk_has_room),
        cmocka_unit_test(keeps_it_until_the_peer_has_caught_up),
        cmocka_unit_test(waits_longer_after_each_transfer_that_failed),
        cmocka_unit_test(goes_on_with_entries_after_what_was_installed),
        cmocka_unit_test(begins_again_once_the_peer_is_heard_after_one_that_failed),
        cmocka_unit_test(puts_an_end_away_that_comes_when_it_leads_no_more),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
