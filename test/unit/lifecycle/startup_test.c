/* The rules of the start-up record. */
#include "lifecycle/fixture.h"

static void given_single_member_of_etcd(void) {
    given_member("n");
    node.members.members[0].name[0] = 'a';
    node.config.is_etcd = node.directory.has_stores = true;
}

static void a_deleted_member_folder_counts_only_with_new_names(void **unused) {
    (void)unused;
    for (size_t names_before = 1; names_before <= 3; names_before += 2)
        for (int is_deleted = 0; is_deleted < 2; is_deleted++) {
            given_single_member_of_etcd();
            node.config.name_count = names_before;
            start();
            node.config.name_count = 3;
            node.directory.member = is_deleted ? NODE_MEMBER_ABSENT : NODE_MEMBER_GUARD;
            start();
            assert_int_equal(has_done(LIFECYCLE_ACTION_EXIT), is_deleted && names_before == 1);
        }
}

static void an_old_deletion_does_not_bring_a_removed_member_back(void **unused) {
    (void)unused;
    given_single_member_of_etcd();
    node.config.joins_existing = true;
    start();
    node.directory.member = NODE_MEMBER_ABSENT;
    start();
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_TEND, .tend.has_leader = true});
    apply(members_of("", 21), members_of("", 21));
    assert_int_equal(node.exit_status, SERVER_EXIT_REMOVED);
}

static void a_leader_cancels_a_deletion_without_waiting_for_a_tick(void **unused) {
    (void)unused;
    for (int has_had_leader = 0; has_had_leader < 2; has_had_leader++) {
        given_single_member_of_etcd();
        node.config.joins_existing = true;
        start();
        node.directory.member = NODE_MEMBER_ABSENT;
        start();
        step((struct lifecycle_event){
            .kind = LIFECYCLE_EVENT_REMOVED,
            .members = {.index = 21, .newest = &node.members, .has_had_leader = has_had_leader}});
        assert_int_equal(node.exit_status == SERVER_EXIT_REMOVED, has_had_leader);
        assert_int_equal(has_done(LIFECYCLE_ACTION_GIVE_UP), !has_had_leader);
    }
}

static void etcd_can_start_again_until_the_first_promise(void **unused) {
    (void)unused;
    given_restored(restored(1, 0, 0));
    node.directory.record.is_converting = true;
    start();
    elapse(LONG_MS);
    assert_false(has_done(LIFECYCLE_ACTION_KEEP_ETCD_OUT));
    meet(2, 0, restored(1, 0, 0));
    elapse(LONG_MS);
    assert_true(has_done(LIFECYCLE_ACTION_KEEP_ETCD_OUT));
    assert_false(node.directory.record.is_converting);
}

static void a_conversion_needs_the_member_folder_until_its_commit_point(void **unused) {
    (void)unused;
    for (int is_converting = 0; is_converting < 2; is_converting++) {
        given_restored(restored(1, 1, 10));
        node.directory = (struct node_directory){.record = {.fingerprint = 1,
                                                            .etcd.id = SELF,
                                                            .is_converting = is_converting},
                                                 .member = NODE_MEMBER_ABSENT,
                                                 .has_stores = true,
                                                 .last_index = 10};
        start();
        assert_int_equal(status()->phase, is_converting ? LIFECYCLE_BLANK : LIFECYCLE_RESTORED);
    }
}

static void an_ordinary_start_needs_no_disk_space_for_the_record(void **unused) {
    (void)unused;
    given_single_member_of_etcd();
    start();
    start();
    assert_false(has_done(LIFECYCLE_ACTION_WRITE_RECORD));
}

static void given_member_with_rejoin(void) {
    given_member("nnn");
    node.directory.has_stores = true;
    node.directory.last_index = 20;
    node.config.flags = NODE_FLAG_REJOIN;
}

static void a_flag_that_stays_set_acts_once(void **unused) {
    (void)unused;
    given_member_with_rejoin();
    start();
    assert_true(has_done(LIFECYCLE_ACTION_SET_ASIDE));
    start();
    assert_false(has_done(LIFECYCLE_ACTION_SET_ASIDE));
}

static void a_node_that_has_set_data_aside_proposes_no_empty_cluster(void **unused) {
    (void)unused;
    given_member_with_rejoin();
    start();
    meet(2, 0, blank);
    meet(3, 0, blank);
    elapse(LONG_MS);
    assert_int_equal(status()->phase, LIFECYCLE_BLANK);
    assert_int_equal(node.message_count, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_deleted_member_folder_counts_only_with_new_names),
        TEST(an_old_deletion_does_not_bring_a_removed_member_back),
        TEST(a_leader_cancels_a_deletion_without_waiting_for_a_tick),
        TEST(etcd_can_start_again_until_the_first_promise),
        TEST(a_conversion_needs_the_member_folder_until_its_commit_point),
        TEST(an_ordinary_start_needs_no_disk_space_for_the_record),
        TEST(a_flag_that_stays_set_acts_once),
        TEST(a_node_that_has_set_data_aside_proposes_no_empty_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
