/* What a leader changes by itself, and what it keeps its hands off. */
#include "members/autopilot.h"
#include "members/invitation.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define STEADY_MS 2000
#define DEAD_MS 60000
#define SELF 1

static struct autopilot pilot;
static struct autopilot_config config;
static struct raft_configuration members;
static struct autopilot_node nodes[MEMBERS_MAX + 4];
static size_t node_count;
static uint64_t now_ms;
static bool is_guarded;

/* A leader that is alone, and expects three. */
static int set_up(void **state) {
    (void)state;
    config = (struct autopilot_config){
        .expect = 3, .joins = true, .replaces = true, .dead_ms = DEAD_MS, .steady_ms = STEADY_MS};
    members = (struct raft_configuration){
        .index = 1, .count = 1, .members = {{.id = SELF, .rights = RAFT_VOTER_NEW, .name = "a"}}};
    node_count = 0;
    now_ms = 1000;
    is_guarded = false;
    autopilot_init(&pilot, &config);
    return 0;
}

static struct autopilot_node *node(raft_id id) {
    for (size_t i = 0; i < node_count; i++)
        if (nodes[i].id == id)
            return &nodes[i];
    return NULL;
}

/* Connected, and caught up. */
static void given_node(raft_id id, const char *name) {
    nodes[node_count] = (struct autopilot_node){.id = id,
                                                .is_heard = true,
                                                .is_caught_up = true,
                                                .match_index = 5000};
    snprintf(nodes[node_count++].name, NAME_BYTES_MAX, "%s", name);
}

static void given_member(raft_id id, const char *name, unsigned rights) {
    struct raft_member *member = &members.members[members.count++];
    *member = (struct raft_member){.id = id, .rights = rights};
    snprintf(member->name, sizeof member->name, "%s", name);
    given_node(id, name);
}

static void falls_silent(raft_id id) {
    node(id)->is_heard = false;
    node(id)->is_dead = true;
}

static struct autopilot_change look(void) {
    struct autopilot_view view = {.now_ms = now_ms,
                                  .self = SELF,
                                  .members = &members,
                                  .nodes = nodes,
                                  .node_count = node_count,
                                  .is_guarded = is_guarded};
    return autopilot_look(&pilot, &view);
}

static struct autopilot_change look_after(uint64_t ms) {
    (void)look();
    now_ms += ms;
    return look();
}

static void expect_change(struct autopilot_change change, enum autopilot_kind kind, raft_id member,
                          raft_id other) {
    assert_int_equal(change.kind, kind);
    assert_int_equal(change.member, member);
    assert_int_equal(change.other, other);
}

static void expect_nothing(struct autopilot_change change) {
    assert_int_equal(change.kind, AUTOPILOT_NOTHING);
}

/* ---- Coming in ------------------------------------------------------------------------------- */

static void a_newcomer_becomes_a_learner(void **state) {
    (void)state;
    given_node(2, "b");
    struct autopilot_change change = look();
    expect_change(change, AUTOPILOT_ADD, 2, 0);
    assert_string_equal(change.name, "b");
}

static void nobody_comes_in_when_that_is_off(void **state) {
    (void)state;
    config.joins = false;
    autopilot_init(&pilot, &config);
    given_node(2, "b");
    expect_nothing(look());
}

static void who_may_be_a_stranger_waits_for_an_operator(void **state) {
    (void)state;
    is_guarded = true;
    given_node(2, "b");
    expect_nothing(look());
    given_member(3, "c", RAFT_LEARNER); /* an operator has added it */
    expect_change(look_after(STEADY_MS), AUTOPILOT_PROMOTE, 3, 0);
}

/* Else a stranger could have any silent member removed, or keep a dead one in its place. */
static void who_may_be_a_stranger_moves_no_member_by_its_name(void **state) {
    (void)state;
    is_guarded = true;
    given_member(2, "b", RAFT_VOTER_NEW);
    given_member(3, "c", RAFT_VOTER_NEW);
    given_member(4, "d", RAFT_LEARNER);
    given_member(5, "e", RAFT_LEARNER);
    falls_silent(3);
    falls_silent(5);
    given_node(33, "c");
    given_node(55, "e");
    expect_nothing(look_after(DEAD_MS - 1));
    now_ms++;
    expect_change(look(), AUTOPILOT_REPLACE, 3, 4);
}

/* PEERS names its nodes: one whose directory is lost comes back in its own place, and nobody
 * else. */
static void who_is_expected_returns_once_its_former_self_is_silent(void **state) {
    (void)state;
    config.joins = false;
    config.returns = true;
    config.name_count = 1;
    snprintf(config.names[0], sizeof config.names[0], "b");
    autopilot_init(&pilot, &config);
    given_member(2, "b", RAFT_VOTER_BOTH);
    given_node(3, "b");
    given_node(4, "c");
    expect_nothing(look_after(STEADY_MS));
    falls_silent(2);
    expect_change(look_after(STEADY_MS), AUTOPILOT_ADD, 3, 0);
    members.members[members.count++] = (struct raft_member){.id = 3, .name = "b"};
    expect_change(look_after(STEADY_MS), AUTOPILOT_PROMOTE, 3, 0);
}

static void nobody_comes_in_when_there_is_no_room(void **state) {
    (void)state;
    config.expect = 1;
    autopilot_init(&pilot, &config);
    for (raft_id id = 2; id <= MEMBERS_MAX; id++) {
        char name[8];
        snprintf(name, sizeof name, "n%u", (unsigned)id);
        given_member(id, name, RAFT_LEARNER);
    }
    given_node(100, "late");
    expect_nothing(look_after(STEADY_MS));
}

static void who_was_removed_stays_out(void **state) {
    (void)state;
    given_member(2, "b", RAFT_LEARNER);
    assert_false(autopilot_set_members(&pilot, &members));
    members.count = 1;
    assert_true(autopilot_set_members(&pilot, &members));
    expect_nothing(look());
    given_node(3, "b"); /* the same machine, with a new directory */
    expect_change(look(), AUTOPILOT_ADD, 3, 0);
}

static void who_was_removed_stays_out_after_a_restart(void **state) {
    (void)state;
    autopilot_load_removed(&pilot, (const raft_id[]){2}, 1);
    given_node(2, "b");
    expect_nothing(look());
}

/* An operator has added it: from then on it is like any other. */
static void who_was_brought_back_is_forgiven(void **state) {
    (void)state;
    autopilot_load_removed(&pilot, (const raft_id[]){2, 7}, 2);
    given_member(2, "b", RAFT_LEARNER);
    assert_true(autopilot_set_members(&pilot, &members));
    assert_int_equal(pilot.removed_count, 1);
    assert_int_equal(pilot.removed[0], 7);
}

static void of_many_removed_the_newest_are_remembered(void **state) {
    (void)state;
    for (raft_id id = 1; id <= AUTOPILOT_REMOVED_MAX + 3; id++)
        autopilot_load_removed(&pilot, &id, 1);
    assert_int_equal(pilot.removed_count, AUTOPILOT_REMOVED_MAX);
    assert_int_equal(pilot.removed[0], 4);
    assert_int_equal(pilot.removed[AUTOPILOT_REMOVED_MAX - 1], AUTOPILOT_REMOVED_MAX + 3);
}

/* ---- Invited nodes --------------------------------------------------------------------------- */

/* The place of who will be reached at the address. */
static raft_id given_invitation(const char *address, bool is_to_vote) {
    struct invitation invitation = {.is_to_vote = is_to_vote};
    char name[NAME_BYTES_MAX];
    snprintf(invitation.address, sizeof invitation.address, "%s", address);
    invitation_name(&invitation, name);
    static raft_id place = 1000; /* above the IDs that the tests give their nodes */
    given_member(++place, name, RAFT_LEARNER);
    falls_silent(place);
    return place;
}

static void given_guest(raft_id id, const char *name, raft_id place) {
    given_node(id, name);
    node(id)->place = place;
}

/* Nobody comes in by itself, and there are voters enough. */
static void given_a_closed_cluster(void) {
    config.joins = false;
    config.expect = 1;
    autopilot_init(&pilot, &config);
}

static void an_invited_node_votes_once_it_is_well(void **state) {
    (void)state;
    given_a_closed_cluster();
    raft_id place = given_invitation("10.0.0.2:9000", true);
    given_node(3, "c");
    expect_nothing(look_after(STEADY_MS));
    given_guest(2, "b", place);
    expect_change(look(), AUTOPILOT_ADD, 2, 0);
    members.members[members.count++] = (struct raft_member){.id = 2, .name = "b"};
    members.index = 5000;
    node(2)->match_index = 4999;
    expect_nothing(look_after(STEADY_MS));
    node(2)->match_index = 5000;
    expect_change(look(), AUTOPILOT_REPLACE, place, 2);
}

/* Anybody can say that it has the address or the name. */
static void who_says_that_it_is_invited_may_be_a_stranger(void **state) {
    (void)state;
    is_guarded = true;
    raft_id place = given_invitation("b:9000", true);
    given_node(2, "b");
    expect_nothing(look_after(STEADY_MS));
    node(2)->place = place; /* the leader has reached it there */
    expect_change(look(), AUTOPILOT_ADD, 2, 0);
}

static void an_invited_node_may_lose_its_directory_before_it_votes(void **state) {
    (void)state;
    given_a_closed_cluster();
    raft_id place = given_invitation("10.0.0.2:9000", true);
    given_member(2, "b", RAFT_LEARNER);
    node(2)->place = place;
    falls_silent(2);
    expect_nothing(look());
    given_guest(3, "b", place);
    expect_nothing(look()); /* two nodes cannot share an ID */
    expect_change(look_after(STEADY_MS), AUTOPILOT_REMOVE, 2, 0);
    members.count--;
    expect_change(look(), AUTOPILOT_ADD, 3, 0);
    members.members[members.count++] = (struct raft_member){.id = 3, .name = "b"};
    expect_change(look(), AUTOPILOT_REPLACE, place, 3);
}

static void an_invited_learner_stays_one(void **state) {
    (void)state;
    given_a_closed_cluster();
    raft_id place = given_invitation("10.0.0.2:9000", false);
    given_guest(2, "b", place);
    expect_change(look(), AUTOPILOT_ADD, 2, 0);
    members.members[members.count++] = (struct raft_member){.id = 2, .name = "b"};
    expect_change(look(), AUTOPILOT_REMOVE, place, 0);
    members.members[1] = members.members[--members.count];
    expect_nothing(look_after(STEADY_MS));
}

static void a_node_may_be_invited_by_its_name(void **state) {
    (void)state;
    assert_false(invitation_is_for("b:9000", "b", "10.0.0.2:9001"));
    assert_true(invitation_is_for("b:9000", "b", "10.0.0.3:9000"));
}

/* Operators of etcd know a node by 2380, where it serves the other members. */
static void a_node_may_be_invited_by_etcds_port_for_members(void **state) {
    (void)state;
    assert_false(invitation_is_for("[fd00::2]:2380", "c", "[fd00::3]:2379"));
    assert_true(invitation_is_for("[fd00::2]:2380", "b", "[fd00::2]:2379"));
}

static void long_addresses_that_end_alike_get_different_names(void **state) {
    (void)state;
    char names[2][NAME_BYTES_MAX];
    struct invitation invitation = {0}, read;
    memset(invitation.address, 'x', 253);
    memcpy(invitation.address + 253, ":2380", sizeof ":2380");
    for (int i = 0; i < 2; i++) {
        invitation.address[0] = (char)('a' + i);
        invitation_name(&invitation, names[i]);
        assert_true(invitation_read(names[i], &read));
        assert_false(read.is_to_vote);
        assert_non_null(strchr(read.address, '~'));
    }
    assert_string_not_equal(names[0], names[1]);
}

/* ---- Voting ---------------------------------------------------------------------------------- */

static void a_learner_that_is_well_for_a_while_votes(void **state) {
    (void)state;
    given_member(2, "b", RAFT_LEARNER);
    expect_nothing(look());
    expect_nothing(look_after(STEADY_MS - 1));
    now_ms++;
    expect_change(look(), AUTOPILOT_PROMOTE, 2, 0);
}

static void a_learner_that_is_behind_or_falters_waits(void **state) {
    (void)state;
    given_member(2, "b", RAFT_LEARNER);
    node(2)->is_caught_up = false;
    expect_nothing(look_after(STEADY_MS));
    node(2)->is_caught_up = true;
    expect_nothing(look());
    now_ms += STEADY_MS - 1;
    node(2)->is_heard = false;
    expect_nothing(look());
    node(2)->is_heard = true;
    expect_nothing(look());
    expect_change(look_after(STEADY_MS), AUTOPILOT_PROMOTE, 2, 0);
}

static void spares_stay_learners(void **state) {
    (void)state;
    given_member(2, "b", RAFT_VOTER_NEW);
    given_member(3, "c", RAFT_VOTER_NEW);
    given_member(4, "d", RAFT_LEARNER);
    expect_nothing(look_after(10 * STEADY_MS));
}

static void only_the_named_vote_where_names_are_given(void **state) {
    (void)state;
    config.name_count = 3;
    for (size_t i = 0; i < 3; i++)
        snprintf(config.names[i], NAME_BYTES_MAX, "%c", (char)('a' + i));
    autopilot_init(&pilot, &config);
    given_member(9, "stranger", RAFT_LEARNER);
    expect_nothing(look_after(STEADY_MS));
    given_member(2, "b", RAFT_LEARNER);
    expect_change(look_after(STEADY_MS), AUTOPILOT_PROMOTE, 2, 0);
}

static void a_wiped_voter_comes_back_in_its_own_place(void **state) {
    (void)state;
    given_member(2, "b", RAFT_VOTER_NEW);
    given_member(3, "c", RAFT_VOTER_NEW);
    given_member(33, "c", RAFT_LEARNER);
    expect_nothing(look_after(STEADY_MS)); /* its former self is heard */
    falls_silent(3);
    expect_nothing(look_after(STEADY_MS - 1));
    now_ms++;
    expect_change(look(), AUTOPILOT_PROMOTE, 33, 0);
}

/* ---- Going ----------------------------------------------------------------------------------- */

static void given_a_dead_voter_and_a_spare(void) {
    given_member(2, "b", RAFT_VOTER_NEW);
    given_member(3, "c", RAFT_VOTER_NEW);
    given_member(4, "d", RAFT_LEARNER);
    (void)look_after(STEADY_MS);
    falls_silent(3);
}

static void a_voter_that_is_dead_for_long_is_replaced(void **state) {
    (void)state;
    given_a_dead_voter_and_a_spare();
    expect_nothing(look_after(DEAD_MS - 1));
    now_ms++;
    expect_change(look(), AUTOPILOT_REPLACE, 3, 4);
}

static void nobody_is_replaced_when_that_is_off(void **state) {
    (void)state;
    config.replaces = false;
    autopilot_init(&pilot, &config);
    given_a_dead_voter_and_a_spare();
    expect_nothing(look_after(10 * DEAD_MS));
}

static void who_gossip_hears_is_not_replaced(void **state) {
    (void)state;
    given_a_dead_voter_and_a_spare();
    node(3)->is_dead = false;
    expect_nothing(look_after(10 * DEAD_MS));
}

static void nobody_is_replaced_by_who_is_not_well(void **state) {
    (void)state;
    given_a_dead_voter_and_a_spare();
    node(4)->is_caught_up = false;
    expect_nothing(look_after(10 * DEAD_MS));
}

static void who_is_back_under_its_name_is_not_replaced_by_others(void **state) {
    (void)state;
    given_a_dead_voter_and_a_spare();
    given_member(33, "c", RAFT_LEARNER);
    node(33)->is_caught_up = false; /* it takes long to catch up */
    expect_nothing(look_after(10 * DEAD_MS));
    node(33)->is_caught_up = true;
    expect_change(look_after(STEADY_MS), AUTOPILOT_PROMOTE, 33, 0);
}

/* It cannot know how long the others have been silent. */
static void a_new_leader_begins_to_count_anew(void **state) {
    (void)state;
    given_a_dead_voter_and_a_spare();
    expect_nothing(look_after(DEAD_MS - 1));
    autopilot_rest(&pilot);
    now_ms += DEAD_MS;
    expect_nothing(look());
    expect_change(look_after(DEAD_MS), AUTOPILOT_REPLACE, 3, 4);
}

/* Machines with names of their own that came and died: nobody will ever bear those names again. */
static void a_dead_learner_goes_when_another_node_needs_its_place(void **state) {
    (void)state;
    config.expect = 1;
    autopilot_init(&pilot, &config);
    for (raft_id id = 2; id <= MEMBERS_MAX; id++) {
        char name[8];
        snprintf(name, sizeof name, "n%u", (unsigned)id);
        given_member(id, name, RAFT_LEARNER);
    }
    expect_nothing(look());
    falls_silent(7);
    expect_nothing(look_after(2 * DEAD_MS)); /* it is in nobody's way */
    given_node(100, "new");
    expect_change(look(), AUTOPILOT_REMOVE, 7, 0);
    node(7)->is_dead = false; /* gossip hears it still */
    expect_nothing(look());
}

static void a_silent_learner_goes_once_its_name_is_back(void **state) {
    (void)state;
    config.expect = 1;
    autopilot_init(&pilot, &config);
    given_member(4, "d", RAFT_LEARNER);
    falls_silent(4);
    expect_nothing(look_after(10 * STEADY_MS));
    given_node(44, "d");
    expect_change(look(), AUTOPILOT_REMOVE, 4, 0);
}

#define TEST(name) cmocka_unit_test_setup(name, set_up)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_newcomer_becomes_a_learner),
        TEST(nobody_comes_in_when_that_is_off),
        TEST(who_may_be_a_stranger_waits_for_an_operator),
        TEST(who_may_be_a_stranger_moves_no_member_by_its_name),
        TEST(who_is_expected_returns_once_its_former_self_is_silent),
        TEST(nobody_comes_in_when_there_is_no_room),
        TEST(who_was_removed_stays_out),
        TEST(who_was_removed_stays_out_after_a_restart),
        TEST(who_was_brought_back_is_forgiven),
        TEST(of_many_removed_the_newest_are_remembered),
        TEST(an_invited_node_votes_once_it_is_well),
        TEST(who_says_that_it_is_invited_may_be_a_stranger),
        TEST(an_invited_node_may_lose_its_directory_before_it_votes),
        TEST(an_invited_learner_stays_one),
        TEST(a_node_may_be_invited_by_its_name),
        TEST(long_addresses_that_end_alike_get_different_names),
        TEST(a_node_may_be_invited_by_etcds_port_for_members),
        TEST(a_learner_that_is_well_for_a_while_votes),
        TEST(a_learner_that_is_behind_or_falters_waits),
        TEST(spares_stay_learners),
        TEST(only_the_named_vote_where_names_are_given),
        TEST(a_wiped_voter_comes_back_in_its_own_place),
        TEST(a_voter_that_is_dead_for_long_is_replaced),
        TEST(nobody_is_replaced_when_that_is_off),
        TEST(who_gossip_hears_is_not_replaced),
        TEST(nobody_is_replaced_by_who_is_not_well),
        TEST(who_is_back_under_its_name_is_not_replaced_by_others),
        TEST(a_new_leader_begins_to_count_anew),
        TEST(a_dead_learner_goes_when_another_node_needs_its_place),
        TEST(a_silent_learner_goes_once_its_name_is_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
