/* What an archive refuses: malformed objects, foreign files, invalid keys and unusable stores. */
#include "support/assertions.h"
#include "support/backed_up.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static enum status try_open(struct backup_location location) {
    struct backup_archive *archive = NULL;
    struct failure failure;
    enum status status = backup_open(&location, NULL, &archive, &failure);
    backup_close(archive);
    return status;
}

static void an_invalid_key_never_means_plaintext(void **state) {
    (void)state;
    const char *const keys[] = {"short", "# a comment", BACKUP_TEST_KEY ",short",
                                "short," BACKUP_TEST_KEY};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        assert_int_equal(try_open((struct backup_location){backup.url, .keys = keys[i]}),
                         STATUS_INVALID);
    assert_int_equal(try_open((struct backup_location){backup.url, .key_file = "/dev/null"}),
                     STATUS_INVALID);
    assert_int_equal(try_open((struct backup_location){backup.url, BACKUP_TEST_KEY,
                                                       .key_file = "/dev/null"}),
                     STATUS_INVALID);
}

static void a_url_is_never_guessed_or_cut(void **state) {
    (void)state;
    char url[BACKUP_URL_BYTES_MAX + 1];
    snprintf(url, sizeof url, "file:///%01016d", 0);
    const char *const urls[] = {
        url, "disk:///path", "gs://bucket", "file://relative", "file:///a%00b", "file:///100%10"};
    for (size_t i = 0; i < sizeof urls / sizeof urls[0]; i++)
        assert_int_equal(try_open((struct backup_location){.url = urls[i]}), STATUS_INVALID);
}

static void each_fault_of_an_object_is_named(void **state) {
    (void)state;
    const struct {
        int extra_bytes;
        uint8_t flip;
        size_t key_count;
        const char *problem;
    } cases[] = {{-1, 0, 1, "is truncated"},
                 {1, 0, 1, "header is invalid"},
                 {0, 1, 1, "authentication failed"},
                 {0, 0, 0, "is encrypted"}};
    struct backup_archive *a = backup.archive;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_true(backup__seal(&(struct backup_keys){.count = 1}, "name",
                                 bytes_of_text("content"), &a->sealed));
        a->sealed.data[a->sealed.len - 1] ^= cases[i].flip;
        a->sealed.len += cases[i].extra_bytes;
        a->keys.count = cases[i].key_count;
        const char *problem =
            backup__unseal(&a->keys, "name", &a->sealed, &a->content, &a->protection);
        assert_contains(problem, cases[i].problem);
    }
}

static void an_entry_needs_a_known_type_a_mark_and_all_its_bytes(void **state) {
    (void)state;
    const struct {
        unsigned type;
        raft_index index;
        size_t cut_bytes;
    } cases[] = {{RAFT_ENTRY_CONFIGURATION, 1, 0},
                 {RAFT_ENTRY_CONFIGURATION + 1, 1, 0},
                 {0, 1, 0},
                 {RAFT_ENTRY_NOOP, 2, 0},
                 {RAFT_ENTRY_NOOP, 1, 1}};
    struct backup_buffer *segment = &backup.archive->content;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        segment->len = 0;
        assert_true(backup__put_mark(segment, &(struct backup_mark){.point.index = 1}));
        assert_true(
            backup__put_entry(segment, &(struct raft_entry){.index = cases[i].index,
                                                            .type = cases[i].type,
                                                            .payload = bytes_of_text("x")}));
        segment->len -= cases[i].cut_bytes;
        assert_int_equal(backup__next_entry(
                             &(struct backup_cursor){.rest = backup__bytes(segment)}),
                         i == 0);
    }
}

static enum status list_foreign_names(struct backup_storage *storage, const char *prefix,
                                      backup_name_visit *visit, void *context) {
    const char *const names[] = {"0000000000000001/", "0000000000000001/.upload-1",
                                 "0000000000000001.tar", "1000000000000old/x",
                                 "0000000000000002/future"};
    (void)storage, (void)prefix;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        assert_true(visit(context, names[i], 0));
    return STATUS_OK;
}

static void only_a_visible_file_in_a_clusters_folder_shows_a_cluster(void **state) {
    (void)state;
    backup.archive->storage->list = list_foreign_names;
    assert_int_equal(backup_count(BACKUP_OTHER), 1);
    assert_int_equal(backup.archive->notes.list->cluster_id, 2);
}

/* ---- The check of a bucket ------------------------------------------------------------------- */

static struct bucket { bool refuses_overwrites, refuses_gets, refuses_deletes, has_object; } bucket;

static enum status put(struct backup_storage *storage, const char *name, struct bytes bytes) {
    bool is_refused = bucket.has_object && bucket.refuses_overwrites;
    (void)storage, (void)name, (void)bytes;
    bucket.has_object = true;
    return is_refused ? STATUS_IO : STATUS_OK;
}

static enum status get(struct backup_storage *storage, const char *name,
                       struct backup_buffer *ret_bytes) {
    (void)storage, (void)name, (void)ret_bytes;
    return bucket.has_object && !bucket.refuses_gets ? STATUS_OK : STATUS_IO;
}

static enum status remove_object(struct backup_storage *storage, const char *name) {
    (void)storage, (void)name;
    bucket.has_object &= bucket.refuses_deletes;
    return bucket.refuses_deletes ? STATUS_IO : STATUS_OK;
}

static bool passes(struct bucket given, bool deletes) {
    struct backup_storage *storage = backup.archive->storage;
    storage->check = NULL;
    storage->put = put;
    storage->get = get;
    storage->remove = remove_object;
    bucket = given;
    return backup_check(backup.archive, deletes) == STATUS_OK;
}

static void a_bucket_must_permit_what_the_backup_will_do(void **state) {
    (void)state;
    assert_true(passes((struct bucket){0}, true));
    assert_false(bucket.has_object);
    assert_false(passes((struct bucket){.refuses_gets = true}, true));
    assert_false(passes((struct bucket){.refuses_deletes = true}, true));
    assert_true(passes((struct bucket){.refuses_deletes = true}, false));
    assert_false(passes((struct bucket){.refuses_overwrites = true, .has_object = true}, false));
    assert_contains(backup_problem(backup.archive), "cannot overwrite");
}

static void an_unreadable_heartbeat_or_label_fails_a_survey(void **state) {
    (void)state;
    struct backup_survey survey;
    char label[NAME_BYTES_MAX];
    backed_up_fill(backup.clusters, 1);
    backed_up_base(backup.clusters);
    backed_up_facts(backup.clusters, (struct node_facts){0});
    assert_false(passes((struct bucket){.refuses_gets = true, .refuses_overwrites = true}, true));
    assert_int_equal(backup_label(backup_listed(), 1, label), STATUS_IO);
    assert_int_equal(backup_visit(backup.archive, &(struct node_visit){.scope = NODE_SCOPE_ALL},
                                  &survey),
                     STATUS_IO);
    assert_false(survey.has_write_failed);
    assert_int_equal(backup_visit(backup.archive, &(struct node_visit){.written = {1, 1}}, &survey),
                     STATUS_IO);
    assert_true(survey.has_write_failed);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, backup_setup, backup_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_invalid_key_never_means_plaintext),
        TEST(a_url_is_never_guessed_or_cut),
        TEST(each_fault_of_an_object_is_named),
        TEST(an_entry_needs_a_known_type_a_mark_and_all_its_bytes),
        TEST(only_a_visible_file_in_a_clusters_folder_shows_a_cluster),
        TEST(a_bucket_must_permit_what_the_backup_will_do),
        TEST(an_unreadable_heartbeat_or_label_fails_a_survey),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
