/* Members compare their state hashes, as one of them sees it. Member 0 is this node. */
#include "base/mix.h"
#include "health/health.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define COUNT_MAX 5
#define BIT(member) (1U << (member))

static struct member {
    struct node_hashes hashes;
    raft_index applied;
    uint64_t error; /* added to its hashes */
} members[COUNT_MAX];
static struct health_states states;
static struct health_pairs pairs;
static struct node_comparison result;

static void apply_to(size_t number, raft_index index) {
    struct member *m = &members[number];
    while (m->applied < index) {
        m->applied++;
        node_hashes_add(&m->hashes,
                        (struct node_hash){m->applied, mix_bits(m->applied) + m->error});
    }
}

static void all_apply_to(raft_index index) {
    for (size_t i = 0; i < states.count; i++)
        apply_to(i, index);
}

static void compare(void) {
    result = health_compare(&pairs, &states);
}

static void given_voters(size_t count) {
    memset(members, 0, sizeof members);
    memset(&pairs, 0, sizeof pairs);
    states = (struct health_states){.count = count, .quorum = (uint32_t)count / 2 + 1};
    for (size_t i = 0; i < count; i++)
        states.members[i] = (struct health_state){i + 1, true, &members[i].hashes};
    all_apply_to(10);
    compare();
}

static void expect_diverged(unsigned wanted) {
    unsigned found = 0;
    compare();
    for (size_t i = 0; i < result.diverged_count; i++)
        found |= BIT(result.diverged[i].identity - 1);
    assert_int_equal(found, wanted);
    assert_int_equal(result.is_diverged, (wanted & BIT(0)) != 0);
    assert_false(result.is_disputed);
}

static void expect_dispute(void) {
    compare();
    assert_true(result.is_disputed);
    assert_int_equal(result.diverged_count, 0);
    assert_false(result.is_diverged);
}

static void members_at_any_distance_share_a_recent_index(void **state) {
    (void)state;
    for (raft_index slower = 11; slower <= 260; slower++)
        for (raft_index distance = 0; 4 * distance < slower; distance++) {
            given_voters(2);
            apply_to(0, slower + distance);
            apply_to(1, slower);
            expect_diverged(0);
            assert_in_range(slower - result.compared_index, 0, distance > 0 ? 4 * distance - 1 : 0);
        }
}

static void a_majority_names_the_member_that_differs(void **state) {
    (void)state;
    for (size_t odd = 0; odd < 3; odd++) {
        given_voters(3);
        members[odd].error = 1;
        all_apply_to(11);
        expect_diverged(BIT(odd));
        all_apply_to(20);
        expect_diverged(BIT(odd));
        assert_int_equal(result.diverged[0].index, 11);
    }
}

/* Each round is a second of 10,000 writes, and the peers' hashes are up to two seconds old. */
static void a_difference_shows_although_the_indexes_never_meet(void **state) {
    (void)state;
    uint64_t seed = 1;
    given_voters(3);
    for (raft_index round = 2; round < 60; round++) {
        apply_to(0, round * 10000);
        for (size_t i = 1; i < 3; i++)
            apply_to(i, round * 10000 - 1 - mix_next(&seed) % 19999);
        compare();
        members[2].error = round >= 30;
        if (round <= 30 || round >= 40)
            expect_diverged(round <= 30 ? 0 : BIT(2));
    }
}

static void two_of_five_are_named(void **state) {
    (void)state;
    given_voters(5);
    members[1].error = 1;
    members[4].error = 2;
    all_apply_to(11);
    expect_diverged(BIT(1) | BIT(4));
}

static void nobody_is_named_without_a_majority(void **state) {
    (void)state;
    for (size_t count = 2; count <= 4; count++) {
        given_voters(count);
        for (size_t i = 0; i < count; i++)
            members[i].error = count == 4 ? i / 2 : i;
        all_apply_to(11);
        expect_dispute();
    }
}

static void learners_are_compared_but_form_no_majority(void **state) {
    (void)state;
    given_voters(3);
    states.members[1].is_voter = states.members[2].is_voter = false;
    states.quorum = 1;
    members[1].error = members[2].error = 1;
    all_apply_to(11);
    expect_diverged(BIT(1) | BIT(2));
}

static void an_agreement_from_before_the_difference_decides_nothing(void **state) {
    (void)state;
    given_voters(3);
    states.members[1].id = 9; /* it has rejoined, and was never compared with member 2 */
    states.members[2].hashes = NULL;
    members[0].error = 1;
    apply_to(0, 11);
    apply_to(1, 11);
    expect_dispute();
}

static void a_member_stays_named_when_another_one_stops(void **state) {
    (void)state;
    given_voters(3);
    members[1].error = 1;
    all_apply_to(11);
    expect_diverged(BIT(1));
    states.members[2].hashes = NULL;
    all_apply_to(1000);
    expect_diverged(BIT(1));
}

static void this_node_stays_diverged_until_a_majority_agrees_with_it(void **state) {
    (void)state;
    given_voters(3);
    members[0].error = 1;
    all_apply_to(11);
    expect_diverged(BIT(0));
    const struct health_states connected = states;
    states.members[1].hashes = states.members[2].hashes = NULL;
    expect_diverged(BIT(0));
    states = connected;
    members[0].error = 0;
    all_apply_to(12);
    expect_diverged(0);
    states.members[1].hashes = states.members[2].hashes = NULL;
    expect_diverged(0);
}

static void a_member_that_falls_behind_stays_named(void **state) {
    (void)state;
    given_voters(3);
    members[1].error = 1;
    all_apply_to(11);
    expect_diverged(BIT(1));
    apply_to(0, 20); /* the newest common index is now 8 */
    apply_to(2, 20);
    expect_diverged(BIT(1));
}

static void a_difference_ends_when_the_states_are_equal_again(void **state) {
    (void)state;
    given_voters(3);
    members[1].error = 1;
    all_apply_to(16);
    expect_diverged(BIT(1));
    members[1].error = 0;
    all_apply_to(17);
    expect_diverged(0);
    apply_to(0, 30); /* the newest common index is 16 again */
    expect_diverged(0);
}

static void a_member_without_hashes_is_left_out(void **state) {
    (void)state;
    given_voters(3);
    members[2].error = 1;
    states.members[2].hashes = NULL;
    all_apply_to(11);
    expect_diverged(0);
    assert_int_equal(result.compared_index, 11);
    states.members[1].hashes = NULL;
    expect_diverged(0);
    assert_int_equal(result.compared_index, 0);
}

static void a_result_follows_its_member_to_another_position(void **state) {
    (void)state;
    given_voters(3);
    members[1].error = 1;
    all_apply_to(11);
    expect_diverged(BIT(1));
    apply_to(0, 20);
    const struct health_state moved = states.members[1];
    states.members[1] = states.members[2];
    states.members[2] = moved;
    expect_diverged(BIT(1));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_at_any_distance_share_a_recent_index),
        cmocka_unit_test(a_majority_names_the_member_that_differs),
        cmocka_unit_test(a_difference_shows_although_the_indexes_never_meet),
        cmocka_unit_test(two_of_five_are_named),
        cmocka_unit_test(nobody_is_named_without_a_majority),
        cmocka_unit_test(learners_are_compared_but_form_no_majority),
        cmocka_unit_test(an_agreement_from_before_the_difference_decides_nothing),
        cmocka_unit_test(a_member_stays_named_when_another_one_stops),
        cmocka_unit_test(this_node_stays_diverged_until_a_majority_agrees_with_it),
        cmocka_unit_test(a_member_that_falls_behind_stays_named),
        cmocka_unit_test(a_difference_ends_when_the_states_are_equal_again),
        cmocka_unit_test(a_member_without_hashes_is_left_out),
        cmocka_unit_test(a_result_follows_its_member_to_another_position),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
