/* What keeps a member out of the archive: other keys, another folder, or a copy of its cluster. */
#include "backup/uploading.h"
#include "support/arrays.h"

static void move(const char *from, const char *to) {
    assert_int_equal(rename(temporary_path(backup.folder, from), temporary_path(backup.folder, to)),
                     0);
}

/* ---- Settings that differ -------------------------------------------------------------------- */

static void a_leader_without_the_key_leaves_the_uploads_to_the_others(void **state) {
    (void)state;
    a->config.location.keys = b->config.location.keys = BACKUP_TEST_KEY;
    backup_use_keys(BACKUP_TEST_KEY);
    start_cluster(3);
    elect(c);
    assert_true(uploads_a_write());
    expect_restorable();
    assert_contains(c->shown.problem, "this member has no key");
    assert_int_equal(c->told.writer, 0);
    assert_int_equal(c->needs_log_after, 0);
    assert_true(take_base(c, 0).is_done);
}

static void of_two_members_with_different_keys_the_archive_decides(void **state) {
    (void)state;
    a->config.location.keys = BACKUP_TEST_KEY;
    b->config.location.keys = BACKUP_OTHER_KEY;
    backup_use_keys(BACKUP_TEST_KEY);
    start_cluster(1);
    world.count = 2;
    start(b);
    assert_true(uploads_a_write());
    assert_string_equal(a->shown.problem, "");
    elect(b);
    assert_true(uploads_a_write());
    expect_restorable();
    assert_contains(b->shown.problem, "BACKUP_KEY differs");
}

static void a_cluster_without_a_key_stays_out_of_an_encrypted_archive(void **state) {
    (void)state;
    a->config.location.keys = BACKUP_TEST_KEY;
    start_cluster(1);
    a->config.location.keys = NULL;
    restart_leader();
    assert_false(is_archived());
    assert_contains(a->shown.problem, "is encrypted");
    stop(a);
    cluster->id = 2;
    restart_leader();
    assert_int_equal(archived_index(), 0);
    assert_contains(a->shown.problem, "is encrypted");
}

static void one_encrypted_segment_keeps_plaintext_out(void **state) {
    (void)state;
    start_cluster(1);
    stop(a);
    commit();
    backup_use_keys(BACKUP_TEST_KEY);
    backed_up_segment(cluster, 2, 2);
    restart_leader();
    assert_false(is_archived());
    assert_contains(a->shown.problem, "is encrypted");
}

static void write_key_file(const char *path, const char *keys) {
    FILE *file = fopen(path, "w");
    fputs(keys, file);
    assert_int_equal(fclose(file), 0);
    backup_use_keys(keys);
}

static void uploads_wait_for_the_key_file_and_follow_its_rotation(void **state) {
    static char path[2 * TEMPORARY_PATH_BYTES];
    a->config.location.key_file = array_set(path, temporary_path(*state, "key"));
    start_cluster(1);
    assert_int_equal(archived_index(), 0);
    assert_contains(a->shown.problem, "BACKUP_KEY_FILE");
    write_key_file(path, BACKUP_TEST_KEY);
    run_s(4);
    assert_true(uploads_a_write());
    expect_restorable();
    write_key_file(path, BACKUP_OTHER_KEY);
    run_s(3);
    assert_int_equal(world.base_count, 2);
    assert_int_equal(backup_count(BACKUP_LOG), 2);
    flush();
    assert_true(uploads_a_write());
    struct backup_object segment = newest(BACKUP_LOG);
    assert_ok(backup__read(backup.archive, &segment));
    assert_ok(backup_check(backup.archive, false));
}

static void a_member_whose_folder_is_not_shared_uploads_nothing(void **state) {
    (void)state;
    start_cluster(2);
    stop(b);
    start(b);
    world.blind = b->uploader->bases.archive->storage;
    run_s(9);
    assert_string_equal(b->shown.problem, "");
    assert_int_equal(b->told.writer, 0);
    run_s(3);
    assert_contains(b->shown.problem, "not shared");
    elect(b);
    assert_true(uploads_a_write());
    assert_contains(b->shown.problem, "that a sees");
    assert_int_equal(world.base_count, 1);
    assert_int_equal(b->told.writer, 0);
}

static void a_missing_archive_is_started_anew_only_on_request(void **state) {
    (void)state;
    start_cluster(1);
    stop(a);
    move("archive", "unmounted");
    restart_leader();
    assert_int_equal(archived_index(), 0);
    assert_contains(a->shown.problem, "is missing");
    flush();
    take_base(a, 0);
    run_s(1);
    expect_restorable();
}

static void a_follower_that_cannot_decrypt_the_base_uploads_nothing(void **state) {
    (void)state;
    a->config.location.keys = BACKUP_TEST_KEY;
    start_cluster(2);
    stop(a);
    stop(b);
    start(b);
    a->is_scripted = true;
    a->told.key_count = 0;
    run_s(2);
    assert_contains(b->shown.problem, "is encrypted");
    assert_int_equal(b->told.writer, 0);
}

static void a_follower_that_has_seen_a_base_waits_longer_for_the_next(void **state) {
    (void)state;
    start_cluster(2);
    stop(a);
    a->is_scripted = true;
    a->told.base_id++;
    run_s(1);
    fake_now_ms += 80000;
    run_s(1);
    assert_int_not_equal(b->told.writer, 0);
    assert_string_equal(b->shown.problem, "");
    fake_now_ms += 10000;
    run_s(1);
    assert_int_equal(b->told.writer, 0);
    assert_contains(b->shown.problem, "not shared");
}

static void a_follower_stands_in_for_a_leader_without_a_backup(void **state) {
    (void)state;
    start_cluster(2);
    stop(a);
    a->is_scripted = true;
    commit();
    a->told.index = 2;
    run_s(1);
    a->told.index = 1;
    run_s(1);
    assert_int_equal(b->needs_log_after, 2);
    assert_int_equal(backup_count(BACKUP_LOG), 0);
    a->told = (struct node_archive){0};
    assert_true(uploads_a_write());
    assert_string_equal(b->shown.problem, "the leader a has no BACKUP_URL");
}

static void a_member_that_reports_no_settings_keeps_the_key_from_changing(void **state) {
    (void)state;
    a->config.location.keys = b->config.location.keys = BACKUP_TEST_KEY;
    start_cluster(1);
    stop(a);
    a->is_scripted = true;
    a->told = (struct node_archive){.is_enabled = true, .problem = "cannot read BACKUP_KEY_FILE"};
    world.count = 2;
    start(b);
    elect(b);
    assert_true(uploads_a_write());
    stop(b);
    b->config.location.keys = BACKUP_OTHER_KEY;
    start(b);
    elect(b);
    assert_false(uploads_a_write());
    assert_contains(b->shown.problem, "does not decrypt");
}

static void a_leader_uploads_nothing_before_it_has_heard_a_majority(void **state) {
    (void)state;
    world.count = 2;
    start(a);
    run_s(2);
    assert_int_equal(backup_count(BACKUP_CLAIM), 0);
    start(b);
    run_s(2);
    assert_true(is_archived());
    stop(b);
    assert_true(uploads_a_write());
}

static void a_new_url_gets_a_new_archive(void **state) {
    (void)state;
    start_cluster(1);
    stop(a);
    array_append(backup.url, "-new");
    backup_use_keys(NULL);
    restart_leader();
    expect_restorable();
}

/* ---- Copies of the cluster ------------------------------------------------------------------- */

static void copy_origin(const char *to) {
    char data[64];
    FILE *in = fopen(temporary_path(backup.folder, "member-0/backup-origin"), "r"),
         *out = fopen(temporary_path(backup.folder, to), "w");
    assert_non_null(in);
    assert_int_not_equal(fwrite(data, 1, fread(data, 1, sizeof data, in), out), 0);
    assert_int_equal(fclose(in) | fclose(out), 0);
}

static void a_directory_may_be_moved_when_stopped_but_not_copied_while_running(void **state) {
    (void)state;
    start_cluster(1);
    copy_origin("running");
    assert_int_equal(backup__read_origin(&a->uploader->checks.origin), BACKUP_ORIGIN_RUNNING);
    stop(a);
    copy_origin("stopped");
    move("stopped", "member-0/backup-origin");
    restart_leader();
    assert_true(is_archived());
    stop(a);
    move("running", "member-0/backup-origin");
    restart_leader();
    restart_leader();
    assert_false(is_archived());
    assert_contains(a->shown.problem, "is a copy");
    take_base(a, 0);
    assert_true(uploads_a_write());
}

/* Uploaders have odd tags. */
static struct backup_object claim(uint32_t writer, raft_term term, raft_index index) {
    const struct backup_object note = {1, term, .end.index = index, .id = backup__new_id(writer),
                                       .kind = BACKUP_CLAIM};
    assert_ok(backup__write_note(backup.archive, &note));
    return note;
}

static void the_original_voids_a_copy_once_its_log_contradicts_the_claim(void **state) {
    (void)state;
    struct backed_up *copy = &backup.clusters[1];
    start_cluster(1);
    copy->id = 1;
    copy->writer = 2;
    backed_up_fill(copy, 9);
    backed_up_segment(copy, 2, 9);
    claim(2, 2, 2);
    run_s(3);
    assert_contains(a->shown.problem, "stop the copy");
    assert_int_equal(backup_count(BACKUP_VOID), 0);
    commit();
    run_s(10);
    assert_int_equal(backup_count(BACKUP_VOID), 1);
    assert_int_equal(world.base_count, 2);
    expect_restorable();
    assert_string_equal(a->shown.problem, "");
}

/* The successor has inherited the leader's tag, or has claimed one of its own. */
static void only_a_confirmed_leader_takes_newer_entries_for_those_of_a_copy(void **) {
    struct backed_up *successor = &backup.clusters[1];
    start_cluster(2);
    successor->id = 1;
    backed_up_fill(successor, 9);
    for (int has_claim = 0; has_claim < 2; has_claim++) {
        const uint64_t failures = a->shown.failures_total;
        world.is_deposed = true;
        successor->writer = has_claim ? 2 : a->told.writer;
        const struct backup_object segment = backed_up_segment(successor, 2, 9);
        if (has_claim)
            claim(2, 2, 2);
        run_s(10);
        assert_string_equal(a->shown.problem, "");
        assert_int_equal(a->shown.failures_total, failures);
        world.is_deposed = false;
        run_s(3);
        assert_contains(a->shown.problem, has_claim ? "stop the copy" : "this cluster lacks");
        backup_delete(segment);
        run_s(10);
    }
}

static void a_deposed_leader_reports_nothing_once_it_follows(void **) {
    struct backed_up *successor = &backup.clusters[1];
    start_cluster(2);
    successor->id = 1;
    successor->writer = a->told.writer;
    backed_up_fill(successor, 9);
    world.is_deposed = true;
    backed_up_segment(successor, 2, 9);
    run_s(3);
    world.leader = nullptr;
    run_s(5);
    assert_int_equal(a->shown.failures_total, 0);
    assert_int_equal(backup__read_origin(&a->uploader->checks.origin), BACKUP_ORIGIN_RUNNING);
}

static void a_listing_omits_a_writer_only_if_an_earlier_one_contradicts_its_claim(void **state) {
    (void)state;
    struct backed_up *later = &backup.clusters[1];
    later->id = 1;
    later->writer = 2;
    backed_up_fill(later, 9);
    start_cluster(1);
    elect(a);
    assert_true(uploads_a_write()); /* entries 2 and 3 have term 2 */
    stop(a);
    backed_up_segment(later, 1, 9);
    const struct {
        raft_term term;
        raft_index index, archived;
    } claims[] = {{2, 2, 9}, {3, 2, 3}, {3, 3, 3}, {3, 4, 9}, {1, 2, 9}};
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        const struct backup_object note = claim(2, claims[i].term, claims[i].index);
        assert_int_equal(archived_index(), claims[i].archived);
        assert_int_equal(archived_index(), claims[i].archived); /* with the cache */
        backup_delete(note);
    }
}

static void a_starting_cluster_yields_to_a_claim_that_is_not_in_its_log(void **state) {
    (void)state;
    const struct {
        raft_term term;
        raft_index index;
    } claims[] = {{99, 99}, {99, 1}, {1, 99}, {2, 1}};
    for (size_t i = 0; i < sizeof claims / sizeof claims[0]; i++) {
        const struct backup_object note = claim(2, claims[i].term, claims[i].index);
        elect(a);
        start_cluster(1);
        assert_int_equal(archived_index(), 0);
        assert_contains(a->shown.problem, "entries that this cluster lacks");
        stop(a);
        backup_delete(note);
    }
}

static void a_voided_cluster_stops_uploading_on_all_members(void **state) {
    (void)state;
    start_cluster(2);
    const struct backup_object note = {1, .id = backup__new_id(a->told.writer),
                                       .kind = BACKUP_VOID};
    backed_up_base(cluster);
    assert_ok(backup__write_note(backup.archive, &note));
    run_s(3);
    assert_contains(a->shown.problem, "entries that this cluster lacks");
    assert_int_equal(a->told.writer, 0);
    assert_int_equal(b->told.writer, 0);
    assert_int_equal(a->needs_log_after, 0);
}

static void a_cluster_stays_out_of_an_archive_with_other_entries(void **state) {
    (void)state;
    struct backed_up *fork = &backup.clusters[1];
    start_cluster(1);
    stop(a);
    commit();
    fork->id = 1;
    backed_up_fill(fork, 9);
    for (raft_index last = 2; last <= 9; last += 7) {
        const struct backup_object segment = backed_up_segment(fork, 2, last);
        restart_leader();
        assert_contains(a->shown.problem, "entries that this cluster lacks");
        stop(a);
        backup_delete(segment);
    }
    restart_leader();
    assert_contains(a->shown.problem, "is a copy");
    assert_int_equal(archived_index(), 1);
}

static void a_corrupt_last_segment_is_no_sign_of_a_copy(void **state) {
    (void)state;
    start_cluster(1);
    assert_true(uploads_a_write());
    backup_corrupt(newest(BACKUP_LOG));
    restart_leader();
    assert_int_equal(newest(BACKUP_LOG).first, 2);
    assert_true(is_archived());
}

static void of_two_claims_in_one_term_neither_wins(void **state) {
    (void)state;
    start_cluster(1);
    claim(2, 1, 1);
    run_s(3);
    assert_false(uploads_a_write());
    assert_int_equal(backup_count(BACKUP_VOID), 0);
    assert_int_equal(backup__read_origin(&a->uploader->checks.origin), BACKUP_ORIGIN_RUNNING);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, uploading_setup, uploading_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_leader_without_the_key_leaves_the_uploads_to_the_others),
        TEST(of_two_members_with_different_keys_the_archive_decides),
        TEST(a_cluster_without_a_key_stays_out_of_an_encrypted_archive),
        TEST(one_encrypted_segment_keeps_plaintext_out),
        TEST(uploads_wait_for_the_key_file_and_follow_its_rotation),
        TEST(a_member_whose_folder_is_not_shared_uploads_nothing),
        TEST(a_missing_archive_is_started_anew_only_on_request),
        TEST(a_follower_that_cannot_decrypt_the_base_uploads_nothing),
        TEST(a_follower_that_has_seen_a_base_waits_longer_for_the_next),
        TEST(a_follower_stands_in_for_a_leader_without_a_backup),
        TEST(a_member_that_reports_no_settings_keeps_the_key_from_changing),
        TEST(a_leader_uploads_nothing_before_it_has_heard_a_majority),
        TEST(a_new_url_gets_a_new_archive),
        TEST(a_directory_may_be_moved_when_stopped_but_not_copied_while_running),
        TEST(the_original_voids_a_copy_once_its_log_contradicts_the_claim),
        TEST(only_a_confirmed_leader_takes_newer_entries_for_those_of_a_copy),
        TEST(a_deposed_leader_reports_nothing_once_it_follows),
        TEST(a_listing_omits_a_writer_only_if_an_earlier_one_contradicts_its_claim),
        TEST(a_starting_cluster_yields_to_a_claim_that_is_not_in_its_log),
        TEST(a_voided_cluster_stops_uploading_on_all_members),
        TEST(a_cluster_stays_out_of_an_archive_with_other_entries),
        TEST(a_corrupt_last_segment_is_no_sign_of_a_copy),
        TEST(of_two_claims_in_one_term_neither_wins),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
