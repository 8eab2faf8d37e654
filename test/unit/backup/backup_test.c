/* The archive's format, times, marks, and merging that is interrupted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "backup/agreement.h"
#include "backup/internal.h"
#include "backup/marks.h"
#include "backup/settings.h"
#include "backup/times.h"
#include "support/temporary.h"

#include <stdio.h>

#define NOON_MS UINT64_C(1777636800000) /* 2026-05-01 */

static void reads_times_as_operators_write_them(void **state) {
    static const struct {
        const char *text;
        uint64_t at_ms; /* 0: invalid */
    } cases[] = {
        {"2026-05-01T12:00:00Z", NOON_MS},
        {"2026-05-01 17:30:00.25+05:30", NOON_MS + 250},
        {"2026-05-01t12:00:00.123456789z", NOON_MS + 123},
        {"10m ago", NOON_MS - 600000},
        {"10m", NOON_MS - 600000},
        {"1h30m ago", NOON_MS - 5400000},
        {"2 days ago", NOON_MS - 172800000},
        {"2026-05-01T12:00:00", 0},
        {"2026-02-30T12:00:00Z", 0},
        {"2026-05-01", 0},
        {"10", 0},
        {"10 ago", 0},
        {"1 month ago", 0},
        {"-1m ago", 0},
        {"9999w ago", 0},
        {"", 0},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint64_t at_ms = 0;
        assert_int_equal(backup_parse_time(cases[i].text, NOON_MS, &at_ms), cases[i].at_ms != 0);
        assert_int_equal(at_ms, cases[i].at_ms);
    }
}

static void addresses_a_bucket_as_its_provider_expects(void **state) {
    static const char *const cases[][3] = {
        {"", "data/a/", "https://data.s3.eu-west-1.amazonaws.com"},
        {"", "our.data/a", "https://s3.eu-west-1.amazonaws.com/our.data"},
        {"https://fly.storage.tigris.dev", "data/a", "https://data.fly.storage.tigris.dev"},
        {"http://127.0.0.1:9000/\r", "data/a", "http://127.0.0.1:9000/data"},
    };
    struct backup_bucket bucket;
    struct failure failure;
    (void)state;
    assert_int_equal(unsetenv("AWS_ENDPOINT_URL_S3") | unsetenv("AWS_S3_FORCE_PATH_STYLE"), 0);
    assert_int_equal(setenv("AWS_REGION", "eu-west-1", true), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(setenv("AWS_ENDPOINT_URL", cases[i][0], true), 0);
        assert_int_equal(backup__read_bucket(cases[i][1], &bucket, &failure), STATUS_OK);
        assert_string_equal(bucket.url, cases[i][2]);
        assert_string_equal(bucket.prefix, "a/");
    }
}

static void finds_any_changed_byte_of_an_object(void **state) {
    struct backup_buffer sealed = {0};
    struct backup_buffer content = {0};
    struct bytes text = bytes_of_text("a secret value");
    enum backup_protection protection;
    (void)state;
    for (struct backup_keys keys = {0}; keys.count < 2; keys.count++) {
        assert_true(backup__seal(&keys, "name", text, &sealed));
        assert_int_equal(memmem(sealed.data, sealed.len, text.data, text.len) == NULL, keys.count);
        assert_null(backup__unseal(&keys, "name", &sealed, &content, &protection));
        assert_true(bytes_equal(backup__bytes(&content), text));
        for (size_t i = 0; i < sealed.len; i++) {
            assert_true(backup__seal(&keys, "name", text, &sealed));
            sealed.data[i] ^= 1;
            assert_non_null(backup__unseal(&keys, "name", &sealed, &content, &protection));
        }
    }
    free(sealed.data);
    free(content.data);
}

static void dates_entries_to_the_second_during_an_outage_of_two_hours(void **state) {
    static struct backup_marks marks;
    const raft_index count = 72000;
    (void)state;
    for (raft_index i = 1; i <= count; i++)
        backup__marks_add(&marks, &(struct backup_mark){.point = {.index = i, .at_ms = 100 * i}});
    for (raft_index i = 1; i <= count; i++) {
        const struct backup_mark *mark = backup__marks_find(&marks, i);
        assert_in_range(mark->point.at_ms, 100 * i, 100 * i + 1000);
        assert_in_range(mark->late_ms, mark->point.at_ms - 100 * i, 1000);
    }
    backup__marks_drop(&marks, count);
    assert_int_equal(marks.count, 1);
    assert_int_equal(marks.shift, 0);
}

/* ---- Members ------------------------------------------------------------------------------- */

/* Each member is a list of keys as digits, with "@" for another URL; "?" has not reported. */
static enum backup_verdict judge(const char *const members[3]) {
    static struct node_report report;
    struct failure problem;
    report = (struct node_report){.member_count = 3};
    for (size_t i = 0; i < report.member_count; i++) {
        struct node_member *member = &report.members[i];
        struct node_archive *archive = &member->digest.archive;
        member->is_voter = member->is_connected = archive->has_settings = true;
        member->digest_age_ms = *members[i] == '?' ? NODE_UNKNOWN : 0;
        archive->destination = strchr(members[i], '@') != NULL;
        for (const char *key = members[i]; *key >= '0' && *key <= '9'; key++)
            archive->key_ids[archive->key_count++] = (uint64_t)*key;
    }
    return backup__compare_members(&report, &problem).verdict;
}

static void lets_a_member_upload_what_most_can_read(void **state) {
    static const struct {
        const char *members[3];
        enum backup_verdict of_first;
    } cases[] = {
        {{"", "", ""}, BACKUP_AGREES},       {{"1", "1", "2"}, BACKUP_AGREES},
        {{"2", "1", "1"}, BACKUP_DIFFERS},   {{"1", "2", "3"}, BACKUP_TIED},
        {{"", "", "1"}, BACKUP_DIFFERS},     {{"1", "", ""}, BACKUP_AGREES},
        {{"21", "12", "12"}, BACKUP_AGREES}, {{"21", "1", "1"}, BACKUP_DIFFERS},
        {{"1@", "1", "1"}, BACKUP_DIFFERS},  {{"1", "1", "1@"}, BACKUP_AGREES},
        {{"", "", "?"}, BACKUP_UNDECIDED},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(judge(cases[i].members), cases[i].of_first);
}

/* ---- Merging ------------------------------------------------------------------------------- */

static struct backup_storage real;
static unsigned calls_left;

static enum status put_or_fail(struct backup_storage *storage, const char *name,
                               struct bytes bytes) {
    return calls_left-- > 0 ? real.put(storage, name, bytes) : STATUS_IO;
}

static enum status remove_or_fail(struct backup_storage *storage, const char *name) {
    return calls_left-- > 0 ? real.remove(storage, name) : STATUS_IO;
}

/* Two entries, so that it overlaps with the next segment. */
static void write_segment(struct backup_archive *a, raft_index first) {
    const struct backup_object object = {.cluster_id = 1,
                                         .kind = BACKUP_LOG,
                                         .first = first,
                                         .end.index = first + 1};
    a->content.len = 0;
    assert_true(backup__put_mark(&a->content, &(struct backup_mark){.point = object.end}));
    for (raft_index i = first; i <= object.end.index; i++)
        assert_true(backup__put_entry(&a->content,
                                      &(struct raft_entry){.index = i, .type = RAFT_ENTRY_NOOP}));
    assert_int_equal(backup__write(a, &object, backup__bytes(&a->content)), STATUS_OK);
}

/* As a set of bits. Each segment must hold all that its name says, in order. */
static uint64_t archived_entries(struct backup_archive *a) {
    uint64_t entries = 0;
    assert_int_equal(backup_list(a, 1), STATUS_OK);
    for (size_t i = 0; i < a->count; i++) {
        raft_index next = a->objects[i].first;
        assert_int_equal(backup__read(a, &a->objects[i]), STATUS_OK);
        for (struct backup_cursor c = {.rest = backup__bytes(&a->content)}; backup__next_entry(&c);)
            if (c.entry.index == next)
                entries |= UINT64_C(1) << next++;
        assert_int_equal(next, a->objects[i].end.index + 1);
    }
    return entries;
}

static void merging_keeps_every_entry_wherever_it_is_interrupted(void **state) {
    const struct temporary *temporary = *state;
    enum status status = STATUS_IO;
    for (unsigned calls = 0; status != STATUS_OK; calls++) {
        char url[BACKUP_URL_BYTES_MAX];
        struct backup_archive *a;
        struct failure failure;
        (void)snprintf(url, sizeof url, "file://%.900s/%u", temporary->path, calls);
        assert_int_equal(backup_open(&(struct backup_location){.url = url}, NULL, &a, &failure),
                         STATUS_OK);
        for (raft_index first = 1; first <= 8; first++)
            write_segment(a, first);
        write_segment(a, 20); /* after a gap */
        uint64_t entries = archived_entries(a);
        real = *a->storage;
        a->storage->put = put_or_fail;
        a->storage->remove = remove_or_fail;
        calls_left = calls;
        status = backup__merge(a, 0);
        assert_int_equal(archived_entries(a), entries);
        assert_int_equal(status == STATUS_OK, a->count == 2);

        /* Retries upload no second pack, and the first that may delete finishes the merge. */
        size_t count = a->count + (calls == 0);
        a->storage->put = real.put;
        for (int retry = 0; retry < 3 && status != STATUS_OK; retry++) {
            calls_left = 0;
            assert_int_equal(backup__merge(a, 0), STATUS_IO);
            assert_int_equal(archived_entries(a), entries);
            assert_int_equal(a->count, count);
        }
        a->storage->remove = real.remove;
        assert_int_equal(backup__merge(a, 0), STATUS_OK);
        assert_int_equal(archived_entries(a), entries);
        assert_int_equal(a->count, 2);
        backup_close(a);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reads_times_as_operators_write_them),
        cmocka_unit_test(addresses_a_bucket_as_its_provider_expects),
        cmocka_unit_test(finds_any_changed_byte_of_an_object),
        cmocka_unit_test(dates_entries_to_the_second_during_an_outage_of_two_hours),
        cmocka_unit_test(lets_a_member_upload_what_most_can_read),
        cmocka_unit_test_setup_teardown(merging_keeps_every_entry_wherever_it_is_interrupted,
                                        temporary_setup, temporary_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
