/* Between a pre-vote and its vote, the old leader may return. And what a voter's promise lasts. */
#include "support/solo.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { LEADER = 2, CANDIDATE = 3, TERM = 3, LAST = 5 };

constexpr uint64_t YIELD_MS = SOLO_TIMEOUT_MS / 4;

static void lose_leader(struct solo *s) {
    struct raft_event lost = {};
    lost.kind = RAFT_EVENT_PEER_LOST;
    lost.lost_peer = LEADER;
    assert_int_equal(solo_step(s, lost), STATUS_OK);
}

static bool grants_pre_vote(struct solo *s, raft_index last_index) {
    struct raft_message pre_vote = from_vote(CANDIDATE, TERM + 1, last_index, TERM);
    pre_vote.kind = RAFT_PRE_VOTE;
    solo_forget(s);
    assert_int_equal(solo_receive(s, pre_vote), STATUS_OK);
    const struct raft_message *answer = solo_sent(s, RAFT_PRE_VOTE_ANSWER, CANDIDATE);
    return answer && answer->vote_answer.is_granted;
}

static bool follows(struct solo *s, raft_id leader, raft_term term) {
    struct raft_message heartbeat = from_heartbeat(leader, term, 1, 0);
    heartbeat.heartbeat.needs_no_lease = true;
    solo_forget(s);
    (void)solo_receive(s, heartbeat); /* the response tells */
    return solo_sent(s, RAFT_HEARTBEAT_ANSWER, leader) != nullptr;
}

/* ---- The voter ------------------------------------------------------------------------------- */

static void given_a_lost_leader(struct solo *s) {
    solo_start_with_log(s, LAST, TERM);
    assert_true(follows(s, LEADER, TERM));
    lose_leader(s);
}

static void a_leader_that_returns_after_the_pre_vote_does_not_cost_the_vote(void **) {
    struct solo s;
    const struct raft_entry entry = an_entry(LAST + 1, TERM);
    given_a_lost_leader(&s);
    assert_true(grants_pre_vote(&s, LAST));
    s.now_ms += YIELD_MS - 1;
    assert_false(follows(&s, LEADER, TERM));
    assert_int_equal(solo_receive(&s, from_append(LEADER, TERM, LAST, TERM, &entry, 1, 0)),
                     STATUS_STALE);
    assert_int_equal(solo_receive(&s, from_vote(CANDIDATE, TERM + 1, LAST, TERM)), STATUS_OK);
    solo_sync_all(&s);
    assert_true(solo_sent(&s, RAFT_VOTE_ANSWER, CANDIDATE)->vote_answer.is_granted);
    solo_stop(&s);
}

static void that_leader_is_followed_again_if_no_vote_is_asked_for(void **) {
    struct solo s;
    given_a_lost_leader(&s);
    assert_true(grants_pre_vote(&s, LAST));
    s.now_ms += YIELD_MS;
    assert_true(follows(&s, LEADER, TERM));
    solo_stop(&s);
}

static void the_leader_of_the_next_term_is_followed_at_once(void **) {
    struct solo s;
    given_a_lost_leader(&s);
    assert_true(grants_pre_vote(&s, LAST));
    assert_true(follows(&s, CANDIDATE, TERM + 1));
    solo_stop(&s);
}

static void a_pre_vote_that_is_not_granted_silences_no_leader(void **) {
    struct solo s;
    given_a_lost_leader(&s);
    assert_false(grants_pre_vote(&s, LAST - 1));
    assert_true(follows(&s, LEADER, TERM));
    assert_false(grants_pre_vote(&s, LAST));
    assert_true(follows(&s, LEADER, TERM));
    solo_stop(&s);
}

/* ---- The promise ----------------------------------------------------------------------------- */

/* A leader of any version makes its lease two fifths of the declared timeout at most. */
static void a_voter_is_silent_for_twice_the_lease_that_its_response_allows(void **) {
    for (uint64_t timeout_ms = SOLO_HEARTBEAT_MS; timeout_ms <= 4000; timeout_ms += 39) {
        struct solo s;
        struct raft_config config = solo_config(3);
        config.election_timeout_ms = timeout_ms;
        solo_start(&s, &config);
        assert_int_equal(solo_receive(&s, from_heartbeat(LEADER, TERM, 1, 0)), STATUS_OK);
        const struct raft_message *answer = solo_sent(&s, RAFT_HEARTBEAT_ANSWER, LEADER);
        uint64_t lease_ms = answer->heartbeat_answer.election_timeout_ms * 2 / 5;
        assert_in_range(lease_ms, timeout_ms / 4 - 1, timeout_ms / 4);
        lose_leader(&s);
        s.now_ms += 2 * lease_ms - 1;
        assert_false(grants_pre_vote(&s, LAST));
        s.now_ms++;
        assert_true(grants_pre_vote(&s, LAST));
        solo_stop(&s);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_leader_that_returns_after_the_pre_vote_does_not_cost_the_vote),
        cmocka_unit_test(that_leader_is_followed_again_if_no_vote_is_asked_for),
        cmocka_unit_test(the_leader_of_the_next_term_is_followed_at_once),
        cmocka_unit_test(a_pre_vote_that_is_not_granted_silences_no_leader),
        cmocka_unit_test(a_voter_is_silent_for_twice_the_lease_that_its_response_allows),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
