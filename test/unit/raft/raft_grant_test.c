/* Read leases: what a leader grants, what it waits for, and what a member may read. */
#include "support/net.h"
#include "support/solo.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define GRANT_MS (SOLO_TIMEOUT_MS / 4)
#define LEASE_MS (SOLO_TIMEOUT_MS / 4)
#define CONFIG 1 /* sets: of the keys that members may read, */
#define REST 2   /* and of the others */
#define LIFE 77
#define DIVISION 5

/* ---- The leader ------------------------------------------------------------------------------ */

static void allow(struct solo *s, raft_id id, raft_sets sets) {
    struct raft_holder holder = {.id = id, .sets = sets};
    struct raft_event event = {.kind = RAFT_EVENT_HOLDERS};
    event.holders.list = &holder;
    event.holders.count = 1;
    event.holders.division = DIVISION;
    assert_int_equal(solo_step(s, event), STATUS_OK);
}

static void hear(struct solo *s, raft_id id) {
    solo_elapse(s, SOLO_HEARTBEAT_MS);
    uint64_t round = solo_sent(s, RAFT_HEARTBEAT, id)->heartbeat.round;
    (void)solo_receive(s, from_heartbeat_answer(id, 1, round, SOLO_TIMEOUT_MS)); /* may be late */
}

/* Leads three, has its own lease with node 2, and node 3 may hold read leases. */
static void lead(struct solo *s) {
    solo_start_as_leader(s, 3);
    assert_int_equal(solo_receive(s, from_ack(3, 1, 1)), STATUS_OK);
    allow(s, 3, CONFIG);
    hear(s, 2);
    solo_forget(s);
}

static struct raft_message question(enum raft_message_kind kind, uint64_t number) {
    struct raft_message m = {.kind = kind, .from = 3, .term = 1};
    m.lease.question = (struct raft_lease_question){.life = LIFE, .number = number};
    return m;
}

/* The length of the lease that node 3 gets; 0: none. */
static uint64_t ask(struct solo *s, uint64_t number) {
    solo_forget(s);
    assert_int_equal(solo_receive(s, question(RAFT_LEASE, number)), STATUS_OK);
    const struct raft_message *answer = solo_sent(s, RAFT_LEASE_ANSWER, 3);
    return answer ? answer->lease.lease_ms : 0;
}

static raft_index write(struct solo *s, raft_sets sets) {
    struct raft_event event = {.kind = RAFT_EVENT_PROPOSE, .propose = {10, ~sets}};
    assert_int_equal(solo_step(s, event), STATUS_OK);
    solo_sync_all(s);
    raft_index index = raft_status(s->raft)->last_index;
    assert_int_equal(solo_receive(s, from_ack(2, 1, index)), STATUS_OK);
    return index;
}

static raft_index committed(const struct solo *s) {
    return raft_status(s->raft)->commit_index;
}

static void a_write_waits_for_members_that_may_read_it(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    raft_index other = write(&s, REST);
    assert_int_equal(committed(&s), other);
    raft_index index = write(&s, CONFIG);
    assert_int_equal(committed(&s), other);
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    assert_int_equal(committed(&s), index);
    solo_stop(&s);
}

/* The member's clock may run half as fast. */
static void it_waits_twice_the_length_of_the_lease_and_no_longer(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    uint64_t asked_ms = s.now_ms, lease_ms = ask(&s, 1);
    raft_index index = write(&s, CONFIG);
    solo_elapse(&s, 2 * lease_ms - 1);
    assert_int_equal(committed(&s), index - 1);
    assert_int_equal(raft_deadline_ms(s.raft), asked_ms + 2 * lease_ms);
    solo_elapse(&s, 1);
    assert_int_equal(committed(&s), index);
    solo_stop(&s);
}

static void no_lease_is_longer_than_what_is_left_of_the_leaders_own(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    s.now_ms += LEASE_MS - 30;
    assert_int_equal(ask(&s, 1), 30);
    s.now_ms += 30;
    assert_int_equal(ask(&s, 2), 0);
    solo_stop(&s);
}

/* Its vote could end the lease that the read leases rest on. */
static void a_former_leader_neither_votes_nor_campaigns_before_they_are_over(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    uint64_t lease_ms = ask(&s, 1);
    struct raft_message newer = {.kind = RAFT_APPEND_ANSWER, .from = 2, .term = 2};
    (void)solo_receive(&s, newer); /* stale in itself */
    assert_int_equal(raft_status(s.raft)->role, RAFT_FOLLOWER);
    solo_elapse(&s, 2 * lease_ms - 1);
    assert_int_equal(solo_receive(&s, from_vote(2, 3, 9, 3)), STATUS_OK);
    solo_sync_all(&s);
    assert_null(solo_sent(&s, RAFT_VOTE_ANSWER, 2));
    solo_elapse(&s, 1);
    assert_int_equal(solo_receive(&s, from_vote(2, 3, 9, 3)), STATUS_OK);
    solo_sync_all(&s);
    assert_true(solo_sent(&s, RAFT_VOTE_ANSWER, 2)->vote_answer.is_granted);
    solo_stop(&s);
}

static void leadership_is_transferred_once_all_are_given_back(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    struct raft_event transfer = {.kind = RAFT_EVENT_TRANSFER, .transferee = 2};
    assert_int_equal(solo_receive(&s, from_ack(2, 1, 1)), STATUS_OK);
    assert_int_equal(solo_step(&s, transfer), STATUS_OK);
    assert_non_null(solo_sent(&s, RAFT_LEASE_BACK, 3));
    assert_null(solo_sent(&s, RAFT_TIMEOUT_NOW, 2));
    raft_index index = write(&s, REST); /* meanwhile writes go on */
    assert_int_equal(committed(&s), index);
    assert_int_equal(ask(&s, 2), 0);
    assert_int_equal(solo_receive(&s, question(RAFT_LEASE_BACK, 2)), STATUS_OK);
    assert_non_null(solo_sent(&s, RAFT_TIMEOUT_NOW, 2));
    assert_int_equal(solo_propose(&s), STATUS_BUSY);
    solo_stop(&s);
}

static void a_failed_transfer_costs_a_term_and_no_more(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    struct raft_event transfer = {.kind = RAFT_EVENT_TRANSFER, .transferee = 2};
    assert_int_equal(solo_step(&s, transfer), STATUS_OK);
    assert_non_null(solo_sent(&s, RAFT_TIMEOUT_NOW, 2));
    for (int i = 0; i < 10; i++)
        hear(&s, 2); /* it does not campaign */
    solo_sync_all(&s);
    assert_true(solo_sent(&s, RAFT_VOTE, 2)->vote.is_transfer);
    assert_int_equal(raft_status(s.raft)->term, 2);
    solo_stop(&s);
}

/* The leader has had no lease since, but nobody needed one. */
static void so_does_one_from_before_members_could_hold_leases(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    allow(&s, 3, 0);
    struct raft_event transfer = {.kind = RAFT_EVENT_TRANSFER, .transferee = 2};
    assert_int_equal(solo_step(&s, transfer), STATUS_OK);
    for (int i = 0; i < 20; i++)
        hear(&s, 2);
    assert_int_equal(raft_status(s.raft)->term, 1);
    allow(&s, 3, CONFIG);
    solo_elapse(&s, SOLO_HEARTBEAT_MS);
    assert_int_equal(raft_status(s.raft)->term, 2);
    solo_stop(&s);
}

static void a_message_from_before_gives_nothing_back(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    assert_int_equal(ask(&s, 2), GRANT_MS);
    assert_int_equal(solo_receive(&s, question(RAFT_LEASE_BACK, 1)), STATUS_OK);
    raft_index index = write(&s, CONFIG);
    assert_int_equal(committed(&s), index - 1);
    assert_int_equal(solo_receive(&s, question(RAFT_LEASE_BACK, 2)), STATUS_OK);
    assert_int_equal(committed(&s), index);
    assert_int_equal(ask(&s, 2), 0); /* the question was under way when it was given back */
    assert_int_equal(ask(&s, 3), GRANT_MS);
    solo_stop(&s);
}

/* Both messages are from before the member's restart, and late. */
static void a_former_life_neither_takes_nor_gives_back_a_lease(void **state) {
    (void)state;
    struct solo s;
    struct raft_message late = question(RAFT_LEASE, 9);
    late.lease.question.life = LIFE - 1;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    assert_int_equal(solo_receive(&s, late), STATUS_OK);
    late.kind = RAFT_LEASE_BACK;
    assert_int_equal(solo_receive(&s, late), STATUS_OK);
    raft_index index = write(&s, CONFIG);
    assert_int_equal(committed(&s), index - 1);
    solo_stop(&s);
}

static void a_member_that_keeps_writes_waiting_gets_no_more(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    raft_index index = write(&s, CONFIG);
    s.now_ms += SOLO_TIMEOUT_MS / 8 + 1;
    assert_int_equal(ask(&s, 2), 0);
    assert_non_null(solo_sent(&s, RAFT_LEASE_BACK, 3));
    solo_elapse(&s, 2 * GRANT_MS);
    assert_int_equal(committed(&s), index);
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    hear(&s, 2);
    assert_int_equal(ask(&s, 3), 0); /* it had to be waited out: none for a while */
    for (int i = 0; i < 20; i++)
        hear(&s, 2);
    assert_int_equal(ask(&s, 4), GRANT_MS);
    solo_stop(&s);
}

/* It has a lease, and an entry too late. It gives the lease back when it is asked to. */
static void be_late(struct solo *s, uint64_t *number) {
    assert_int_equal(ask(s, ++*number), GRANT_MS);
    raft_index index = write(s, CONFIG);
    s->now_ms += SOLO_TIMEOUT_MS / 8 + 1;
    assert_int_equal(ask(s, ++*number), 0);
    assert_int_equal(solo_receive(s, question(RAFT_LEASE_BACK, *number)), STATUS_OK);
    assert_int_equal(committed(s), index);
    assert_int_equal(solo_receive(s, from_ack(3, 1, index)), STATUS_OK);
    hear(s, 2);
    assert_int_equal(ask(s, ++*number), 0);
    for (int i = 0; i < 20; i++)
        hear(s, 2);
}

static void one_that_is_late_again_and_again_gets_none_for_longer(void **state) {
    (void)state;
    struct solo s;
    uint64_t number = 0;
    lead(&s);
    be_late(&s, &number);
    be_late(&s, &number);
    assert_int_equal(ask(&s, ++number), 0);
    solo_stop(&s);
}

/* A packet is lost now and then, on a long way. */
static void but_not_one_that_had_others_in_time(void **state) {
    (void)state;
    struct solo s;
    uint64_t number = 0;
    lead(&s);
    for (int i = 0; i < 5; i++) {
        be_late(&s, &number);
        assert_int_equal(ask(&s, ++number), GRANT_MS);
        assert_int_equal(solo_receive(&s, from_ack(3, 1, write(&s, CONFIG))), STATUS_OK);
    }
    solo_stop(&s);
}

/* It acknowledges one entry soon after the other, but there are more and more of them. */
static void so_does_one_that_falls_behind(void **state) {
    (void)state;
    struct solo s;
    uint64_t number = 1;
    lead(&s);
    raft_index acked = committed(&s);
    while (ask(&s, number) != 0 && number < 20) {
        (void)write(&s, CONFIG);
        (void)write(&s, CONFIG);
        hear(&s, 2);
        assert_int_equal(solo_receive(&s, from_ack(3, 1, ++acked)), STATUS_OK);
        number++;
    }
    assert_in_range(number, 3, 10);
    solo_stop(&s);
}

/* It did not ask in time, and that was no fault of its log. */
static void an_entry_that_hardly_waited_is_held_against_nobody(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    solo_elapse(&s, 2 * GRANT_MS - 10);
    raft_index index = write(&s, CONFIG);
    solo_elapse(&s, 10);
    assert_int_equal(committed(&s), index);
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    hear(&s, 2);
    assert_int_equal(ask(&s, 2), GRANT_MS);
    solo_stop(&s);
}

static uint64_t late_ms(const struct solo *s) {
    struct raft_peer_status peer;
    assert_true(raft_peer_status(s->raft, 3, &peer));
    return peer.lease_late_ms;
}

static void only_what_took_longer_than_usual_counts_as_late(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    raft_index index = write(&s, CONFIG);
    s.now_ms += SOLO_TIMEOUT_MS / 8;
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    assert_int_equal(late_ms(&s), 0);
    index = write(&s, CONFIG);
    s.now_ms += SOLO_TIMEOUT_MS / 8 + 1;
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    assert_int_equal(late_ms(&s), SOLO_TIMEOUT_MS / 8 + 1);
    solo_stop(&s);
}

/* Else the leader would forget the other sets while the member, whose answer was lost, reads on. */
static void a_lease_for_less_waits_for_the_end_of_the_one_before(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    allow(&s, 3, CONFIG | REST);
    assert_int_equal(ask(&s, 1), GRANT_MS);
    allow(&s, 3, CONFIG);
    assert_int_equal(ask(&s, 2), 0);
    raft_index index = write(&s, REST);
    assert_int_equal(committed(&s), index - 1);
    assert_int_equal(solo_receive(&s, from_ack(3, 1, index)), STATUS_OK);
    solo_elapse(&s, 2 * GRANT_MS);
    hear(&s, 2); /* it repeats the round of a heartbeat ago */
    assert_int_equal(ask(&s, 3), LEASE_MS - SOLO_HEARTBEAT_MS);
    solo_stop(&s);
}

static void a_member_that_is_far_behind_gets_none(void **state) {
    (void)state;
    struct solo s;
    lead(&s);
    (void)write(&s, CONFIG);
    for (int i = 0; i < 4; i++)
        hear(&s, 2);
    assert_int_equal(ask(&s, 1), 0);
    solo_stop(&s);
}

/* Whoever restarts has forgotten which leases it granted. */
static void a_sole_voter_with_a_learner_waits_before_it_leads_again(void **state) {
    (void)state;
    for (size_t members = 1; members <= 2; members++) {
        struct raft_term_run run = {.first = 1, .term = 2};
        struct raft_config config = solo_config(members);
        config.configuration.members[1].rights = RAFT_LEARNER;
        config.hard = (struct raft_hard_state){.term = 2, .vote = 1};
        config.runs = &run;
        config.run_count = config.last_index = 1;
        config.silence_ms = SOLO_TIMEOUT_MS;
        struct solo s;
        solo_start(&s, &config);
        solo_elapse(&s, SOLO_TIMEOUT_MS - 1);
        solo_sync_all(&s);
        assert_int_equal(raft_status(s.raft)->role, members == 1 ? RAFT_LEADER : RAFT_FOLLOWER);
        solo_stop(&s);
    }
}

/* ---- The member ------------------------------------------------------------------------------ */

/* Follows node 2, which offers it a lease. */
static void follow(struct solo *s) {
    struct raft_config config = solo_config(3);
    config.hard.term = 1;
    solo_start(s, &config);
    struct raft_message heartbeat = from_heartbeat(2, 1, 1, 0);
    heartbeat.heartbeat.offers_lease = true;
    assert_int_equal(solo_receive(s, heartbeat), STATUS_OK);
    solo_elapse(s, 0);
}

static struct raft_message grant(const struct solo *s, raft_index index) {
    struct raft_message m = {.kind = RAFT_LEASE_ANSWER, .from = 2, .term = 1};
    m.lease.question = solo_sent(s, RAFT_LEASE, 2)->lease.question;
    m.lease.sets = CONFIG;
    m.lease.division = DIVISION;
    m.lease.lease_ms = GRANT_MS;
    m.lease.index = index;
    return m;
}

static void a_lease_counts_from_when_it_was_asked_for(void **state) {
    (void)state;
    struct solo s;
    follow(&s);
    uint64_t asked_ms = s.now_ms;
    struct raft_message answer = grant(&s, 0);
    s.now_ms += 100;
    assert_int_equal(solo_receive(&s, answer), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, asked_ms + GRANT_MS - 1), CONFIG);
    assert_int_equal(raft_readable(s.raft, DIVISION, asked_ms + GRANT_MS), 0);
    solo_stop(&s);
}

static void it_is_no_use_before_the_log_has_what_was_committed(void **state) {
    (void)state;
    struct solo s;
    struct raft_entry entry = an_entry(1, 1);
    follow(&s);
    assert_int_equal(solo_receive(&s, grant(&s, 1)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), 0);
    assert_int_equal(solo_receive(&s, from_append(2, 1, 0, 0, &entry, 1, 0)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), CONFIG);
    solo_stop(&s);
}

static void it_ends_with_a_newer_configuration_in_the_log(void **state) {
    (void)state;
    struct solo s;
    struct raft_config config = solo_config(3);
    static uint8_t data[RAFT_CONFIGURATION_BYTES_MAX];
    struct raft_entry entry = an_entry(1, 1);
    entry.type = RAFT_ENTRY_CONFIGURATION;
    entry.payload =
        bytes_of(data, raft_configuration_encode(&config.configuration, data, sizeof data));
    follow(&s);
    assert_int_equal(solo_receive(&s, grant(&s, 0)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), CONFIG);
    assert_int_equal(solo_receive(&s, from_append(2, 1, 0, 0, &entry, 1, 0)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), 0);
    solo_stop(&s);
}

static void it_is_no_use_once_the_keys_are_divided_otherwise(void **state) {
    (void)state;
    struct solo s;
    follow(&s);
    assert_int_equal(solo_receive(&s, grant(&s, 0)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), CONFIG);
    assert_int_equal(raft_readable(s.raft, DIVISION + 1, s.now_ms), 0);
    solo_stop(&s);
}

static void an_answer_to_an_older_question_is_none(void **state) {
    (void)state;
    struct solo s;
    follow(&s);
    struct raft_message late = grant(&s, 0);
    for (int i = 0; i < 10; i++)
        solo_elapse(&s, GRANT_MS / 5); /* it gives that question up, and asks again */
    assert_int_equal(solo_receive(&s, late), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), 0);
    assert_int_equal(solo_receive(&s, grant(&s, 0)), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), CONFIG);
    solo_stop(&s);
}

static void a_member_that_stops_gives_it_back(void **state) {
    (void)state;
    struct solo s;
    follow(&s);
    assert_int_equal(solo_receive(&s, grant(&s, 0)), STATUS_OK);
    assert_int_equal(solo_step(&s, (struct raft_event){.kind = RAFT_EVENT_STOP}), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), 0);
    assert_int_equal(solo_sent(&s, RAFT_LEASE_BACK, 2)->lease.question.number, 1);
    solo_forget(&s);
    solo_elapse(&s, GRANT_MS);
    assert_null(solo_sent(&s, RAFT_LEASE, 2));
    solo_stop(&s);
}

/* It cannot acknowledge what it cannot write. */
static void so_does_one_whose_disk_is_full(void **state) {
    (void)state;
    struct solo s;
    struct raft_event fitness = {.kind = RAFT_EVENT_FITNESS, .fitness.is_full = true};
    follow(&s);
    assert_int_equal(solo_receive(&s, grant(&s, 0)), STATUS_OK);
    assert_int_equal(solo_step(&s, fitness), STATUS_OK);
    assert_int_equal(raft_readable(s.raft, DIVISION, s.now_ms), 0);
    assert_int_equal(solo_sent(&s, RAFT_LEASE_BACK, 2)->lease.question.number, 1);
    fitness.fitness.is_full = false;
    solo_forget(&s);
    assert_int_equal(solo_step(&s, fitness), STATUS_OK);
    assert_null(solo_sent(&s, RAFT_LEASE_BACK, 2));
    solo_elapse(&s, GRANT_MS);
    assert_non_null(solo_sent(&s, RAFT_LEASE, 2));
    solo_stop(&s);
}

static void without_an_offer_no_member_asks(void **state) {
    (void)state;
    struct net *net = net_new(3, 1);
    net_elect(net, 1);
    uint64_t before = net->message_count;
    net_elapse(net, 10000); /* 100 heartbeats to two members, and their answers */
    assert_in_range(net->message_count - before, 390, 410);
    net_free(net);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_waits_for_members_that_may_read_it),
        cmocka_unit_test(it_waits_twice_the_length_of_the_lease_and_no_longer),
        cmocka_unit_test(no_lease_is_longer_than_what_is_left_of_the_leaders_own),
        cmocka_unit_test(a_former_leader_neither_votes_nor_campaigns_before_they_are_over),
        cmocka_unit_test(leadership_is_transferred_once_all_are_given_back),
        cmocka_unit_test(a_failed_transfer_costs_a_term_and_no_more),
        cmocka_unit_test(so_does_one_from_before_members_could_hold_leases),
        cmocka_unit_test(a_message_from_before_gives_nothing_back),
        cmocka_unit_test(a_former_life_neither_takes_nor_gives_back_a_lease),
        cmocka_unit_test(a_member_that_keeps_writes_waiting_gets_no_more),
        cmocka_unit_test(one_that_is_late_again_and_again_gets_none_for_longer),
        cmocka_unit_test(but_not_one_that_had_others_in_time),
        cmocka_unit_test(so_does_one_that_falls_behind),
        cmocka_unit_test(an_entry_that_hardly_waited_is_held_against_nobody),
        cmocka_unit_test(only_what_took_longer_than_usual_counts_as_late),
        cmocka_unit_test(a_lease_for_less_waits_for_the_end_of_the_one_before),
        cmocka_unit_test(a_member_that_is_far_behind_gets_none),
        cmocka_unit_test(a_sole_voter_with_a_learner_waits_before_it_leads_again),
        cmocka_unit_test(a_lease_counts_from_when_it_was_asked_for),
        cmocka_unit_test(it_is_no_use_before_the_log_has_what_was_committed),
        cmocka_unit_test(it_ends_with_a_newer_configuration_in_the_log),
        cmocka_unit_test(it_is_no_use_once_the_keys_are_divided_otherwise),
        cmocka_unit_test(an_answer_to_an_older_question_is_none),
        cmocka_unit_test(a_member_that_stops_gives_it_back),
        cmocka_unit_test(so_does_one_whose_disk_is_full),
        cmocka_unit_test(without_an_offer_no_member_asks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
