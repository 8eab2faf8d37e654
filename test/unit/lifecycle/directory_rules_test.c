/* What a start and a stop may do to the data directory, and what is recorded before that. */
#include "lifecycle/standings.h"
#include "support/arrays.h"

#define FORCE NODE_FLAG_FORCE_NEW_CLUSTER
#define REJOIN NODE_FLAG_REJOIN

static struct node_record *const record = &node.directory.record;

/* Takes and names the pending actions, and performs only the records. "record?" may fail. */
static const char *pending_actions(void) {
    static const char *const names[] = {
        [LIFECYCLE_ACTION_WRITE_RECORD] = " record", [LIFECYCLE_ACTION_CONVERT] = " convert",
        [LIFECYCLE_ACTION_FORCE] = " force",         [LIFECYCLE_ACTION_OPEN_LOG] = " open",
        [LIFECYCLE_ACTION_SET_ASIDE] = " aside",     [LIFECYCLE_ACTION_STOP] = " stop",
        [LIFECYCLE_ACTION_RESTART] = " restart",     [LIFECYCLE_ACTION_EXIT] = " exit"};
    static char text[256];
    memset(text, 0, sizeof text);
    for (struct lifecycle_ready ready; lifecycle_ready(node.l, &ready);) {
        const struct lifecycle_action *action = &ready.action;
        lifecycle_advance(node.l);
        array_append(text, names[action->kind] ? names[action->kind] : " other");
        if (action->kind != LIFECYCLE_ACTION_WRITE_RECORD)
            continue;
        *record = action->record.value;
        array_append(text, action->record.is_required ? "" : "?");
    }
    return text + 1;
}

static const char *open_directory(unsigned flags, struct node_directory found) {
    end(NULL);
    node.config.flags = flags;
    node.l = lifecycle_new(&node.config);
    tell((struct lifecycle_event){LIFECYCLE_EVENT_DIRECTORY_OPENED,
                                  .directory = {&found, &node.config}});
    return pending_actions();
}

#define OPEN(flags, ...) open_directory(flags, (struct node_directory){__VA_ARGS__})
#define ETCD(kind) .member = NODE_MEMBER_##kind, .fingerprint = 3
#define STORES .has_stores = true, .last_index = 9
#define HALF_MOVED .has_aside = true, .has_unfinished_aside = true

static void etcds_data_replaces_only_stores_that_no_cluster_has_used(void **state) {
    (void)state;
    given_blank();
    assert_string_equal(OPEN(0, ETCD(OTHER)), "record convert");
    assert_true(record->is_converting);
    assert_string_equal(OPEN(0, ETCD(OTHER), STORES), "stop");
    assert_string_equal(OPEN(0, ETCD(OTHER), .has_stores = true, .record.etcd.last_index = 9),
                        "record convert");
    assert_string_equal(OPEN(0, ETCD(OTHER), STORES, .record.etcd.last_index = 9),
                        "record convert");
    assert_string_equal(OPEN(0, ETCD(OTHER), STORES, .record.is_converting = true),
                        "record convert");
    assert_string_equal(OPEN(0, ETCD(OTHER), STORES, .record.is_converting = true,
                             .has_entries = true),
                        "stop");
    assert_string_equal(OPEN(0, ETCD(RESTORED), STORES, .has_entries = true), "record convert");
    assert_string_equal(OPEN(0, ETCD(OTHER), .has_unfinished_restore = true), "open");
}

static void known_data_of_etcd_is_converted_again_only_if_nothing_newer_existed(void **state) {
    (void)state;
    given_blank();
    assert_string_equal(OPEN(0, ETCD(KNOWN)), "record convert");
    assert_string_equal(OPEN(0, ETCD(KNOWN), .has_stores = true), "open");
    assert_string_equal(OPEN(0, ETCD(KNOWN), .has_aside = true), "open");
    assert_string_equal(OPEN(0, ETCD(KNOWN), .record.founding = NODE_FOUNDS_NONE), "open");
    assert_string_equal(OPEN(0, ETCD(KNOWN), .has_aside = true, .record.is_converting = true),
                        "record convert");
}

static void an_unproven_conversion_is_set_aside_unless_used_forced_or_alone(void **state) {
    (void)state;
    const struct node_record unproven = {.is_converting = true, .etcd = {4, SELF, 1, 9}};
    given_blank();
    assert_string_equal(OPEN(0, unproven, STORES), "record aside record open");
    assert_false(record->is_converting);
    assert_int_equal(record->etcd.id, 0);
    assert_string_equal(OPEN(0, unproven, STORES, .has_entries = true), "open");
    assert_string_equal(OPEN(0, unproven, STORES, ETCD(KNOWN)), "open");
    assert_string_equal(OPEN(0, STORES, .record.is_converting = true), "open");
    assert_string_equal(OPEN(FORCE, unproven, STORES, .is_sole_member = true), "force record open");
    assert_int_equal(record->etcd.cluster_id, 4);
    assert_int_equal(record->etcd.id, 0);
}

static void a_conversion_is_recorded_before_the_log_opens(void **state) {
    (void)state;
    for (unsigned flags = 0; flags <= FORCE; flags += FORCE) {
        given_blank();
        OPEN(flags, ETCD(RESTORED), .record.founding = NODE_FOUNDS_NONE);
        tell(
            (struct lifecycle_event){LIFECYCLE_EVENT_CONVERTED, .converted = {{4, SELF, 1, 9}, 8}});
        assert_string_equal(pending_actions(), "record open");
        assert_int_equal(record->fingerprint, 8);
        assert_int_equal(record->founding, NODE_FOUNDS_ANY);
        assert_int_equal(record->etcd.id, flags ? 0 : SELF);
    }
}

static void only_a_member_of_a_larger_cluster_is_forced(void **state) {
    (void)state;
    given_blank();
    assert_string_equal(OPEN(FORCE, .has_stores = true), "open");
    assert_string_equal(OPEN(FORCE, STORES, .is_sole_member = true), "open");
    assert_string_equal(OPEN(FORCE, STORES, .record.etcd.cluster_id = 4), "force record open");
    assert_int_equal(record->etcd.cluster_id, 0);
    assert_string_equal(OPEN(FORCE, STORES, .record.obeyed_flags = FORCE), "open");
    assert_string_equal(OPEN(0, STORES, .record.obeyed_flags = FORCE), "record? open");
    assert_int_equal(record->obeyed_flags, 0);
}

static void rejoin_needs_a_way_back_if_there_is_data(void **state) {
    (void)state;
    given_blank();
    assert_string_equal(OPEN(REJOIN, ETCD(OTHER)), "record aside record open");
    assert_int_equal(record->fingerprint, 3);
    assert_int_equal(record->obeyed_flags, REJOIN);
    node.config.is_alone = true;
    assert_string_equal(OPEN(REJOIN, STORES), "stop");
    assert_string_equal(OPEN(REJOIN, .record.founding = NODE_FOUNDS_NONE), "stop");
    assert_string_equal(OPEN(REJOIN, .has_stores = true), "aside record open");
}

static void a_start_finishes_only_a_move_of_empty_stores(void **state) {
    (void)state;
    given_blank();
    assert_string_equal(OPEN(0, HALF_MOVED), "aside open");
    assert_string_equal(OPEN(0, HALF_MOVED, .has_unfinished_restore = true), "open");
    assert_string_equal(OPEN(0, HALF_MOVED, .record.founding = NODE_FOUNDS_RESTORED), "open");
    assert_string_equal(OPEN(0, HALF_MOVED, .record.founding = NODE_FOUNDS_NONE), "open");
    node.config.is_alone = true;
    assert_string_equal(OPEN(0, HALF_MOVED), "open");
}

static void a_blank_node_may_be_renamed_unless_it_has_set_data_aside(void **state) {
    (void)state;
    const struct lifecycle_action *open = &node.last[LIFECYCLE_ACTION_OPEN_LOG];
    given_blank();
    start();
    assert_true(open->open.renames_blank);
    record->founding = NODE_FOUNDS_NONE;
    start();
    assert_false(open->open.renames_blank);
}

static void a_lone_node_that_may_have_a_cluster_creates_none(void **state) {
    (void)state;
    bool *const signs[] = {&node.config.joins_existing, &node.config.has_bootstrap_problem,
                           &node.directory.has_unfinished_restore};
    for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
        given_blank();
        node.config.is_alone = *signs[i] = true;
        node.directory.fingerprint = node.directory.has_unfinished_restore;
        start();
        assert_int_equal(status()->reason, LIFECYCLE_REASON_CANNOT_JOIN);
    }
    given_blank();
    node.config.has_bootstrap_problem = true;
    start();
    assert_int_equal(status()->reason, LIFECYCLE_REASON_CANNOT_JOIN);
    given_member("nnn");
    node.config.has_bootstrap_problem = true;
    start();
    assert_int_equal(status()->phase, LIFECYCLE_SERVING);
}

static void another_name_is_adopted_only_on_request_or_as_etcd(void **state) {
    (void)state;
    const struct lifecycle_action *open = &node.last[LIFECYCLE_ACTION_OPEN_LOG],
                                  *written = &node.last[LIFECYCLE_ACTION_WRITE_RECORD];
    given_member("nnn");
    node.config.flags = NODE_FLAG_ADOPT;
    start();
    assert_true(open->open.adopts_name);
    assert_true(written->record.is_required);
    assert_int_equal(record->forced_id, 0);
    start();
    assert_false(open->open.adopts_name);
    node.config.is_etcd = true;
    start();
    assert_true(open->open.adopts_name);
    assert_false(written->record.is_required);
}

static void older_data_stays_aside_until_the_node_was_a_member_again(void **state) {
    (void)state;
    const struct lifecycle_action *give_up = &node.last[LIFECYCLE_ACTION_GIVE_UP];
    given_member("nnn");
    record->etcd.id = SELF;
    node.log = STATUS_CORRUPT;
    start();
    assert_true(give_up->removes_older);
    assert_true(has_done(LIFECYCLE_ACTION_KEEP_ETCD_OUT));
    assert_true(node.last[LIFECYCLE_ACTION_WRITE_RECORD].record.is_required);
    assert_int_equal(record->etcd.id, SELF);
    assert_false(lifecycle_is_new(node.l));
    assert_int_equal(status()->corruption_count, 1);
    node.log = STATUS_BUSY;
    start();
    assert_false(give_up->removes_older);
    meet(2, CLUSTER, blank);
    invite(CLUSTER);
    assert_int_equal(record->founding, NODE_FOUNDS_NONE);
    apply(members_of("nnn", 30), members_of("nnn", 30));
    assert_int_equal(record->founding, NODE_FOUNDS_ANY);
    assert_false(advertised().is_empty);
    assert_true(status()->has_been_member);
    assert_true(has_note(LIFECYCLE_NOTE_MEMBER));
    given_member("nnn");
    record->founding = NODE_FOUNDS_NONE;
    start();
    assert_int_equal(record->founding, NODE_FOUNDS_ANY);
}

static void a_replica_keeps_etcd_out_and_a_leader_cancels_a_deletion_durably(void **state) {
    (void)state;
    given_member("nnn");
    record->is_member_deleted = true;
    start();
    assert_true(has_done(LIFECYCLE_ACTION_KEEP_ETCD_OUT));
    TEND(0);
    assert_true(record->is_member_deleted);
    TEND(.has_leader = true);
    assert_false(record->is_member_deleted);
}

static void a_repair_is_tried_once_in_each_start(void **state) {
    (void)state;
    for (int is_log = 0; is_log < 2; is_log++) {
        given_member("nnn");
        OPEN(0, STORES);
        node.log = is_log ? STATUS_CORRUPT : STATUS_OK;
        open_log(false);
        if (is_log)
            open_log(false);
        for (int i = 0; i < 2 && !is_log; i++)
            tell((struct lifecycle_event){LIFECYCLE_EVENT_STATE_OPENED,
                                          .state.status = STATUS_CORRUPT});
        assert_string_equal(pending_actions(), "stop");
        assert_int_equal(status()->corruption_count, 2);
    }
}

static void a_bootstrap_is_reset_only_before_the_first_commit(void **state) {
    (void)state;
    for (raft_index applied = 0; applied < 2; applied++) {
        given_blank();
        node.config.expect = node.config.name_count = 1;
        start();
        elapse(BEAT_MS);
        node.cluster_id = status()->cluster_id;
        node.last_index = 1;
        node.applied_index = applied;
        node.config.flags = NODE_FLAG_RESET_BOOTSTRAP;
        start();
        assert_int_equal(status()->reason,
                         applied ? LIFECYCLE_REASON_RESET_REFUSED : LIFECYCLE_REASON_NEVER_STARTED);
        assert_int_equal(has_done(LIFECYCLE_ACTION_SET_ASIDE), !applied);
        assert_false(has_done(LIFECYCLE_ACTION_START_REPLICA));
    }
    given_blank();
    node.config.flags = NODE_FLAG_RESET_BOOTSTRAP;
    start();
    assert_int_equal(status()->phase, LIFECYCLE_BLANK);
}

static void a_full_disk_delays_promises_and_the_replica(void **state) {
    (void)state;
    given_blank();
    node.is_disk_full = true;
    start();
    meet(2, 0, blank);
    meet(3, 0, blank);
    elapse(BEAT_MS);
    assert_int_equal(node.message_count, 0);
    node.is_disk_full = false;
    TEND(0);
    assert_int_not_equal(node.message_count, 0);
    given_blank();
    start();
    meet(2, CLUSTER, blank);
    invite(LOST);
    assert_int_equal(status()->phase, LIFECYCLE_JOINING);
    node.is_disk_full = true;
    invite(CLUSTER);
    assert_false(has_done(LIFECYCLE_ACTION_START_REPLICA));
    assert_true(has_done(LIFECYCLE_ACTION_KEEP_ETCD_OUT));
    assert_true(lifecycle_is_new(node.l));
    node.is_disk_full = false;
    TEND(0);
    assert_true(has_done(LIFECYCLE_ACTION_START_REPLICA));
    assert_null(node.last[LIFECYCLE_ACTION_STORE_CLUSTER].store.members);
    assert_true(advertised().is_empty);
    TEND(.last_index = 1);
    assert_false(advertised().is_empty);
}

/* ---- Leaving --------------------------------------------------------------------------------- */

static bool leaves_at(enum lifecycle_event_kind kind, raft_index index,
                      const struct raft_configuration *newest) {
    step((struct lifecycle_event){kind, .members = {.index = index, .newest = newest}});
    return status()->phase == LIFECYCLE_STOPPING;
}

static void only_a_newer_configuration_of_a_peer_removes_the_node(void **state) {
    (void)state;
    const enum lifecycle_event_kind kinds[] = {LIFECYCLE_EVENT_OUTSIDE, LIFECYCLE_EVENT_REMOVED};
    const struct raft_configuration without = members_of("", 5);
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        given_member("nnn");
        start();
        assert_false(leaves_at(LIFECYCLE_EVENT_OUTSIDE, 6, &without));
        assert_false(leaves_at(kinds[i], 6, NULL));
        assert_false(leaves_at(kinds[i], 5, &node.members));
        assert_true(leaves_at(kinds[i], 6, &node.members));
        start();
        assert_false(leaves_at(kinds[i], 7, &node.members));
    }
    node.config.is_etcd = true;
    start();
    assert_false(leaves_at(LIFECYCLE_EVENT_OUTSIDE, 5, NULL));
    assert_true(leaves_at(LIFECYCLE_EVENT_OUTSIDE, 6, NULL));
}

static void a_learner_whose_admission_was_never_committed_is_not_removed(void **state) {
    (void)state;
    given_member("lnnn");
    node.notes[LIFECYCLE_NOTE_MEMBER].len = 0;
    start();
    assert_false(leaves_at(LIFECYCLE_EVENT_OUTSIDE, 6, &node.members));
    apply(members_of("lnnn", 7), members_of("lnnn", 7));
    assert_true(leaves_at(LIFECYCLE_EVENT_OUTSIDE, 8, &node.members));
}

static void a_removed_node_gives_up_its_data_only_after_all_steps_of_etcds_runbook(void **state) {
    (void)state;
    bool *const steps[] = {&node.config.is_etcd, &node.config.joins_existing, &node.config.is_alone,
                           NULL};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        given_member("nnn");
        start();
        assert_true(leaves_at(LIFECYCLE_EVENT_REMOVED, 6, &node.members));
        node.config.is_etcd = node.config.joins_existing = node.directory.has_stores = true;
        node.directory.member = NODE_MEMBER_ABSENT;
        record->etcd.cluster_id = 4;
        if (steps[i])
            *steps[i] = !*steps[i];
        start();
        node.directory.member = NODE_MEMBER_GUARD;
        start();
        TEND(0);
        assert_int_equal(has_done(LIFECYCLE_ACTION_GIVE_UP), !steps[i]);
        assert_int_equal(record->etcd.cluster_id, steps[i] ? 4 : 0);
    }
    start();
    assert_false(record->is_member_deleted);
}

static void new_names_mean_another_cluster_only_if_most_are_unknown(void **state) {
    (void)state;
    for (size_t known = 1; known <= 2; known++) {
        given_member("nnn");
        node.config.is_etcd = node.directory.has_stores = true;
        node.config.name_count = 2;
        record->names_hash = 1;
        for (size_t i = 0; i < known; i++)
            node.members.members[i].name[0] = "ab"[i];
        start();
        node.directory.member = NODE_MEMBER_ABSENT;
        start();
        assert_int_equal(status()->reason == LIFECYCLE_REASON_OTHER_CLUSTER, known == 1);
    }
}

static const char *stop_for(enum lifecycle_reason reason) {
    tell((struct lifecycle_event){LIFECYCLE_EVENT_STOP, .reason = reason});
    return pending_actions();
}

static const char *report_failure(void) {
    tell((struct lifecycle_event){LIFECYCLE_EVENT_FAILED, .exit_status = SERVER_EXIT_DAMAGED});
    return pending_actions();
}

static void a_graver_reason_to_stop_replaces_an_earlier_one(void **state) {
    (void)state;
    given_member("nnn");
    start();
    assert_string_equal(stop_for(LIFECYCLE_REASON_REQUESTED), "stop");
    assert_string_equal(stop_for(LIFECYCLE_REASON_REQUESTED), "");
    assert_string_equal(stop_for(LIFECYCLE_REASON_CORRUPT_STATE), "stop");
    assert_string_equal(stop_for(LIFECYCLE_REASON_REQUESTED), "");
    assert_string_equal(stop_for(LIFECYCLE_REASON_MOVED), "stop");
    assert_string_equal(stop_for(LIFECYCLE_REASON_CORRUPT_STATE), "");
    assert_string_equal(stop_for(LIFECYCLE_REASON_COPY), "exit");
    assert_string_equal(stop_for(LIFECYCLE_REASON_ROLLED_BACK), "exit");
    assert_string_equal(stop_for(LIFECYCLE_REASON_CORRUPT_ENTRY), "restart");
    assert_string_equal(report_failure(), "exit");
}

static void a_failed_action_cancels_the_restart_after_it(void **state) {
    (void)state;
    given_blank();
    start();
    assert_string_equal(stop_for(LIFECYCLE_REASON_CORRUPT_STATE), "stop");
    assert_string_equal(report_failure(), "");
    tell((struct lifecycle_event){.kind = LIFECYCLE_EVENT_CLOSED});
    assert_string_equal(report_failure(), "exit");
}

static void a_note_that_changes_during_its_write_is_written_again(void **state) {
    (void)state;
    const struct raft_configuration with = members_of("n", 6), without = members_of("", 7);
    given_member("nnn");
    node.notes[LIFECYCLE_NOTE_MEMBER].len = 0;
    start();
    apply(without, without);
    assert_false(status()->has_been_member);
    tell((struct lifecycle_event){LIFECYCLE_EVENT_CONFIGURATION,
                                  .members = {.applied = &with, .newest = &with}});
    apply(without, without);
    start();
    assert_int_equal(status()->outside_index, 7);
}

static void only_a_rebuilding_node_takes_a_state_and_one_at_a_time(void **state) {
    (void)state;
    given_member("nnn");
    start();
    meet(2, CLUSTER, blank);
    TEND(0);
    assert_false(has_done(LIFECYCLE_ACTION_FETCH_STATE));
    assert_int_equal(try_step((struct lifecycle_event){LIFECYCLE_EVENT_STATE_OFFERED,
                                                       .offered_index = 30}),
                     STATUS_STALE);
    node.first_index = 15;
    start();
    meet(2, CLUSTER, blank);
    TEND(.is_transferring = true);
    assert_false(has_done(LIFECYCLE_ACTION_FETCH_STATE));
    TEND(0);
    assert_true(has_done(LIFECYCLE_ACTION_FETCH_STATE));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(etcds_data_replaces_only_stores_that_no_cluster_has_used),
        TEST(known_data_of_etcd_is_converted_again_only_if_nothing_newer_existed),
        TEST(an_unproven_conversion_is_set_aside_unless_used_forced_or_alone),
        TEST(a_conversion_is_recorded_before_the_log_opens),
        TEST(only_a_member_of_a_larger_cluster_is_forced),
        TEST(rejoin_needs_a_way_back_if_there_is_data),
        TEST(a_start_finishes_only_a_move_of_empty_stores),
        TEST(a_blank_node_may_be_renamed_unless_it_has_set_data_aside),
        TEST(a_lone_node_that_may_have_a_cluster_creates_none),
        TEST(another_name_is_adopted_only_on_request_or_as_etcd),
        TEST(older_data_stays_aside_until_the_node_was_a_member_again),
        TEST(a_replica_keeps_etcd_out_and_a_leader_cancels_a_deletion_durably),
        TEST(a_repair_is_tried_once_in_each_start),
        TEST(a_bootstrap_is_reset_only_before_the_first_commit),
        TEST(a_full_disk_delays_promises_and_the_replica),
        TEST(only_a_newer_configuration_of_a_peer_removes_the_node),
        TEST(a_learner_whose_admission_was_never_committed_is_not_removed),
        TEST(a_removed_node_gives_up_its_data_only_after_all_steps_of_etcds_runbook),
        TEST(new_names_mean_another_cluster_only_if_most_are_unknown),
        TEST(a_graver_reason_to_stop_replaces_an_earlier_one),
        TEST(a_failed_action_cancels_the_restart_after_it),
        TEST(a_note_that_changes_during_its_write_is_written_again),
        TEST(only_a_rebuilding_node_takes_a_state_and_one_at_a_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
