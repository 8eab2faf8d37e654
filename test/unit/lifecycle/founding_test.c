/* With whom a restored node creates a cluster, and how that cluster completes its voters. */
#include "lifecycle/standings.h"

#define FAMILY 4
#define SAME_STATE .digest = {1}, .origin = {FAMILY, 1, 10}
#define OLDER_STATE .digest = {2}, .origin = {FAMILY, 1, 9}
#define VOTER (NODE_ETCD_MEMBER | NODE_ETCD_MAY_VOTE)

static const struct node_conversion etcd = {
    1, 10, 4, {{1, VOTER}, {2, VOTER}, {3, VOTER}, {4, NODE_ETCD_MEMBER}}};

static void start_restored(void) {
    given_restored(restored(1, FAMILY, 10));
    start();
}

static bool proposes_within(uint64_t retries) {
    elapse(retries * RETRY_MS);
    return node.message_count > 0;
}

static void apply_members(const char *letters) {
    apply(members_of(letters, 30), members_of(letters, 30));
}

static void given_conversion(void) {
    struct lifecycle_value *note = &node.notes[LIFECYCLE_NOTE_RELATED];
    *note = restored(1, FAMILY, 10);
    struct wire_writer w = wire_writer_of(note->data + note->len, sizeof note->data - note->len);
    node_conversion_put(&w, &etcd);
    note->len += w.len;
    node.directory.record.etcd.id = SELF;
}

static void a_majority_waits_a_while_for_the_rest(void **state) {
    (void)state;
    start_restored();
    assert_true(has_done(LIFECYCLE_ACTION_DETACH));
    assert_false(advertised().can_witness);
    CONNECT(2, "b", 0, OLDER_STATE);
    assert_false(proposes_within(20));
    disconnect(2);
    CONNECT(2, "b", 0, OLDER_STATE);
    assert_int_equal(lifecycle_deadline_ms(node.l), node.now_ms + 25 * RETRY_MS);
    assert_false(proposes_within(24));
    assert_true(proposes_within(15));
    start_restored();
    CONNECT(3, "c", 0, SAME_STATE);
    meet(2, 0, blank);
    assert_true(proposes_within(15));
}

static void strangers_namesakes_and_members_make_no_majority(void **state) {
    (void)state;
    start_restored();
    CONNECT(4, "x", 0, SAME_STATE);
    CONNECT(5, "a", 0, SAME_STATE);
    CONNECT(6, "y", LOST, .digest = {9});
    CONNECT(7, "z", LOST, 0);
    meet(2, LOST, blank);
    assert_false(proposes_within(50));
    assert_waits_for("has 1 of the 2");
    assert_false(status()->is_refusing);
    meet(3, LOST, blank);
    assert_true(status()->is_refusing);
    disconnect(3);
    assert_false(status()->is_refusing);
    CONNECT(4, "x", 0, SAME_STATE, .voter_count = 5);
    assert_true(proposes_within(50));
}

static void half_of_the_nodes_are_no_majority(void **state) {
    (void)state;
    given_restored(restored(1, FAMILY, 10));
    node.config.name_count = 0;
    node.config.expect = 4;
    start();
    CONNECT(2, "x", 0, SAME_STATE);
    assert_false(proposes_within(50));
    CONNECT(3, "y", 0, SAME_STATE);
    assert_true(proposes_within(50));
}

static void the_newest_term_proposes_and_unrelated_data_stops_everybody(void **state) {
    (void)state;
    start_restored();
    CONNECT(2, "b", 0, .digest = {2}, .origin = {FAMILY, 2, 5});
    CONNECT(3, "c", 0, OLDER_STATE);
    assert_false(proposes_within(50));
    assert_waits_for("waiting for b");
    CONNECT(2, "b", 0, .digest = {2}, .origin = {FAMILY + 1, 1, 5});
    assert_false(proposes_within(50));
    assert_true(status()->is_refusing);
    given_blank();
    start();
    CONNECT(2, "b", 0, .digest = {1});
    CONNECT(3, "c", 0, .digest = {2});
    assert_false(proposes_within(50));
    assert_true(status()->is_refusing);
    meet(3, 0, blank);
    assert_false(proposes_within(50));
    assert_waits_for("waiting for b");
}

static void a_restored_node_that_has_run_keeps_its_cluster(void **state) {
    (void)state;
    raft_index *const signs[] = {&node.last_index, &node.members.index, &node.members.count};
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        given_restored(restored(1, 0, 0));
        ++*signs[i];
        start();
        assert_false(has_done(LIFECYCLE_ACTION_DETACH));
    }
    start_restored();
    node.cluster_id = 0;
    start();
    assert_true(has_done(LIFECYCLE_ACTION_DETACH));
    CONNECT(2, "b", 0, SAME_STATE);
    assert_true(proposes_within(50));
    start();
    assert_false(has_done(LIFECYCLE_ACTION_DETACH));
}

static void the_configuration_that_a_restore_wrote_is_ignored_in_the_new_cluster(void **state) {
    (void)state;
    const struct {
        const char *letters;
        raft_index index, newest;
        enum status status;
    } cases[] = {{"n", 10, 11, STATUS_STALE},
                 {"n", 10, 10, STATUS_OK},
                 {"n", 11, 12, STATUS_OK},
                 {"nn", 10, 11, STATUS_OK}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct raft_configuration applied = members_of(cases[i].letters, cases[i].index),
                                  newest = members_of("nnn", cases[i].newest);
        given_member("nnn");
        node.first_index = 11;
        start();
        applied.members[0].id = 9;
        assert_int_equal(try_step((struct lifecycle_event){LIFECYCLE_EVENT_CONFIGURATION,
                                                           .members = {.applied = &applied,
                                                                       .newest = &newest}}),
                         cases[i].status);
    }
}

static void the_restore_is_advertised_until_all_its_voters_exist(void **state) {
    (void)state;
    for (uint64_t family = 0; family < 2; family++) {
        enum lifecycle_note note = family ? LIFECYCLE_NOTE_RELATED : LIFECYCLE_NOTE_RESTORED;
        given_member("nn");
        node.notes[note] = restored(1, family, 10);
        given_source((struct node_source){LOST, 20, 1}, 4);
        start();
        CONNECT(2, "b", CLUSTER, 0);
        CONNECT(4, "d", CLUSTER, 0);
        assert_string_equal(status()->lineage.outsider, "d");
        apply_members("nnnl");
        assert_true(advertised().is_restored);
        assert_int_equal(status()->lineage.voters_expected, 4);
        assert_int_equal(status()->facts.voter_count, 4);
        assert_string_equal(status()->lineage.outsider, "d");
        apply_members("nnnln");
        assert_false(advertised().is_restored);
        assert_int_equal(advertised().origin.family, 0);
        assert_false(has_note(note));
        assert_int_equal(status()->lineage.voters_expected, 0);
        assert_string_equal(status()->lineage.outsider, "");
    }
}

static void a_member_adopts_the_latest_source_of_its_own_cluster(void **state) {
    (void)state;
    given_member("nnn");
    start();
    CONNECT(9, "x", CLUSTER, .source = {LOST, 1, 9});
    CONNECT(2, "b", CLUSTER, SAME_STATE);
    assert_false(has_note(LIFECYCLE_NOTE_SOURCE));
    assert_false(advertised().is_restored);
    CONNECT(2, "b", CLUSTER, .source = {LOST, 1, 0});
    assert_int_equal(advertised().source.revision, 1);
    CONNECT(2, "b", CLUSTER, .source = {LOST, 2, 5}, .voter_count = 5);
    CONNECT(3, "c", CLUSTER, .source = {LOST, 3, 5});
    start();
    assert_int_equal(advertised().source.revision, 2);
    assert_int_equal(advertised().voter_count, 5);
}

static void a_newcomer_adopts_the_source_once_it_knows_the_members(void **state) {
    (void)state;
    given_blank();
    node.cluster_id = CLUSTER;
    start();
    CONNECT(2, "b", CLUSTER, .source = {LOST, 20, 0});
    CONNECT(9, "x", CLUSTER, .source = {LOST, 30, 9});
    apply_members("ln");
    assert_int_equal(status()->facts.source.cluster_id, LOST);
    start();
    assert_int_equal(advertised().source.revision, 20);
}

static void a_newcomer_stores_the_state_that_its_cluster_began_with(void **state) {
    (void)state;
    given_blank();
    node.cluster_id = CLUSTER;
    start();
    CONNECT(3, "c", LOST, OLDER_STATE);
    meet(2, CLUSTER, blank);
    assert_false(advertised().is_restored);
    CONNECT(2, "b", CLUSTER, SAME_STATE, .etcd = etcd, .voter_count = 5, .source = {LOST, 20, 0});
    CONNECT(3, "c", CLUSTER, OLDER_STATE, .source = {LOST, 30, 9});
    assert_int_equal(advertised().voter_count, 5);
    start();
    assert_int_equal(advertised().digest[0], 1);
    assert_int_equal(advertised().origin.index, 10);
    assert_int_equal(advertised().etcd.count, 4);
    assert_int_equal(advertised().source.revision, 20);
}

static void converted_voters_found_their_cluster_whatever_the_settings_say(void **state) {
    (void)state;
    given_restored(blank);
    given_conversion();
    node.config.name_count = node.config.expect = 1;
    node.config.is_alone = true;
    start();
    CONNECT(4, "d", 0, SAME_STATE, .etcd = etcd, .etcd_member_id = 4);
    CONNECT(5, "a", 0, SAME_STATE, .etcd = etcd, .etcd_member_id = 3);
    assert_false(proposes_within(50));
    CONNECT(2, "b", 0, SAME_STATE, .etcd = etcd, .etcd_member_id = 2);
    assert_false(proposes_within(4));
    assert_true(proposes_within(15));
}

static void absent_members_of_etcd_are_removed_only_after_a_majority_votes(void **state) {
    (void)state;
    const uint8_t third[8] = {3}, learner[8] = {4};
    unsigned roles;
    const struct lifecycle_profile *self = &node.last[LIFECYCLE_ACTION_ADVERTISE].profile;
    given_member("n");
    given_conversion();
    start();
    TEND(.removed_absent = bytes_of(third, 8));
    assert_int_equal(advertised().etcd.count, 4);
    assert_true(lifecycle_etcd_roles(node.l, self, &roles));
    assert_int_equal(roles, VOTER);
    assert_false(lifecycle_etcd_roles(node.l, &(struct lifecycle_profile){0}, &roles));
    apply_members("nl");
    assert_int_equal(lifecycle_writes(node.l, node.now_ms), NODE_WRITES_HELD);
    apply_members("nn");
    start();
    assert_int_equal(lifecycle_writes(node.l, node.now_ms), NODE_WRITES_OPEN);
    apply_members("nn");
    CONNECT(9, "d", 0, .etcd_member_id = 4);
    TEND(0);
    assert_int_equal(status()->absent.count, 0);
    assert_string_equal(status()->lineage.outsider, "");
    assert_int_equal(status()->lineage.voters_expected, 3);
    CONNECT(2, "b", CLUSTER, .etcd_member_id = 2);
    TEND(0);
    assert_int_equal(status()->absent.count, 1);
    TEND(.removed_absent = bytes_of(third, 8));
    assert_true(advertised().is_restored);
    assert_int_equal(status()->lineage.voters_expected, 0);
    TEND(.removed_absent = bytes_of(learner, 8));
    assert_false(advertised().is_restored);
    assert_false(lifecycle_etcd_roles(node.l, self, &roles));
}

static void a_blank_node_that_may_have_forgotten_a_promise_makes_no_majority(void **state) {
    (void)state;
    start_restored();
    CONNECT(2, "b", 0, .can_witness = false);
    assert_false(proposes_within(50));
    assert_waits_for("b has set its data aside");
}

static void among_equal_states_the_lowest_identity_proposes(void **state) {
    (void)state;
    start_restored();
    CONNECT(3, "c", 0, .digest = {3}, .origin = {FAMILY, 1, 11});
    CONNECT(2, "b", 0, .digest = {3}, .origin = {FAMILY, 1, 11});
    assert_waits_for("waiting for b");
    CONNECT(2, "b", 0, SAME_STATE);
    assert_waits_for("waiting for c");
}

static void a_node_with_an_older_state_never_stores_the_cluster(void **state) {
    (void)state;
    start_restored();
    CONNECT(3, "c", 0, SAME_STATE);
    CONNECT(2, "b", LOST, .digest = {3}, .origin = {FAMILY, 1, 11});
    assert_false(status()->is_refusing);
    invite(LOST);
    assert_true(has_done(LIFECYCLE_ACTION_GIVE_UP));
    assert_false(has_done(LIFECYCLE_ACTION_STORE_CLUSTER));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_majority_waits_a_while_for_the_rest),
        TEST(strangers_namesakes_and_members_make_no_majority),
        TEST(half_of_the_nodes_are_no_majority),
        TEST(the_newest_term_proposes_and_unrelated_data_stops_everybody),
        TEST(a_restored_node_that_has_run_keeps_its_cluster),
        TEST(the_configuration_that_a_restore_wrote_is_ignored_in_the_new_cluster),
        TEST(the_restore_is_advertised_until_all_its_voters_exist),
        TEST(a_member_adopts_the_latest_source_of_its_own_cluster),
        TEST(a_newcomer_adopts_the_source_once_it_knows_the_members),
        TEST(a_newcomer_stores_the_state_that_its_cluster_began_with),
        TEST(converted_voters_found_their_cluster_whatever_the_settings_say),
        TEST(absent_members_of_etcd_are_removed_only_after_a_majority_votes),
        TEST(a_blank_node_that_may_have_forgotten_a_promise_makes_no_majority),
        TEST(among_equal_states_the_lowest_identity_proposes),
        TEST(a_node_with_an_older_state_never_stores_the_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
