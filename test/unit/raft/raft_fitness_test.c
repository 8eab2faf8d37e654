/* Who should lead: leadership moves to whoever can write, and only where that helps. */
#include "support/solo.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static const struct raft_fitness fit = {0};
static const struct raft_fitness full = {.is_full = true};
static const struct raft_fitness damaged = {.is_damaged = true};

/* A heartbeat's time passes, and the peers from 2 on answer the round. */
static void beat(struct solo *s, const struct raft_fitness *peers, size_t count) {
    solo_elapse(s, SOLO_HEARTBEAT_MS);
    const struct raft_message *heartbeat = solo_sent(s, RAFT_HEARTBEAT, 2);
    if (!heartbeat)
        return;
    uint64_t round = heartbeat->heartbeat.round;
    for (size_t i = 0; i < count; i++) {
        raft_term term = raft_status(s->raft)->term;
        struct raft_message answer = from_heartbeat_answer(2 + i, term, round, SOLO_TIMEOUT_MS);
        answer.heartbeat_answer.fitness = peers[i];
        (void)solo_receive(s, answer); /* stale: it leads no more */
    }
}

static void ack_all(struct solo *s, raft_id first, raft_id last) {
    for (raft_id id = first; id <= last; id++)
        (void)solo_receive(s, from_ack(id, raft_status(s->raft)->term,
                                       raft_status(s->raft)->last_index));
}

static void tell(struct solo *s, bool is_full, bool is_damaged) {
    struct raft_event event = {.kind = RAFT_EVENT_FITNESS, .now_ms = s->now_ms};
    event.fitness.is_full = is_full;
    event.fitness.is_damaged = is_damaged;
    assert_int_equal(solo_step(s, event), STATUS_OK);
}

/* To whom leadership goes within that many heartbeats; 0: to nobody. */
static raft_id target_within(int beats, struct solo *s, const struct raft_fitness *peers,
                             size_t count) {
    ack_all(s, 2, 1 + count);
    for (int i = 0; i < beats && !solo_sent(s, RAFT_TIMEOUT_NOW, 0); i++)
        beat(s, peers, count);
    const struct raft_message *m = solo_sent(s, RAFT_TIMEOUT_NOW, 0);
    return m ? m->to : 0;
}

/* A slow leader first waits for an election timeout, in case the others become slow too. */
static raft_id target(struct solo *s, const struct raft_fitness *peers, size_t count) {
    return target_within(12, s, peers, count);
}

static void leader_with_a_full_disk_transfers_leadership(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    tell(&s, true, false);
    assert_int_not_equal(target_within(5, &s, (struct raft_fitness[]){fit, fit}, 2), 0);
    solo_stop(&s);
}

static void leader_with_a_damaged_state_transfers_leadership(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    tell(&s, false, true);
    assert_int_not_equal(target_within(5, &s, (struct raft_fitness[]){fit, fit}, 2), 0);
    solo_stop(&s);
}

static void healthy_leader_stays(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    assert_int_equal(target(&s, (struct raft_fitness[]){fit, fit}, 2), 0);
    solo_stop(&s);
}

static void leadership_goes_to_one_that_has_room(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 5);
    tell(&s, true, false);
    assert_int_equal(target_within(5, &s, (struct raft_fitness[]){full, fit, fit, fit}, 4), 3);
    solo_stop(&s);
}

/* With one of the two others full as well nobody could commit without this node's log. */
static void leader_stays_where_nobody_could_write_without_it(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    tell(&s, true, false);
    assert_int_equal(target(&s, (struct raft_fitness[]){fit, full}, 2), 0);
    assert_int_equal(raft_status(s.raft)->role, RAFT_LEADER);
    solo_stop(&s);
}

/* The voters after `peers` are down. */
static raft_id target_of_damaged(size_t voters, const struct raft_fitness *peers, size_t count) {
    struct solo s;
    solo_start_as_leader(&s, voters);
    tell(&s, false, true);
    raft_id id = target_within(5, &s, peers, count);
    assert_int_equal(raft_status(s.raft)->role, RAFT_LEADER);
    solo_stop(&s);
    return id;
}

static void damaged_leader_transfers_leadership_while_a_voter_is_down(void **state) {
    (void)state;
    assert_int_equal(target_of_damaged(3, &fit, 1), 2);
    assert_int_equal(target_of_damaged(5, (struct raft_fitness[]){damaged, fit}, 2), 3);
}

static void damaged_leader_stays_where_nobody_would_do_better(void **state) {
    (void)state;
    assert_int_equal(target_of_damaged(3, &damaged, 1), 0);
    assert_int_equal(target_of_damaged(3, &full, 1), 0);
    assert_int_equal(target_of_damaged(5, (struct raft_fitness[]){full, fit}, 2), 0);
}

static void healthy_leader_stays_while_a_voter_is_down(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    assert_int_equal(target(&s, &fit, 1), 0);
    solo_stop(&s);
}

/* Writes that each take so long. */
static void write_slowly(struct solo *s, uint64_t ms, int count) {
    for (int i = 0; i < count; i++) {
        assert_int_equal(solo_propose(s), STATUS_OK);
        s->now_ms += ms;
        solo_sync_all(s);
    }
}

static void leader_that_writes_far_more_slowly_transfers_leadership(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness fast = {.write_ms = 2};
    solo_start_as_leader(&s, 3);
    write_slowly(&s, 90, 6);
    assert_int_not_equal(target(&s, (struct raft_fitness[]){fast, fast}, 2), 0);
    solo_stop(&s);
}

static void voter_can_lead_unless_its_disk_is_beyond_the_limit(void **state) {
    (void)state;
    struct solo s;
    struct raft_peer_status peer;
    solo_start_as_leader(&s, 3);
    for (uint64_t percent = 90; percent <= 110; percent += 20) {
        const struct raft_fitness slow = {.write_ms = percent * SOLO_TIMEOUT_MS / 16 / 100};
        assert_int_equal(target(&s, (struct raft_fitness[]){slow, fit}, 2), 0);
        assert_true(raft_peer_status(s.raft, 2, &peer));
        assert_int_equal(peer.can_lead, percent < 100);
    }
    solo_stop(&s);
}

static void leader_among_equally_slow_ones_stays(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness slow = {.write_ms = 50};
    solo_start_as_leader(&s, 3);
    write_slowly(&s, 90, 6);
    assert_int_equal(target(&s, (struct raft_fitness[]){slow, slow}, 2), 0);
    solo_stop(&s);
}

static void leader_that_is_slow_just_before_the_others_stays(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness slow = {.write_ms = 90};
    solo_start_as_leader(&s, 3);
    beat(&s, (struct raft_fitness[]){fit, fit}, 2);
    write_slowly(&s, 90, 6);
    assert_int_equal(target(&s, (struct raft_fitness[]){slow, slow}, 2), 0);
    solo_stop(&s);
}

static void new_leader_that_is_slow_waits_for_a_timeout_too(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness fast = {.write_ms = 2};
    solo_start_as_leader(&s, 3);
    write_slowly(&s, 70, 6);
    for (raft_id id = 2; id <= 3; id++) {
        struct raft_message answer = from_heartbeat_answer(id, 1, 1, SOLO_TIMEOUT_MS);
        answer.heartbeat_answer.fitness = fast;
        assert_int_equal(solo_receive(&s, answer), STATUS_OK);
    }
    assert_int_equal(target_within(2, &s, (struct raft_fitness[]){fast, fast}, 2), 0);
    assert_int_not_equal(target(&s, (struct raft_fitness[]){fast, fast}, 2), 0);
    solo_stop(&s);
}

static void leader_that_writes_more_at_a_time_stays(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness fast = {.write_ms = 10};
    const struct raft_event large = {.kind = RAFT_EVENT_PROPOSE, .propose = {MIB}};
    solo_start_as_leader(&s, 3);
    for (int batch = 0; batch < 6; batch++) {
        for (int entry = 0; entry < 9; entry++)
            assert_int_equal(solo_step_only(&s, large), STATUS_OK);
        solo_take(&s);
        s.now_ms += 90;
        solo_sync_all(&s);
        solo_forget(&s);
        ack_all(&s, 2, 3);
    }
    assert_int_equal(target(&s, (struct raft_fitness[]){fast, fast}, 2), 0);
    solo_stop(&s);
}

static void one_slow_write_is_chance(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    write_slowly(&s, 0, 3);
    write_slowly(&s, 400, 4);
    assert_int_equal(target(&s, (struct raft_fitness[]){fit, fit}, 2), 0);
    solo_stop(&s);
}

static void leader_whose_write_hangs_transfers_leadership_within_a_timeout(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    assert_int_equal(solo_propose(&s), STATUS_OK);
    ack_all(&s, 2, 3);
    for (int i = 0; i < 8; i++)
        beat(&s, (struct raft_fitness[]){fit, fit}, 2);
    assert_int_equal(raft_status(s.raft)->role, RAFT_LEADER);
    assert_non_null(solo_sent(&s, RAFT_TIMEOUT_NOW, 0));
    solo_stop(&s);
}

/* A disk that all share: whoever leads then goes on at once when it comes back. */
static void leader_stays_while_all_writes_hang(void **state) {
    (void)state;
    struct solo s;
    const struct raft_fitness hung = {.write_ms = 900};
    solo_start_as_leader(&s, 3);
    assert_int_equal(solo_propose(&s), STATUS_OK);
    for (int i = 0; i < 30; i++)
        beat(&s, (struct raft_fitness[]){hung, hung}, 2);
    assert_int_equal(raft_status(s.raft)->role, RAFT_LEADER);
    solo_stop(&s);
}

static void transfer_that_came_to_nothing_is_not_repeated_at_once(void **state) {
    (void)state;
    struct solo s;
    solo_start_as_leader(&s, 3);
    tell(&s, true, false);
    for (int i = 0; i < 12; i++) /* nobody has the last entry, so nobody is told to take over */
        beat(&s, (struct raft_fitness[]){fit, fit}, 2);
    assert_int_equal(solo_propose(&s), STATUS_OK);
    solo_stop(&s);
}

static void follower_says_how_it_stands(void **state) {
    (void)state;
    struct solo s;
    struct raft_config config = solo_config(3);
    solo_start(&s, &config);
    tell(&s, true, false);
    assert_int_equal(solo_receive(&s, from_heartbeat(2, 1, 7, 0)), STATUS_OK);
    assert_true(solo_sent(&s, RAFT_HEARTBEAT_ANSWER, 2)->heartbeat_answer.fitness.is_full);
    solo_stop(&s);
}

static void full_node_lets_others_campaign_first(void **state) {
    (void)state;
    struct solo s;
    struct raft_config config = solo_config(3);
    solo_start(&s, &config);
    tell(&s, true, false);
    solo_elapse(&s, 2 * SOLO_TIMEOUT_MS);
    assert_int_equal(raft_status(s.raft)->role, RAFT_FOLLOWER);
    solo_elapse(&s, 2 * SOLO_TIMEOUT_MS); /* nobody did */
    assert_int_equal(raft_status(s.raft)->role, RAFT_PRE_CANDIDATE);
    solo_stop(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(leader_with_a_full_disk_transfers_leadership),
        cmocka_unit_test(leader_with_a_damaged_state_transfers_leadership),
        cmocka_unit_test(healthy_leader_stays),
        cmocka_unit_test(leadership_goes_to_one_that_has_room),
        cmocka_unit_test(leader_stays_where_nobody_could_write_without_it),
        cmocka_unit_test(damaged_leader_transfers_leadership_while_a_voter_is_down),
        cmocka_unit_test(damaged_leader_stays_where_nobody_would_do_better),
        cmocka_unit_test(healthy_leader_stays_while_a_voter_is_down),
        cmocka_unit_test(leader_that_writes_far_more_slowly_transfers_leadership),
        cmocka_unit_test(voter_can_lead_unless_its_disk_is_beyond_the_limit),
        cmocka_unit_test(leader_among_equally_slow_ones_stays),
        cmocka_unit_test(leader_that_is_slow_just_before_the_others_stays),
        cmocka_unit_test(new_leader_that_is_slow_waits_for_a_timeout_too),
        cmocka_unit_test(leader_that_writes_more_at_a_time_stays),
        cmocka_unit_test(one_slow_write_is_chance),
        cmocka_unit_test(leader_whose_write_hangs_transfers_leadership_within_a_timeout),
        cmocka_unit_test(leader_stays_while_all_writes_hang),
        cmocka_unit_test(transfer_that_came_to_nothing_is_not_repeated_at_once),
        cmocka_unit_test(follower_says_how_it_stands),
        cmocka_unit_test(full_node_lets_others_campaign_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
