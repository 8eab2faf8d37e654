/* What a serving member writes to the archive, and what it concludes from the clusters there. */
#include "lifecycle/standings.h"

static struct node_archived *const own = &node.archive[0], *const other = &node.archive[1];

static void given_two_clusters(void) {
    given_member("nnn");
    node.now_ms = LONG_MS;
    node.config.restores_backup = true;
    add_archived(CLUSTER);
    add_archived(LOST);
}

enum role { LEADERLESS, FOLLOWER, LEADER };

/* Returns the number of heartbeats. */
static size_t serve(enum role role, unsigned beats) {
    node.heartbeat_count = 0;
    for (unsigned i = 0; i < 5 * beats; i++) {
        TEND(.leads = role == LEADER, .has_leader = role != LEADERLESS,
             .last_index = node.last_index);
        elapse(BEAT_MS / 5);
    }
    return node.heartbeat_count;
}

static enum node_writes writes(void) {
    return lifecycle_writes(node.l, node.now_ms);
}

static bool is_rival_when_it_writes(void) {
    start();
    serve(LEADER, 1);
    assert_int_equal(status()->lineage.rival_id, 0);
    other->last_index++;
    own->last_index++;
    serve(LEADER, 1);
    return status()->lineage.rival_id != 0;
}

static void a_writing_cluster_is_a_rival_and_a_silent_one_a_candidate(void **state) {
    (void)state;
    given_two_clusters();
    assert_true(is_rival_when_it_writes());
    assert_int_equal(status()->lineage.candidate_id, 0);
    serve(LEADER, 4);
    assert_int_equal(status()->lineage.rival_id, 0);
    assert_int_equal(status()->lineage.candidate_id, LOST);
    assert_int_equal(status()->lineage.replaced_id, 0);
    serve(FOLLOWER, 1);
    assert_int_equal(status()->lineage.candidate_id, 0);
    other->last_index++;
    serve(LEADER, 1);
    assert_int_equal(status()->lineage.rival_id, 0);
    own->is_complete = false;
    serve(LEADER, 5);
    assert_int_equal(status()->lineage.candidate_id, 0);
}

static void a_sealed_or_foreign_cluster_is_no_rival(void **state) {
    (void)state;
    given_two_clusters();
    other->seal = 1;
    other->has_facts = false;
    assert_false(is_rival_when_it_writes());
    other->has_data = false;
    assert_false(is_rival_when_it_writes());
    other->has_facts = true;
    given_source((struct node_source){LOST, 20, 1}, 3);
    assert_false(is_rival_when_it_writes());
    given_two_clusters();
    other->facts.label++;
    assert_true(is_rival_when_it_writes());
    other->facts.label_kind = NODE_LABEL_SET;
    assert_false(is_rival_when_it_writes());
}

static void without_automatic_restores_only_a_related_cluster_is_a_rival(void **state) {
    (void)state;
    given_two_clusters();
    node.config.restores_backup = false;
    assert_true(is_rival_when_it_writes());
    other->facts.label++;
    assert_false(is_rival_when_it_writes());
    assert_int_equal(status()->lineage.candidate_id, 0);
    other->facts.source.cluster_id = CLUSTER;
    assert_true(is_rival_when_it_writes());
    other->facts.source.cluster_id = 0;
    given_source((struct node_source){LOST, 20, 0}, 0);
    assert_true(is_rival_when_it_writes());
}

static void a_member_states_its_settings_as_facts(void **state) {
    (void)state;
    for (int is_set = 0; is_set < 2; is_set++) {
        given_two_clusters();
        node.config.has_set_label = node.config.restores_backup = is_set;
        given_source((struct node_source){is_set ? LOST : 0, 20, 1}, 0);
        start();
        serve(LEADER, 5);
        const struct node_facts *facts = &status()->facts;
        assert_int_equal(facts->label_kind, is_set ? NODE_LABEL_SET : NODE_LABEL_DERIVED);
        assert_int_equal(facts->is_silent_when_idle, !is_set);
        assert_int_equal(facts->heartbeat_ms, BEAT_MS);
        assert_int_equal(facts->voter_count, 3);
        assert_int_equal(facts->source.revision, 20);
        assert_false(facts->has_predecessor || facts->has_outlived);
        assert_true(status()->may_upload);
    }
}

static void a_manual_restore_records_its_predecessor_at_its_first_visit(void **state) {
    (void)state;
    given_two_clusters();
    start();
    serve(LEADER, 1);
    assert_false(status()->facts.has_predecessor);
    add_archived(8);
    node.notes[LIFECYCLE_NOTE_RESTORED] = restored(1, 0, 0);
    start();
    assert_int_equal(status()->facts.predecessor.cluster_id, LOST);
    given_source((struct node_source){8, 20, 0}, 0);
    start();
    node.archive[2].activity.revision++;
    serve(LEADER, 2);
    assert_int_equal(status()->facts.predecessor.cluster_id, 8);
    assert_int_equal(status()->facts.source_then.revision, 20);
    given_source((struct node_source){LOST, 20, 0}, 0);
    other->facts.predecessor.cluster_id = CLUSTER;
    start();
    assert_int_equal(status()->facts.predecessor.cluster_id, 8);
    node.archive[2].facts.source.cluster_id = CLUSTER;
    start();
    assert_int_equal(status()->facts.predecessor.cluster_id, 0);
}

static void a_drill_outlives_production_only_with_a_write_after_its_silence(void **state) {
    (void)state;
    given_two_clusters();
    given_source((struct node_source){LOST, 20, 0}, 0);
    own->facts.predecessor = other->activity;
    other->activity.revision++;
    start();
    serve(LEADER, 1);
    own->activity.revision++;
    serve(LEADER, 5);
    assert_false(status()->facts.has_outlived);
    other->seal = 1;
    own->activity.revision++;
    serve(LEADER, 1);
    assert_false(status()->facts.has_outlived);
    other->seal = 0;
    own->facts.predecessor.cluster_id = 99;
    serve(LEADER, 1);
    assert_false(status()->facts.has_outlived);
    own->facts.predecessor.cluster_id = LOST;
    serve(LEADER, 1);
    assert_true(status()->facts.has_outlived);
}

static void a_member_with_data_writes_heartbeats_unless_it_follows(void **state) {
    (void)state;
    given_two_clusters();
    start();
    serve(FOLLOWER, 1);
    assert_int_equal(serve(FOLLOWER, 4), 0);
    assert_true(advertised().is_running);
    assert_int_equal(advertised().serving_at_ms, LONG_MS);
    assert_false(has_note(LIFECYCLE_NOTE_SERVED));
    assert_int_not_equal(serve(LEADERLESS, 1), 0);
    assert_int_equal(serve(LEADER, 4), 4);
    node.last_index = node.applied_index = 0;
    start();
    assert_int_equal(serve(LEADERLESS, 5), 0);
}

static void a_sealed_member_writes_heartbeats_only_until_it_has_a_successor(void **state) {
    (void)state;
    given_two_clusters();
    own->seal = 1;
    start();
    assert_int_not_equal(serve(LEADER, 2), 0);
    assert_int_equal(serve(FOLLOWER, 2), 0);
    assert_true(advertised().is_sealed);
    assert_false(advertised().is_running);
    other->facts.source = (struct node_source){CLUSTER, 20, 1};
    own->seal = 0; /* the successor proves a seal that was deleted */
    serve(LEADER, 1);
    assert_int_equal(serve(LEADER, 2), 0);
    assert_waits_for("its successor");
    node.archive_count = 0;
    serve(LEADER, 2);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void a_restored_cluster_is_sealed_only_by_a_later_automatic_restore(void **state) {
    (void)state;
    given_two_clusters();
    other->seal = 2;
    given_source((struct node_source){LOST, 20, 0}, 0);
    start();
    assert_int_equal(writes(), NODE_WRITES_OPEN);
    own->facts.source = (struct node_source){LOST, 20, 2};
    given_source(own->facts.source, 3);
    start();
    assert_int_equal(writes(), NODE_WRITES_OPEN);
    assert_string_equal(status()->lineage.seal_text, "");
    other->seal = 3;
    start();
    assert_int_equal(writes(), NODE_WRITES_SEALED);
    assert_int_equal(serve(LEADER, 2), 0);
    other->seal = 2;
    own->seal = 1;
    serve(LEADER, 2);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void after_a_pause_writes_wait_for_a_new_check(void **state) {
    (void)state;
    given_two_clusters();
    start();
    serve(FOLLOWER, 1);
    assert_int_equal(lifecycle_writes(node.l, node.now_ms + 2 * BEAT_MS), NODE_WRITES_OPEN);
    node.is_archive_slow = true;
    node.now_ms += 2 * BEAT_MS + 1;
    TEND(.has_leader = true);
    assert_int_equal(writes(), NODE_WRITES_CHECKING);
    assert_int_equal(node.visit.scope, NODE_SCOPE_SEALS);
    assert_int_equal(lifecycle_deadline_ms(node.l), node.now_ms + 25 * RETRY_MS);
    given_member("nnn");
    start();
    assert_int_equal(lifecycle_writes(node.l, LONG_MS), NODE_WRITES_OPEN);
    assert_false(has_done(LIFECYCLE_ACTION_VISIT));
}

static void a_new_member_waits_for_the_check_only_after_an_automatic_restore(void **state) {
    (void)state;
    for (uint64_t seal = 0; seal < 2; seal++) {
        given_blank();
        add_archived(CLUSTER);
        given_source((struct node_source){LOST, 20, seal}, 0);
        node.is_archive_slow = true;
        start();
        meet(2, CLUSTER, blank);
        invite(CLUSTER);
        assert_int_equal(writes(), seal ? NODE_WRITES_CHECKING : NODE_WRITES_OPEN);
        assert_false(status()->may_upload);
        assert_false(has_note(LIFECYCLE_NOTE_EMPTY));
    }
}

static void a_seal_from_a_pause_holds_whatever_the_peers_said_before(void **state) {
    (void)state;
    given_two_clusters();
    start();
    CONNECT(2, "b", CLUSTER, .serving_at_ms = 1);
    serve(FOLLOWER, 1);
    own->seal = 1;
    own->sealed_at_ms = node.now_ms + 4 * BEAT_MS;
    node.now_ms += LONG_MS;
    node.problem = "down";
    serve(FOLLOWER, 3);
    node.problem = NULL;
    serve(FOLLOWER, 2);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void only_a_member_refutes_a_seal(void **state) {
    (void)state;
    given_two_clusters();
    own->seal = 1;
    own->sealed_at_ms = 5;
    start();
    CONNECT(2, "b", LOST, .serving_at_ms = 1);
    CONNECT(9, "x", CLUSTER, .serving_at_ms = 1);
    serve(FOLLOWER, 2);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void service_during_a_hanging_visit_survives_a_restart(void **state) {
    (void)state;
    for (int has_served = 0; has_served < 2; has_served++) {
        given_two_clusters();
        node.is_archive_slow = true;
        start();
        serve(LEADER, 6);
        own->seal = 1;
        own->sealed_at_ms = LONG_MS + 3 * BEAT_MS * has_served;
        node.now_ms += LONG_MS;
        node.is_archive_slow = false;
        start();
        serve(FOLLOWER, 2);
        assert_int_equal(writes(), has_served ? NODE_WRITES_OPEN : NODE_WRITES_SEALED);
        assert_int_equal(own->seal, !has_served);
    }
}

static void service_without_a_leader_or_the_archive_is_not_advertised(void **state) {
    (void)state;
    given_two_clusters();
    start();
    assert_false(advertised().is_sealed);
    node.problem = "down";
    serve(LEADERLESS, 4);
    assert_false(advertised().is_running);
    assert_int_equal(advertised().serving_at_ms, 0);
    serve(FOLLOWER, 2);
    assert_false(advertised().is_running);
    node.problem = NULL;
    serve(FOLLOWER, 2);
    assert_true(advertised().is_running);
    assert_int_equal(node.visit.scope, NODE_SCOPE_SEALS);
    assert_false(has_note(LIFECYCLE_NOTE_SERVED));
}

static void confirmed_service_survives_a_restart_in_an_outage(void **state) {
    (void)state;
    given_two_clusters();
    start();
    node.problem = "down";
    serve(LEADER, 2);
    start();
    assert_int_equal(advertised().serving_at_ms, LONG_MS);
    assert_true(has_note(LIFECYCLE_NOTE_SERVED));
    own->seal = 1;
    node.problem = NULL;
    serve(FOLLOWER, 1);
    assert_int_equal(own->seal, 0);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_follower_objects_quickly_and_once_to_a_seal_that_stays_listed(void **state) {
    (void)state;
    given_two_clusters();
    start();
    serve(LEADER, 1);
    own->seal = 1;
    node.is_archive_slow = true;
    serve(LEADER, 1);
    node.is_archive_slow = false;
    TEND(.has_leader = true, .last_index = 20);
    visit(&node.visit);
    elapse(3 * RETRY_MS);
    assert_int_equal(own->seal, 0);
    assert_true(node.visit.writes_heartbeat);
    own->seal = 1;
    serve(LEADER, 3);
    assert_int_equal(own->seal, 1);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_refuted_seal_is_withdrawn_without_waiting_for_a_listing(void **state) {
    (void)state;
    given_two_clusters();
    node.extra_listing_cost = 1000;
    own->seal = 1;
    own->sealed_at_ms = 5;
    start();
    serve(FOLLOWER, 1);
    CONNECT(2, "b", CLUSTER, .serving_at_ms = 1);
    assert_false(advertised().is_sealed);
    serve(FOLLOWER, 1);
    assert_int_equal(own->seal, 0);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_failed_or_partial_survey_lifts_no_seal(void **state) {
    (void)state;
    given_two_clusters();
    node.extra_listing_cost = 59;
    own->seal = 1;
    start();
    serve(LEADER, 1);
    own->seal = 0;
    serve(LEADER, 4);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
    node.is_archive_slow = true;
    node.archive_count = 1;
    serve(LEADER, 1);
    step((struct lifecycle_event){LIFECYCLE_EVENT_VISITED,
                                  .survey = {"down", LABEL, own, 1, 1, false}});
    assert_waits_for("backup unseal");
    node.is_archive_slow = false;
    serve(LEADER, 7);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_leader_looks_for_a_seal_after_a_gap_in_its_heartbeats(void **state) {
    (void)state;
    given_two_clusters();
    node.archive_count = 1;
    node.extra_listing_cost = 1000;
    node.config.restores_backup = false;
    start();
    serve(LEADER, 8);
    own->seal = 1;
    serve(LEADER, 8);
    assert_int_equal(own->seal, 0);
}

static void only_a_new_empty_cluster_with_a_backup_notes_that(void **state) {
    (void)state;
    for (int i = 0; i < 3; i++) {
        given_blank();
        node.config.name_count = node.config.expect = 1;
        if (i != 1)
            add_archived(LOST);
        if (i == 2)
            node.notes[LIFECYCLE_NOTE_RESTORED] = restored(1, 0, 0);
        node.is_archive_slow = true;
        start();
        elapse(BEAT_MS / 2);
        assert_int_equal(status()->phase, LIFECYCLE_SERVING);
        assert_int_equal(writes(), NODE_WRITES_OPEN);
        assert_int_equal(has_note(LIFECYCLE_NOTE_EMPTY), i == 0);
        assert_false(advertised().is_empty);
        assert_false(lifecycle_is_new(node.l));
        assert_non_null(node.last[LIFECYCLE_ACTION_STORE_CLUSTER].store.members);
    }
}

static void service_is_stored_once_a_visit_has_hung_for_over_a_beat(void **state) {
    (void)state;
    given_two_clusters();
    node.is_archive_slow = true;
    start();
    elapse(BEAT_MS);
    TEND(.has_leader = true);
    assert_false(has_note(LIFECYCLE_NOTE_SERVED));
    node.now_ms++;
    TEND(.has_leader = true);
    assert_true(has_note(LIFECYCLE_NOTE_SERVED));
}

static void a_restart_does_not_revive_the_service_of_an_outvoted_member(void **state) {
    (void)state;
    given_two_clusters();
    start();
    node.problem = "down";
    serve(LEADER, 2);
    assert_true(has_note(LIFECYCLE_NOTE_SERVED));
    CONNECT(2, "b", CLUSTER, .is_sealed = true);
    CONNECT(3, "c", CLUSTER, .is_sealed = true);
    own->seal = 1;
    node.problem = NULL;
    start();
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

static void a_lifted_seal_opens_writes_only_after_another_check(void **state) {
    (void)state;
    given_two_clusters();
    own->seal = 1;
    start();
    node.is_archive_slow = true;
    elapse(BEAT_MS);
    own->seal = 0;
    node.is_archive_slow = false;
    visit(&node.visit);
    assert_int_equal(writes(), NODE_WRITES_CHECKING);
    TEND(0);
    assert_int_equal(writes(), NODE_WRITES_OPEN);
}

static void a_write_from_before_a_pause_refutes_no_seal(void **state) {
    (void)state;
    given_two_clusters();
    start();
    TEND(.has_leader = true, .write_count = 1);
    own->seal = 1;
    node.now_ms += LONG_MS;
    node.problem = "down";
    elapse(2 * BEAT_MS);
    TEND(.has_leader = true, .write_count = 1);
    node.problem = NULL;
    elapse(BEAT_MS);
    assert_int_equal(writes(), NODE_WRITES_SEALED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_writing_cluster_is_a_rival_and_a_silent_one_a_candidate),
        TEST(a_sealed_or_foreign_cluster_is_no_rival),
        TEST(without_automatic_restores_only_a_related_cluster_is_a_rival),
        TEST(a_member_states_its_settings_as_facts),
        TEST(a_manual_restore_records_its_predecessor_at_its_first_visit),
        TEST(a_drill_outlives_production_only_with_a_write_after_its_silence),
        TEST(a_member_with_data_writes_heartbeats_unless_it_follows),
        TEST(a_sealed_member_writes_heartbeats_only_until_it_has_a_successor),
        TEST(a_restored_cluster_is_sealed_only_by_a_later_automatic_restore),
        TEST(after_a_pause_writes_wait_for_a_new_check),
        TEST(a_new_member_waits_for_the_check_only_after_an_automatic_restore),
        TEST(a_seal_from_a_pause_holds_whatever_the_peers_said_before),
        TEST(only_a_member_refutes_a_seal),
        TEST(service_during_a_hanging_visit_survives_a_restart),
        TEST(service_without_a_leader_or_the_archive_is_not_advertised),
        TEST(confirmed_service_survives_a_restart_in_an_outage),
        TEST(a_follower_objects_quickly_and_once_to_a_seal_that_stays_listed),
        TEST(a_refuted_seal_is_withdrawn_without_waiting_for_a_listing),
        TEST(a_failed_or_partial_survey_lifts_no_seal),
        TEST(a_leader_looks_for_a_seal_after_a_gap_in_its_heartbeats),
        TEST(only_a_new_empty_cluster_with_a_backup_notes_that),
        TEST(service_is_stored_once_a_visit_has_hung_for_over_a_beat),
        TEST(a_restart_does_not_revive_the_service_of_an_outvoted_member),
        TEST(a_lifted_seal_opens_writes_only_after_another_check),
        TEST(a_write_from_before_a_pause_refutes_no_seal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
