/* Who uploads segments and bases, when, and how faults of the store are repaired. */
#include "backup/uploading.h"

/* ---- Segments -------------------------------------------------------------------------------- */

static void only_the_leader_uploads_and_all_members_learn_its_position(void **state) {
    (void)state;
    char label[NAME_BYTES_MAX];
    start_cluster(3);
    assert_int_equal(a->told.until_ms, newest(BACKUP_BASE).end.at_ms);
    commit();
    commit();
    assert_int_equal(a->needs_log_after, 1);
    run_s(5);
    expect_restorable();
    assert_int_equal(world.base_count, 1);
    assert_int_equal(backup_count(BACKUP_LOG), 1);
    assert_int_equal(backup_count(BACKUP_CLAIM), 1);
    assert_int_equal(backup_count(BACKUP_CLOCK), 0);
    assert_int_equal(newest(BACKUP_LOG).end.revision, 4);
    assert_ok(backup_label(backup_listed(), 1, label));
    assert_string_equal(label, "prod");
    for (const struct member *m = a; m <= c; m++) {
        assert_string_equal(m->shown.problem, "");
        assert_int_equal(m->needs_log_after, 3);
        assert_int_equal(m->told.lag_ms, 0);
        assert_int_equal(m->told.writer, a->told.writer);
        assert_int_equal(m->told.verified_at_ms, 0);
        assert_int_equal(m->told.from_ms, newest(BACKUP_BASE).end.at_ms);
        assert_int_equal(m->told.until_ms, newest(BACKUP_LOG).end.at_ms);
        assert_int_equal(m->shown.failures_total + m->shown.gaps_total, 0);
        assert_true(backup_was_used_by(backup.archive, m->data_dir, 1));
        assert_false(backup_was_used_by(backup.archive, m->data_dir, 2));
    }
}

static void followers_upload_when_they_stop_or_have_no_leader(void **state) {
    (void)state;
    start_cluster(3);
    stop(a);
    assert_true(uploads_a_write()); /* the leader is silent */
    commit();
    run_s(1);
    assert_false(is_archived());
    stop(c);
    assert_true(is_archived());
    world.leader = NULL;
    commit();
    run_s(1);
    expect_restorable();
}

static void a_new_leader_continues_without_a_new_base_or_claim(void **state) {
    (void)state;
    start_cluster(3);
    stop(a);
    elect(b);
    assert_true(uploads_a_write());
    expect_restorable();
    assert_int_equal(world.base_count, 1);
    assert_int_equal(backup_count(BACKUP_CLAIM), 1);
}

static void a_leader_that_stops_right_after_its_start_still_uploads(void **state) {
    (void)state;
    start_cluster(1);
    assert_true(uploads_a_write());
    stop(a);
    start(a);
    elect(a);
    stop(a);
    expect_restorable();
    assert_int_equal(newest(BACKUP_LOG).first, 3);
    assert_int_equal(world.base_count, 1);
}

static void a_follower_that_cannot_upload_stops_only_after_the_leader_has(void **state) {
    (void)state;
    start_cluster(3);
    stop(b);
    commit();
    elapse(TICK_MS);
    start(b);
    commit();
    stop(b);
    assert_true(is_archived());
}

static void an_outage_keeps_the_log_and_shows_on_every_member(void **state) {
    (void)state;
    start_cluster(2);
    world.failing = "log-";
    assert_false(uploads_a_write());
    assert_int_equal(a->needs_log_after, 1);
    assert_int_equal(b->needs_log_after, 1);
    assert_int_equal(b->told.lag_ms, 2000 - TICK_MS);
    assert_in_range(a->shown.failures_total, 1, 2);
    assert_string_equal(a->shown.problem, "the store is down");
    assert_string_equal(b->shown.problem, "the leader a reports: the store is down");
    world.failing = NULL;
    run_s(5);
    expect_restorable();
    assert_string_equal(b->shown.problem, "");
}

static void a_write_that_waits_over_two_seconds_is_reported(void **state) {
    (void)state;
    start_cluster(1);
    commit();
    fake_now_ms += 2000;
    exchange_reports(a);
    assert_string_equal(a->shown.problem, "");
    fake_now_ms += 1;
    exchange_reports(a);
    assert_string_equal(a->shown.problem,
                        "the store is slow, and writes wait over 2 s for their upload");
    run_s(1);
    assert_string_equal(a->shown.problem, "");
}

static void a_deleted_segment_is_uploaded_again(void **state) {
    (void)state;
    start_cluster(1);
    assert_true(uploads_a_write());
    backup_delete(newest(BACKUP_LOG));
    run_s(4);
    expect_restorable();
}

static void entries_that_the_log_has_lost_are_replaced_by_a_base(void **state) {
    (void)state;
    raft_index first;
    start_cluster(1);
    commit();
    flush();
    commit();
    assert_ok(store_log_cut(world.log.log, 2, &first));
    world.failing = "part-";
    run_s(4);
    assert_int_equal(a->told.from_ms, 0);
    assert_true(a->told.lag_ms > 3000);
    world.failing = NULL;
    run_s(9);
    expect_restorable();
    assert_int_equal(a->shown.gaps_total, 1);
    assert_int_equal(a->told.lag_ms, 0);
    assert_int_equal(world.base_count, 2);
}

/* The followers report logs from these indexes on, but upload nothing. */
static void given_a_leader_without_entry_2(raft_index first_of_b, raft_index first_of_c) {
    raft_index first;
    b->first_index = first_of_b;
    c->first_index = first_of_c;
    start_cluster(3);
    commit();
    flush();
    commit();
    assert_ok(store_log_cut(world.log.log, 2, &first));
}

static void a_gap_waits_a_while_for_a_member_that_has_the_entry(void **state) {
    (void)state;
    given_a_leader_without_entry_2(2, 3);
    run_s(15);
    assert_int_equal(a->shown.gaps_total, 0);
    run_s(20);
    assert_int_equal(a->shown.gaps_total, 1);
}

static void a_gap_does_not_wait_if_no_member_has_the_entry(void **state) {
    (void)state;
    given_a_leader_without_entry_2(3, 3);
    run_s(4);
    assert_int_equal(a->shown.gaps_total, 1);
}

static void a_follower_uploads_the_next_entry_only_if_the_leader_lacks_it(void **state) {
    (void)state;
    a->first_index = b->first_index = 2;
    start_cluster(2);
    stop(a);
    a->is_scripted = true;
    assert_false(uploads_a_write());
    a->first_index = 3;
    assert_true(uploads_a_write());
}

static void clock_errors_are_noted_in_the_archive(void **state) {
    (void)state;
    start_cluster(2);
    fake_booted_at_ms += 2000;
    run_s(1);
    assert_int_equal(backup_count(BACKUP_CLOCK), 0);
    fake_booted_at_ms -= 2001;
    run_s(1);
    assert_int_equal(backup_count(BACKUP_CLOCK), 1);
    world.store_ahead_ms = 31000;
    assert_true(uploads_a_write());
    assert_true(uploads_a_write());
    assert_int_equal(backup_count(BACKUP_CLOCK), 2);
}

static void only_the_committing_leader_knows_the_exact_time_of_an_entry(void **state) {
    (void)state;
    start_cluster(1);
    commit();
    fake_now_ms++;
    elect(a);
    run_s(2);
    struct backup_object segment = newest(BACKUP_LOG);
    assert_ok(backup__read(backup.archive, &segment));
    struct backup_cursor cursor = {.rest = backup__bytes(&backup.archive->content)};
    assert_true(backup__next_entry(&cursor));
    assert_int_equal(cursor.mark.late_ms, 0);
    assert_true(backup__next_entry(&cursor));
    assert_int_equal(backup__earliest_ms(&cursor.mark), 0);
}

static void a_slow_upload_stays_visible_for_a_while(void **state) {
    (void)state;
    start_cluster(1);
    world.put_ms = 1000;
    assert_true(uploads_a_write());
    assert_string_equal(a->shown.problem, "");
    world.put_ms = 2500;
    commit();
    run_s(4);
    assert_int_equal(a->needs_log_after, 3);
    assert_contains(a->shown.problem, "the store is slow");
    run_s(2);
    assert_string_equal(a->shown.problem, "");
}

static void a_stalled_upload_is_repeated_under_another_name(void **state) {
    (void)state;
    start_cluster(1);
    assert_true(uploads_a_write());
    world.stalls = true;
    assert_true(uploads_a_write());
    assert_int_equal(backup_count(BACKUP_LOG), 3);
    assert_int_equal(a->shown.failures_total, 0);
}

static void the_leader_uploads_one_segment_per_second(void **state) {
    (void)state;
    start_cluster(2);
    for (int i = 0; i < 8; i++) {
        commit();
        elapse(TICK_MS);
    }
    assert_int_equal(backup_count(BACKUP_LOG), 2);
}

static void
a_failed_heartbeat_is_reported_until_one_succeeds_or_another_member_leads(void **state) {
    (void)state;
    start_cluster(2);
    backup_uploader_note_heartbeat(a->uploader, "denied");
    run_s(1);
    assert_contains(b->shown.problem, "denied");
    backup_uploader_note_heartbeat(a->uploader, NULL);
    backup_uploader_note_heartbeat(b->uploader, "denied");
    run_s(1);
    assert_string_equal(b->shown.problem, "");
}

/* ---- Bases ----------------------------------------------------------------------------------- */

static void large_data_is_split_into_several_objects(void **state) {
    (void)state;
    static char value[800 * KIB];
    memset(value, 'v', sizeof value - 1);
    start_cluster(1);
    for (int i = 0; i < 4; i++)
        commit_value(value);
    flush();
    take_base(a, 0);
    run_s(1);
    assert_int_equal(backup_count(BACKUP_PACK), 2);
    assert_int_equal(backup_count(BACKUP_PART), 3);
    assert_ok(backup_verify(backup_listed()));
}

static void a_deposed_leader_abandons_its_base(void **state) {
    (void)state;
    start_cluster(2);
    world.put_ms = 3000;
    commit();
    flush();
    take_base(a, 0);
    run_s(1);
    elect(b);
    run_s(4);
    assert_int_equal(world.base_count, 1);
    assert_int_equal(a->shown.failures_total, 0);
    world.put_ms = 0;
    elect(a);
    run_s(4);
    assert_int_equal(world.base_count, 1);
}

static void a_base_of_another_release_or_an_older_key_is_replaced(void **state) {
    (void)state;
    start_cluster(1);
    const struct backup_object base = newest(BACKUP_BASE);
    assert_ok(backup__write(backup.archive, &base, bytes_of_text("2.2.0")));
    restart_leader();
    assert_int_equal(world.base_count, 2);
    a->config.location.keys = BACKUP_TEST_KEY;
    restart_leader();
    restart_leader();
    assert_int_equal(world.base_count, 3);
    a->config.location.keys = BACKUP_OTHER_KEY "," BACKUP_TEST_KEY;
    restart_leader();
    assert_int_equal(world.base_count, 4);
}

static void the_first_base_waits_for_the_lineage_and_later_facts_follow(void **state) {
    (void)state;
    world.lacks_facts = world.is_bucket = true;
    start_cluster(1);
    assert_int_equal(backup_count(BACKUP_PART), 0);
    world.lacks_facts = false;
    run_s(1);
    assert_true(is_archived());
    assert_true(backup_describe(backup_listed(), 1).facts.has_had_base);
    world.facts.voter_count = 3;
    run_s(1);
    assert_int_equal(backup_describe(backup_listed(), 1).facts.voter_count, 3);
    world.facts.has_outlived = true;
    run_s(1);
    assert_true(backup_describe(backup_listed(), 1).facts.has_outlived);
    world.facts.has_predecessor = true;
    run_s(1);
    assert_true(backup_describe(backup_listed(), 1).facts.has_predecessor);
    assert_int_equal(backup_count(BACKUP_SOURCE), 0);
    world.facts.source.cluster_id = 9;
    run_s(1);
    assert_int_equal(backup_count(BACKUP_SOURCE), 1);
    world.lacks_facts = true;
    restart_leader();
    assert_true(is_archived());
    assert_int_equal(backup_describe(backup_listed(), 1).facts.voter_count, 3);
}

static void a_requested_base_holds_every_applied_entry_and_is_verified(void **state) {
    (void)state;
    start_cluster(2);
    commit();
    uint64_t ticket = take_base(a, 0).ticket;
    run_s(2);
    assert_false(take_base(a, ticket).is_done);
    assert_true(backup_uploader_awaits_flush(a->uploader));
    assert_int_equal(a->told.verified_at_ms, 0);
    flush();
    run_s(1);
    assert_false(backup_uploader_awaits_flush(a->uploader));
    const struct node_backup_taking taking = take_base(a, ticket);
    assert_true(taking.is_done);
    assert_string_equal(taking.problem, "");
    assert_int_equal(taking.revision, 3);
    assert_true(taking.bytes >= newest(BACKUP_PART).bytes);
    assert_int_not_equal(b->told.verified_at_ms, 0);
    assert_true(take_base(a, ticket + 1).is_done);
    elect(b);
    assert_int_not_equal(*take_base(a, ticket).problem, '\0');
}

static void a_base_waits_for_the_segments_before_it(void **state) {
    (void)state;
    start_cluster(1);
    world.failing = "log-";
    commit();
    flush();
    uint64_t ticket = take_base(a, 0).ticket;
    run_s(3);
    assert_int_equal(backup_count(BACKUP_PART), 1);
    assert_true(take_base(a, ticket).is_done);
    world.failing = NULL;
    ticket = take_base(a, 0).ticket;
    assert_false(take_base(a, ticket).is_done);
    run_s(1);
    assert_int_equal(world.base_count, 2);
    assert_ok(backup_verify(backup_listed()));
}

static void write_after_s(uint64_t seconds) {
    fake_now_ms += 1000 * seconds;
    commit();
    flush();
    run_s(2);
}

static void the_retention_keeps_a_base_from_before_its_start(void **state) {
    (void)state;
    a->config.retention_ms = 100000;
    start_cluster(1);
    write_after_s(40);
    restart_leader();
    assert_int_equal(world.base_count, 1);
    write_after_s(20);
    write_after_s(60);
    assert_int_equal(backup_count(BACKUP_BASE), 3);
    world.failing = "remove";
    write_after_s(60);
    assert_contains(a->shown.problem, "cannot delete");
    world.failing = NULL;
    run_s(8);
    assert_int_equal(world.base_count, 4);
    assert_int_equal(backup_count(BACKUP_BASE), 3);
    assert_ok(backup_verify(backup_listed()));
}

static void without_a_retention_nothing_is_deleted_or_merged(void **state) {
    (void)state;
    start_cluster(1);
    for (int i = 0; i < 8; i++)
        write_after_s(25000);
    assert_int_equal(backup_count(BACKUP_BASE), 3);
    assert_int_equal(backup_count(BACKUP_LOG), 8);
    a->config.retention_ms = 900000000;
    restart_leader();
    write_after_s(90000);
    assert_int_equal(backup_count(BACKUP_PACK), 1);
    assert_ok(backup_verify(backup_listed()));
}

static void verification_replaces_corrupt_segments_and_bases(void **state) {
    (void)state;
    a->config.verify_interval_ms = 100000;
    start_cluster(1);
    uint64_t verified_at_ms = a->told.verified_at_ms;
    assert_int_not_equal(verified_at_ms, 0);
    write_after_s(0);
    backup_corrupt(newest(BACKUP_LOG));
    assert_int_equal(a->told.verified_at_ms, verified_at_ms);
    fake_now_ms += 100000;
    run_s(4);
    expect_restorable();
    assert_int_equal(a->shown.gaps_total, 1);
    assert_true(a->told.verified_at_ms > verified_at_ms + 100000);
    backup_corrupt(newest(BACKUP_PART));
    fake_now_ms += 100000;
    run_s(1);
    assert_int_equal(world.base_count, 2); /* a base is read again only rarely */
    fake_now_ms += 1200000;
    run_s(4);
    expect_restorable();
    assert_int_equal(world.base_count, 3);
    assert_string_equal(a->shown.problem, "");
}

static void a_base_that_loses_a_part_is_replaced(void **state) {
    (void)state;
    start_cluster(2);
    backup_delete(newest(BACKUP_PART));
    run_s(4);
    expect_restorable();
}

static void a_bucket_may_list_an_object_late_but_not_lose_it(void **state) {
    (void)state;
    world.is_bucket = true;
    world.unlisted = "base-";
    start_cluster(2);
    run_s(6);
    assert_int_equal(world.base_count, 1);
    assert_string_equal(b->shown.problem, "");
    world.unlisted = "log-";
    assert_true(uploads_a_write());
    elect(a);
    run_s(2);
    assert_int_equal(backup_count(BACKUP_LOG), 2);
    world.unlisted = NULL;
    run_s(11);
    backup_delete(newest(BACKUP_LOG));
    fake_now_ms += 60000;
    run_s(2);
    expect_restorable();
    backup_delete(newest(BACKUP_BASE));
    write_after_s(11);
    expect_restorable();
}

static void old_segments_are_verified_again_with_their_base(void **state) {
    (void)state;
    a->config.verify_interval_ms = 100000;
    start_cluster(1);
    write_after_s(0);
    fake_now_ms += 100000;
    run_s(1);
    assert_true(a->told.verified_at_ms >= clock_unix_ms() - 1000);
    backup_corrupt(newest(BACKUP_LOG));
    fake_now_ms += 1200000;
    run_s(4);
    expect_restorable();
}

static void a_new_leader_verifies_from_the_base_on(void **state) {
    (void)state;
    a->config.verify_interval_ms = 100000;
    start_cluster(1);
    write_after_s(0);
    write_after_s(100);
    write_after_s(100);
    backup_corrupt(backup_listed()->objects[2]);
    elect(a);
    write_after_s(100);
    assert_int_equal(a->shown.gaps_total, 1);
}

static size_t listings_in_s(unsigned seconds) {
    world.listing_count = 0;
    run_s(seconds);
    return world.listing_count;
}

static void a_bucket_is_listed_rarely_and_by_followers_only_after_writes(void **state) {
    (void)state;
    world.is_bucket = true;
    a->config.retention_ms = 900000000;
    start_cluster(2);
    run_s(1);
    assert_int_equal(listings_in_s(3), 0);
    fake_now_ms += 60000;
    assert_int_equal(listings_in_s(1), 1);
    commit();
    assert_int_equal(listings_in_s(1), 1);
    fake_now_ms += 10000;
    commit();
    assert_int_equal(listings_in_s(1), 1);
    elect(a);
    assert_int_equal(listings_in_s(1), 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, uploading_setup, uploading_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(only_the_leader_uploads_and_all_members_learn_its_position),
        TEST(followers_upload_when_they_stop_or_have_no_leader),
        TEST(a_new_leader_continues_without_a_new_base_or_claim),
        TEST(a_leader_that_stops_right_after_its_start_still_uploads),
        TEST(a_follower_that_cannot_upload_stops_only_after_the_leader_has),
        TEST(an_outage_keeps_the_log_and_shows_on_every_member),
        TEST(a_write_that_waits_over_two_seconds_is_reported),
        TEST(a_deleted_segment_is_uploaded_again),
        TEST(entries_that_the_log_has_lost_are_replaced_by_a_base),
        TEST(a_gap_waits_a_while_for_a_member_that_has_the_entry),
        TEST(a_gap_does_not_wait_if_no_member_has_the_entry),
        TEST(a_follower_uploads_the_next_entry_only_if_the_leader_lacks_it),
        TEST(clock_errors_are_noted_in_the_archive),
        TEST(only_the_committing_leader_knows_the_exact_time_of_an_entry),
        TEST(a_slow_upload_stays_visible_for_a_while),
        TEST(a_stalled_upload_is_repeated_under_another_name),
        TEST(the_leader_uploads_one_segment_per_second),
        TEST(a_failed_heartbeat_is_reported_until_one_succeeds_or_another_member_leads),
        TEST(large_data_is_split_into_several_objects),
        TEST(a_deposed_leader_abandons_its_base),
        TEST(a_base_of_another_release_or_an_older_key_is_replaced),
        TEST(the_first_base_waits_for_the_lineage_and_later_facts_follow),
        TEST(a_requested_base_holds_every_applied_entry_and_is_verified),
        TEST(a_base_waits_for_the_segments_before_it),
        TEST(the_retention_keeps_a_base_from_before_its_start),
        TEST(without_a_retention_nothing_is_deleted_or_merged),
        TEST(verification_replaces_corrupt_segments_and_bases),
        TEST(a_base_that_loses_a_part_is_replaced),
        TEST(a_bucket_may_list_an_object_late_but_not_lose_it),
        TEST(old_segments_are_verified_again_with_their_base),
        TEST(a_new_leader_verifies_from_the_base_on),
        TEST(a_bucket_is_listed_rarely_and_by_followers_only_after_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
