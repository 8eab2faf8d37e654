/* Which first starts are reported as mistakes, and when the reports end. */
#include "lifecycle/fixture.h"

#define HOUR_MS (UINT64_C(3600) * 1000)

static void commit(struct raft_configuration members) {
    node.members = members;
    apply(members, members);
}

static void a_cluster_of_one_is_reported_until_it_has_once_been_complete(void **state) {
    (void)state;
    given_member("n");
    node.members.index = 1;
    start();
    assert_int_equal(status()->lineage.voters_configured, 3);
    commit(members_of("nnl", 11));
    start();
    assert_int_equal(status()->lineage.voters_configured, 3);
    commit(members_of("nnn", 12));
    commit(members_of("n", 13));
    start();
    assert_int_equal(status()->lineage.voters_configured, 0);
}

static void join_on_the_system_disk(const char *other_name) {
    given_blank();
    node.cluster_id = CLUSTER;
    node.config.is_on_system_disk = true;
    start();
    struct raft_configuration members = members_of("lnnn", 11);
    (void)snprintf(members.members[3].name, sizeof members.members[3].name, "%s", other_name);
    commit(members);
    assert_false(status()->lineage.may_lack_volume);
    commit(members_of("nnn", 12));
}

static void only_a_node_that_replaced_itself_is_reported_and_only_for_a_day(void **state) {
    (void)state;
    join_on_the_system_disk("d");
    assert_false(status()->lineage.may_lack_volume);
    join_on_the_system_disk("a");
    node.now_ms += 23 * HOUR_MS;
    elapse(RETRY_MS);
    assert_true(status()->lineage.may_lack_volume);
    node.now_ms += HOUR_MS;
    elapse(RETRY_MS);
    assert_false(status()->lineage.may_lack_volume);
}

static void a_stopped_cluster_of_another_label_is_reported_only_for_a_day(void **state) {
    (void)state;
    given_member("nnn");
    node.config.has_backup = node.config.restores_backup = true;
    copy(&node.notes[LIFECYCLE_NOTE_EMPTY], bytes_of_text("1"));
    node.archive[node.archive_count++] =
        (struct node_archived){.activity = {LOST, 21, 1},
                               .has_data = true,
                               .is_complete = true,
                               .has_facts = true,
                               .facts = {.label_kind = NODE_LABEL_SET, .label = LABEL + 1}};
    start();
    elapse(BEAT_MS);
    assert_int_equal(status()->lineage.replaced_id, 0);
    elapse(LONG_MS);
    assert_int_equal(status()->lineage.replaced_id, LOST);
    node.now_ms += 24 * HOUR_MS;
    elapse(LONG_MS);
    start();
    elapse(LONG_MS);
    assert_int_equal(status()->lineage.replaced_id, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_cluster_of_one_is_reported_until_it_has_once_been_complete),
        TEST(only_a_node_that_replaced_itself_is_reported_and_only_for_a_day),
        TEST(a_stopped_cluster_of_another_label_is_reported_only_for_a_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
