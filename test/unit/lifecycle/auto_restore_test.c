/* Which cluster an automatic restore chooses, and what each of its steps waits for. */
#include "lifecycle/standings.h"

#define COPY 6
#define SECOND_COPY 8
#define AMBIGUOUS UINT64_MAX

static struct node_archived *const lost = &node.archive[0];

static void given_lost_cluster(void) {
    given_blank();
    node.config.restores_backup = true;
    add_archived(LOST);
}

static void start_all_blank(void) {
    start();
    meet(2, 0, blank);
    meet(3, 0, blank);
}

static bool does_within(enum lifecycle_action_kind kind, uint64_t beats) {
    node.done = 0;
    elapse(beats * BEAT_MS);
    return has_done(kind);
}

static bool replays(void) {
    return does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 5);
}

static void finish_replay(const char *problem, raft_index last_index, size_t voter_count) {
    step((struct lifecycle_event){LIFECYCLE_EVENT_BACKUP_REPLAYED,
                                  .replay = {problem, last_index, voter_count, false}});
}

static void given_replay(void) {
    given_lost_cluster();
    start_all_blank();
    assert_true(replays());
}

/* ---- The choice ------------------------------------------------------------------------------ */

static uint64_t chosen(void) {
    const struct lifecycle_survey survey = {NULL, LABEL, node.archive, node.archive_count,
                                            1,    false};
    start_all_blank();
    const struct lifecycle_choice choice = lifecycle__choose(node.l, &survey, 0);
    if (choice.second)
        return AMBIGUOUS;
    return choice.first ? choice.first->activity.cluster_id : 0;
}

/* A `seal` of 0 means a restore by hand. */
static struct node_archived *add_copy(uint64_t id, uint64_t seal) {
    struct node_archived *copy = add_archived(id);
    copy->facts.source = (struct node_source){LOST, 20, seal};
    if (seal != 0)
        lost->seal = seal;
    else
        copy->facts.predecessor = copy->facts.source_then = lost->activity;
    return copy;
}

static void an_automatic_copy_replaces_its_source_unless_that_went_on(void **state) {
    (void)state;
    given_lost_cluster();
    struct node_archived *copy = add_copy(COPY, 1);
    lost->has_facts = false;
    assert_int_equal(chosen(), COPY);
    lost->activity.revision++;
    assert_int_equal(chosen(), AMBIGUOUS);
    lost->has_facts = true;
    assert_int_equal(chosen(), COPY);
    copy->is_complete = false;
    assert_int_equal(chosen(), LOST);
    copy->facts.has_had_base = true;
    assert_int_equal(chosen(), COPY);
    copy->is_overruled = true;
    assert_int_equal(chosen(), AMBIGUOUS);
}

static void of_two_automatic_copies_the_later_one_with_a_base_wins(void **state) {
    (void)state;
    given_lost_cluster();
    add_copy(COPY, 1);
    struct node_archived *later = add_copy(SECOND_COPY, 2);
    assert_int_equal(chosen(), SECOND_COPY);
    later->is_complete = false;
    assert_int_equal(chosen(), COPY);
    later->is_complete = true;
    later->facts.source.cluster_id = 99;
    assert_int_equal(chosen(), AMBIGUOUS);
}

static void a_manual_copy_is_a_drill_if_its_source_or_predecessor_lived_on(void **state) {
    (void)state;
    given_lost_cluster();
    struct node_archived *copy = add_copy(COPY, 0);
    copy->facts.predecessor.cluster_id = 0;
    assert_int_equal(chosen(), COPY);
    lost->activity.heartbeat++;
    assert_int_equal(chosen(), LOST);
    lost->is_heartbeat_valid = false;
    assert_int_equal(chosen(), AMBIGUOUS);
    lost->activity = (struct node_activity){LOST, 21, 1};
    assert_int_equal(chosen(), LOST);
    copy->facts.predecessor.cluster_id = LOST;
    copy->facts.source_then.cluster_id = 0;
    assert_int_equal(chosen(), LOST);
    copy->facts.has_outlived = true;
    assert_int_equal(chosen(), AMBIGUOUS);
}

static void a_manual_copy_with_another_predecessor_replaces_nothing(void **state) {
    (void)state;
    given_lost_cluster();
    struct node_archived *copy = add_copy(COPY, 0), *before = add_archived(SECOND_COPY);
    before->has_data = before->has_facts = false;
    copy->facts.predecessor = before->activity;
    assert_int_equal(chosen(), AMBIGUOUS);
}

static void an_unreadable_heartbeat_counts_once_a_restore_has_chosen_its_cluster(void **state) {
    (void)state;
    given_lost_cluster();
    add_copy(COPY, 0);
    add_copy(SECOND_COPY, 1);
    assert_int_equal(chosen(), AMBIGUOUS);
    lost->activity.heartbeat++;
    lost->is_heartbeat_valid = false;
    assert_int_equal(chosen(), SECOND_COPY);
}

static void a_copy_with_another_label_or_a_lone_heartbeat_replaces_nothing(void **state) {
    (void)state;
    given_lost_cluster();
    struct node_archived *copy = add_copy(COPY, 0), *trace = add_archived(SECOND_COPY);
    copy->facts.label_kind = lost->facts.label_kind = NODE_LABEL_SET;
    copy->facts.label++;
    trace->has_data = false;
    assert_int_equal(chosen(), AMBIGUOUS);
    trace->has_facts = false;
    assert_int_equal(chosen(), LOST);
    lost->facts.label++;
    copy->facts.source.seal = 1;
    assert_int_equal(chosen(), SECOND_COPY);
}

/* ---- The nodes ------------------------------------------------------------------------------- */

static void each_expected_name_must_be_blank_and_no_data_in_sight(void **state) {
    (void)state;
    given_lost_cluster();
    start();
    meet(2, 0, blank);
    CONNECT(4, "b", 0, 0);
    CONNECT(5, "a", 0, 0);
    CONNECT(6, "x", 0, 0);
    assert_false(replays());
    CONNECT(4, "b", 0, .digest = {1});
    meet(3, 0, blank);
    assert_false(replays());
    CONNECT(6, "x", LOST, 0);
    disconnect(4);
    assert_false(replays());
    disconnect(6);
    CONNECT(7, "y", 0, .digest = {1});
    assert_true(replays());
}

static void only_the_lowest_identity_that_may_restore_does(void **state) {
    (void)state;
    given_lost_cluster();
    start();
    node.l->self = 9;
    CONNECT(2, "b", 0, .restores_backup = true);
    CONNECT(3, "c", 0, .restores_backup = true);
    assert_false(replays());
    assert_waits_for("waiting for b");
    meet(2, 0, blank);
    meet(3, 0, blank);
    CONNECT(10, "d", 0, .restores_backup = true);
    assert_true(replays());
    assert_true(advertised().restores_backup);
}

static void a_node_that_has_set_data_aside_never_restores(void **state) {
    (void)state;
    given_lost_cluster();
    node.directory.record.founding = NODE_FOUNDS_RESTORED;
    start_all_blank();
    assert_false(replays());
    assert_false(advertised().restores_backup);
}

static void one_standby_makes_all_nodes_wait_for_an_operator(void **state) {
    (void)state;
    given_lost_cluster();
    start_all_blank();
    CONNECT(3, "c", 0, .is_standby = true);
    assert_false(replays());
    lost->may_fail_over = true;
    assert_true(replays());
}

static void only_late_uploads_of_a_cluster_that_it_never_met_make_a_standby(void **state) {
    (void)state;
    given_lost_cluster();
    node.now_ms = LONG_MS;
    start_all_blank();
    lost->last_index++;
    elapse(BEAT_MS);
    assert_false(advertised().is_standby);
    lost->activity.heartbeat = 0;
    elapse(BEAT_MS);
    assert_false(advertised().is_standby);
    lost->last_index++;
    elapse(BEAT_MS);
    assert_true(advertised().is_standby);
    meet(2, LOST, blank);
    invite(LOST);
    assert_false(has_note(LIFECYCLE_NOTE_STANDBY));
    given_lost_cluster();
    start();
    meet(2, LOST, blank);
    disconnect(2);
    CONNECT(4, "b", 0, 0);
    meet(3, 0, blank);
    elapse(2 * BEAT_MS);
    lost->last_index++;
    assert_true(replays());
}

/* ---- The steps ------------------------------------------------------------------------------- */

static void another_restore_in_progress_restarts_the_wait(void **state) {
    (void)state;
    uint64_t *const signs[] = {&lost->seal, &node.archive[1].last_index,
                               &node.archive[2].activity.heartbeat};
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        given_lost_cluster();
        add_copy(COPY, 1)->is_complete = false;
        *add_archived(SECOND_COPY) = (struct node_archived){.activity.cluster_id = SECOND_COPY};
        start_all_blank();
        ++*signs[i];
        assert_false(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 3));
        assert_true(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 1));
    }
}

static void a_drill_or_a_foreign_cluster_delays_no_restore(void **state) {
    (void)state;
    given_lost_cluster();
    add_copy(COPY, 0);
    lost->activity.revision++;
    add_archived(SECOND_COPY)->facts = (struct node_facts){NODE_LABEL_SET, .source = {99, 1, 1}};
    start_all_blank();
    assert_int_equal(lifecycle_deadline_ms(node.l), node.now_ms + BEAT_MS);
    node.archive[1].last_index++;
    node.archive[2].last_index++;
    assert_true(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 3));
}

static void a_failed_or_outdated_replay_seals_nothing(void **state) {
    (void)state;
    given_replay();
    finish_replay(NULL, 19, 5);
    assert_true(has_done(LIFECYCLE_ACTION_DISCARD_BACKUP));
    assert_true(replays());
    finish_replay("no space", 20, 3);
    assert_false(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 11));
    assert_waits_for("no space");
    assert_int_equal(lost->seal, 0);
    assert_true(replays());
}

static void the_seal_follows_its_note_and_the_installation_follows_two_beats(void **state) {
    (void)state;
    const struct lifecycle_action *install = &node.last[LIFECYCLE_ACTION_INSTALL_BACKUP];
    given_replay();
    node.is_disk_full = true;
    disconnect(3); /* a blank node may restart */
    finish_replay(NULL, 20, 3);
    assert_false(does_within(LIFECYCLE_ACTION_VISIT, 5));
    node.is_disk_full = false;
    TEND(0);
    assert_int_equal(lost->seal >> 32, 1);
    assert_false(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 1));
    assert_true(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 1));
    assert_int_equal(install->install.seal, lost->seal);
}

static void the_restored_cluster_gets_the_larger_number_of_voters(void **state) {
    (void)state;
    for (size_t voters = 1; voters <= 4; voters += 3) {
        given_lost_cluster();
        lost->facts.voter_count = 1;
        start_all_blank();
        CONNECT(4, "d", 0, 0);
        assert_true(replays());
        finish_replay(NULL, 20, voters);
        assert_true(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 2));
        assert_int_equal(node.last[LIFECYCLE_ACTION_INSTALL_BACKUP].install.voter_count,
                         voters == 1 ? 3 : 4);
    }
}

static void a_store_that_shows_the_seal_late_gets_as_long_again(void **state) {
    (void)state;
    given_replay();
    node.is_archive_slow = true;
    finish_replay(NULL, 20, 3);
    uint64_t rank = node.visit.written.rank;
    node.is_archive_slow = false;
    visit(&(struct node_visit){0});
    assert_false(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 3));
    lost->seal = rank;
    assert_false(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 4));
    assert_true(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 1));
}

static void a_withdrawn_seal_ends_the_restore_and_the_next_one_seals_anew(void **state) {
    (void)state;
    given_replay();
    finish_replay(NULL, 20, 3);
    lost->seal = 0;
    assert_false(does_within(LIFECYCLE_ACTION_DISCARD_BACKUP, 1));
    assert_true(does_within(LIFECYCLE_ACTION_DISCARD_BACKUP, 1));
    assert_false(has_note(LIFECYCLE_NOTE_SEALING));
    assert_true(replays());
    finish_replay(NULL, 20, 3);
    assert_int_not_equal(lost->seal, 0);
}

static void a_last_moment_heartbeat_or_outage_prevents_the_installation(void **state) {
    (void)state;
    for (int is_outage = 0; is_outage < 2; is_outage++) {
        given_replay();
        finish_replay(NULL, 20, 3);
        elapse(BEAT_MS);
        lost->activity.heartbeat += !is_outage;
        node.problem = is_outage ? "down" : NULL;
        assert_false(does_within(LIFECYCLE_ACTION_INSTALL_BACKUP, 3));
        assert_int_equal(has_note(LIFECYCLE_NOTE_SEALING), is_outage);
    }
}

static void the_silence_lasts_for_the_slower_side_and_for_rare_heartbeats(void **state) {
    (void)state;
    const struct {
        uint64_t heartbeat_ms;
        bool is_silent_when_idle;
        uint64_t beats;
    } cases[] = {{1, false, 3}, {BEAT_MS, true, 13}, {0, true, 6}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        given_lost_cluster();
        node.config.retry_ms *= 2;
        lost->facts.heartbeat_ms = cases[i].heartbeat_ms;
        lost->facts.is_silent_when_idle = cases[i].is_silent_when_idle;
        start_all_blank();
        assert_false(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, cases[i].beats - 1));
        assert_true(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 1));
        assert_false(replays());
    }
}

static void the_silence_counts_only_while_all_voters_are_blank(void **state) {
    (void)state;
    given_lost_cluster();
    start_all_blank();
    disconnect(3);
    assert_false(replays());
    CONNECT(3, "c", 0, 0);
    assert_false(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 2));
    lost->facts.voter_count = 4;
    CONNECT(4, "x", 0, .digest = {1});
    assert_false(replays());
    lost->facts.voter_count = 3;
    lost->last_index--;
    assert_true(replays());
}

static void a_member_leaves_for_blank_peers_only_if_empty_and_set_to_restore(void **state) {
    (void)state;
    for (int i = 0; i < 4; i++) {
        given_lost_cluster();
        node.cluster_id = LOST;
        node.last_index = i == 1 ? 20 : 0;
        node.config.restores_backup = i != 2;
        start();
        TEND(.leads = true);
        CONNECT(2, "b", LOST, .is_empty = true);
        meet(3, 0, blank);
        CONNECT(4, "x", LOST, .is_empty = i != 3);
        for (int beat = 0; beat < 3 && status()->phase == LIFECYCLE_SERVING; beat++)
            elapse(BEAT_MS);
        assert_int_equal(has_done(LIFECYCLE_ACTION_SET_ASIDE), i == 0);
    }
}

static void by_default_a_restore_needs_an_operators_word(void **state) {
    (void)state;
    given_lost_cluster();
    node.config.asks_operator = true;
    start_all_blank();
    assert_false(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 30));
    assert_waits_for("phalanx backup failover");
    const struct node_lineage *lineage = &lifecycle_status(node.l)->lineage;
    assert_int_equal(lineage->restoring, NODE_RESTORING_AWAITS_FAILOVER);
    assert_int_equal(lineage->restoring_id, lost->activity.cluster_id);
    lost->may_fail_over = true;
    assert_true(replays());
    assert_int_equal(lineage->restoring, NODE_RESTORING_REPLAYS);
}

static void only_a_full_disk_is_reported_as_one(void **) {
    given_replay();
    const struct node_lineage *lineage = &lifecycle_status(node.l)->lineage;
    step((struct lifecycle_event){.kind = LIFECYCLE_EVENT_BACKUP_REPLAYED,
                                  .replay = {.problem = "no space", .lacks_space = true}});
    assert_int_equal(lineage->restoring, NODE_RESTORING_LACKS_SPACE);
    assert_true(does_within(LIFECYCLE_ACTION_REPLAY_BACKUP, 30));
    finish_replay("the store says that the disk is full", 0, 0);
    assert_int_equal(lineage->restoring, NODE_RESTORING_NONE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(by_default_a_restore_needs_an_operators_word),
        TEST(only_a_full_disk_is_reported_as_one),
        TEST(an_automatic_copy_replaces_its_source_unless_that_went_on),
        TEST(of_two_automatic_copies_the_later_one_with_a_base_wins),
        TEST(a_manual_copy_is_a_drill_if_its_source_or_predecessor_lived_on),
        TEST(a_manual_copy_with_another_predecessor_replaces_nothing),
        TEST(an_unreadable_heartbeat_counts_once_a_restore_has_chosen_its_cluster),
        TEST(a_copy_with_another_label_or_a_lone_heartbeat_replaces_nothing),
        TEST(each_expected_name_must_be_blank_and_no_data_in_sight),
        TEST(only_the_lowest_identity_that_may_restore_does),
        TEST(a_node_that_has_set_data_aside_never_restores),
        TEST(one_standby_makes_all_nodes_wait_for_an_operator),
        TEST(only_late_uploads_of_a_cluster_that_it_never_met_make_a_standby),
        TEST(another_restore_in_progress_restarts_the_wait),
        TEST(a_drill_or_a_foreign_cluster_delays_no_restore),
        TEST(a_failed_or_outdated_replay_seals_nothing),
        TEST(the_seal_follows_its_note_and_the_installation_follows_two_beats),
        TEST(the_restored_cluster_gets_the_larger_number_of_voters),
        TEST(a_store_that_shows_the_seal_late_gets_as_long_again),
        TEST(a_withdrawn_seal_ends_the_restore_and_the_next_one_seals_anew),
        TEST(a_last_moment_heartbeat_or_outage_prevents_the_installation),
        TEST(the_silence_lasts_for_the_slower_side_and_for_rare_heartbeats),
        TEST(the_silence_counts_only_while_all_voters_are_blank),
        TEST(a_member_leaves_for_blank_peers_only_if_empty_and_set_to_restore),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
