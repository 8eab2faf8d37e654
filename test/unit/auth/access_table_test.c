/* The table of reads may name more keys than were read, but never fewer. */
#include "auth/access_table.h"
#include "base/mix.h"
#include "base/prefix.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

constexpr uint64_t START_MS = 1'800'000'000'000;

static int set_up(void **state) {
    *state = calloc(1, sizeof(struct access_table));
    return *state == nullptr;
}

static int tear_down(void **state) {
    access_table_close(*state);
    free(*state);
    return 0;
}

static bool row_has(const struct access_row *row, struct bytes key) {
    const bool is_in_bounds = bytes_compare(row->first, key) <= 0 &&
                              (row->end.len == 0 || bytes_compare(key, row->end) < 0);
    return is_in_bounds &&
           (row->is_prefix ? has_prefix(key, row->key) : bytes_equal(key, row->key));
}

static void permit(struct access_table *table, const char *user, const char *key, const char *end) {
    access_rights_set(&table->rights, bytes_of_text(user),
                      &(struct kv_span){bytes_of_text(key), bytes_of_text(end)}, 1);
}

/* A user without permissions gets all. */
static bool read_from(struct access_table *table, const char *user, const char *address,
                      struct bytes key, uint64_t at_ms) {
    if (access_rights_find(&table->rights, bytes_of_text(user)) == nullptr)
        permit(table, user, "", "");
    struct access_row row = {.user = bytes_of_text(user),
                             .at_ms = at_ms,
                             .address = bytes_of_text(address)};
    assert_true(access_row_name(table, &row, &(struct kv_span){.key = key}));
    return access_table_add(table, &row);
}

static bool read_key(struct access_table *table, const char *user, const char *key,
                     uint64_t at_ms) {
    return read_from(table, user, "10.0.0.7", bytes_of_text(key), at_ms);
}

/* Whether a row of the user holds the key, and is not older than `at_ms`. */
static bool has_read(const struct access_record *record, const char *user, struct bytes key,
                     uint64_t at_ms) {
    for (size_t i = 0; i < record->row_count; i++) {
        const struct access_row *row = &record->rows[i];
        if (bytes_equal(row->user, bytes_of_text(user)) && row_has(row, key) && row->at_ms >= at_ms)
            return true;
    }
    return false;
}

/* The keys of up to three of these bytes, by their number; 0 is the empty one. */
constexpr size_t SMALL_KEYS = 1 + 5 + 25 + 125;

static struct bytes small_key(size_t number, uint8_t memory[static 3]) {
    static const uint8_t letters[] = {0, 1, '/', '0', 0xff};
    size_t len = 0;
    for (; number > 0; number = (number - 1) / sizeof letters)
        memory[len++] = letters[(number - 1) % sizeof letters];
    return bytes_of(memory, len);
}

static void without_known_permissions_a_row_holds_just_its_span(void **state) {
    uint8_t first[3], end[3], memory[3];
    for (size_t i = 0; i < SMALL_KEYS * SMALL_KEYS; i++) {
        const struct kv_span span = {small_key(i / SMALL_KEYS, first),
                                     small_key(i % SMALL_KEYS, end)};
        struct access_row row = {};
        const bool has_keys = access_row_name(*state, &row, &span);
        for (size_t k = 1; k < SMALL_KEYS; k++) {
            const struct bytes key = small_key(k, memory);
            assert_true(kv_span_contains(&span, key) == (has_keys && row_has(&row, key)));
        }
    }
}

static void a_later_page_has_the_row_of_its_folder(void **state) {
    struct access_row row = {.user = bytes_of_text("ann")};
    permit(*state, "ann", "shop/prod/", "shop/prod0");
    assert_true(access_row_name(*state, &row,
                                &(struct kv_span){bytes_of_text("shop/prod/m"),
                                                  bytes_of_text("shop/prod0")}));
    assert_true(row.is_prefix && bytes_equal(row.key, bytes_of_text("shop/prod/")));
    assert_int_equal(row.first.len, 0);
    assert_false(access_row_name(*state, &row, &(struct kv_span){}));
    assert_false(
        access_row_name(*state, &row, &(struct kv_span){bytes_of_text("b"), bytes_of_text("a")}));
}

static void a_long_key_becomes_its_prefix(void **state) {
    static const uint8_t key[KEY_BYTES_MAX + 1];
    struct access_row row = {};
    assert_true(access_row_name(*state, &row, &(struct kv_span){.key = bytes_of(key, sizeof key)}));
    assert_true(row.is_prefix && row.key.len == KEY_BYTES_MAX);
    assert_true(
        access_row_name(*state, &row, &(struct kv_span){.key = bytes_of(key, KEY_BYTES_MAX)}));
    assert_false(row.is_prefix);
}

static void merging_loses_no_read_and_no_time(void **state) {
    static const char *const users[] = {"a", "ab", "b"};
    uint64_t last_ms[3][SMALL_KEYS] = {}, random = 1;
    uint8_t memory[3];
    for (uint64_t at_ms = START_MS; at_ms < START_MS + 1000; at_ms++) {
        const size_t user = mix_next(&random) % 3, key = 1 + mix_next(&random) % (SMALL_KEYS - 1);
        (void)read_from(*state, users[user], "::1", small_key(key, memory), at_ms);
        last_ms[user][key] = at_ms;
        struct arena arena = {};
        const struct access_record record = access_table_copy(*state, &arena);
        assert_in_range(record.row_count, 1, 3 * ACCESS_USER_ROWS_MAX);
        for (size_t k = 1; k < SMALL_KEYS; k++)
            assert_true(last_ms[user][k] == 0 ||
                        has_read(&record, users[user], small_key(k, memory), last_ms[user][k]));
        for (size_t i = 1; i < record.row_count; i++)
            assert_true(!bytes_equal(record.rows[i - 1].user, record.rows[i].user) ||
                        bytes_compare(record.rows[i - 1].key, record.rows[i].key) <= 0);
        assert_int_equal(record.coverage.complete_since_ms, 0);
        arena_close(&arena);
    }
}

static bool is_readable(const struct kv_span *spans, size_t count, struct bytes key) {
    for (size_t i = 0; i < count; i++)
        if (kv_span_contains(&spans[i], key))
            return true;
    return false;
}

/* The reads are keys and ranges. The table then goes through its file. */
static void rows_hold_all_reads_and_stay_within_the_permissions(void **state) {
    static uint8_t file[64 * KIB];
    const struct kv_span spans[] = {{bytes_of("\0\1", 2), bytes_of_text("\1/")},
                                    {bytes_of_text("\1/0"), bytes_of_text("/0\1")},
                                    {bytes_of_text("0"), bytes_of_text("\xff\xff")}};
    bool was_read[SMALL_KEYS] = {};
    uint8_t first[3], end[3], memory[3];
    uint64_t random = 1;
    access_rights_set(&((struct access_table *)*state)->rights, bytes_of_text("ann"), spans, 3);
    for (size_t i = 0; i < 1000; i++) {
        struct kv_span span = {.key = small_key(1 + mix_next(&random) % (SMALL_KEYS - 1), first)};
        if (i % 4 == 0)
            span.end = small_key(mix_next(&random) % SMALL_KEYS, end);
        struct access_row row = {.user = bytes_of_text("ann"), .at_ms = START_MS};
        const struct access_rights *rights = &((struct access_table *)*state)->rights;
        if (access_readable_holding(access_rights_find(rights, row.user), &span) == nullptr ||
            !access_row_name(*state, &row, &span))
            continue;
        (void)access_table_add(*state, &row);
        for (size_t k = 1; k < SMALL_KEYS; k++)
            was_read[k] |= kv_span_contains(&span, small_key(k, memory));
    }
    struct wire_writer w = wire_writer_of(file, sizeof file);
    access_table_encode(*state, &w);
    access_table_close(*state);
    assert_true(access_table_decode(*state, bytes_of(file, w.len)));
    struct arena arena = {};
    const struct access_record record = access_table_copy(*state, &arena);
    assert_int_equal(record.row_count, ACCESS_USER_ROWS_MAX);
    for (size_t k = 1; k < SMALL_KEYS; k++) {
        const struct bytes key = small_key(k, memory);
        assert_true(has_read(&record, "ann", key, START_MS) ? is_readable(spans, 3, key)
                                                            : !was_read[k]);
    }
    arena_close(&arena);
}

static void a_full_table_drops_the_oldest_rows_that_cannot_merge(void **state) {
    struct access_table *table = *state;
    const struct kv_span spans[] = {{bytes_of_text("a"), bytes_of("a\0", 2)},
                                    {bytes_of_text("b"), bytes_of("b\0", 2)}};
    char user[32];
    for (size_t i = 0; i < ACCESS_ROWS_MAX / 2 + 10; i++) {
        (void)snprintf(user, sizeof user, "%05zu", i);
        access_rights_set(&table->rights, bytes_of_text(user), spans, 2);
        assert_true(read_key(table, user, "a", START_MS + i));
        assert_true(read_key(table, user, "b", START_MS + i));
    }
    struct arena arena = {};
    const struct access_record record = access_table_copy(table, &arena);
    for (size_t i = 0; i < record.row_count; i++)
        assert_false(record.rows[i].is_prefix);
    assert_int_equal(record.coverage.complete_since_ms, START_MS + 9);
    assert_int_equal(record.coverage.gap, ACCESS_FULL);
    arena_close(&arena);
}

static void a_merged_row_takes_no_read_once_its_user_has_lost_a_part_of_it(void **state) {
    char key[32];
    for (size_t i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof key, "%zu/key", i);
        (void)read_key(*state, "ann", key, START_MS);
    }
    permit(*state, "ann", "123/", "1230");
    assert_true(read_key(*state, "ann", "123/key", START_MS + 1));
    struct arena arena = {};
    const struct access_record record = access_table_copy(*state, &arena);
    assert_true(has_read(&record, "ann", bytes_of_text("123/key"), START_MS + 1));
    assert_false(has_read(&record, "ann", bytes_of_text("124/key"), START_MS + 1));
    arena_close(&arena);
}

static void a_line_repeats_after_an_hour_or_for_a_new_address(void **state) {
    const struct bytes key = bytes_of_text("pw");
    assert_true(read_key(*state, "ann", "pw", START_MS - 1));
    assert_false(read_key(*state, "ann", "pw", START_MS + ACCESS_LINE_MS - 2));
    assert_true(read_key(*state, "ann", "pw", START_MS + ACCESS_LINE_MS));
    assert_true(read_key(*state, "bob", "pw", START_MS + ACCESS_LINE_MS));
    assert_true(read_from(*state, "ann", "10.0.0.8", key, START_MS + ACCESS_LINE_MS));
    assert_false(read_from(*state, "ann", "10.0.0.8", key, START_MS + ACCESS_LINE_MS));
    assert_false(read_key(*state, "ann", "pw", START_MS + ACCESS_LINE_MS));
}

/* Returns the number of lines. */
static size_t poll_keys(struct access_table *table, size_t users, size_t keys, uint64_t at_ms) {
    char user[32], key[32];
    size_t lines = 0;
    for (size_t i = 0; i < users * keys; i++) {
        (void)snprintf(user, sizeof user, "%05zu", i / keys);
        (void)snprintf(key, sizeof key, "app/%zu", i % keys);
        lines += read_key(table, user, key, at_ms);
    }
    return lines;
}

static void a_full_table_merges_rows_that_are_in_use(void **state) {
    const struct access_table *table = *state;
    assert_in_range(poll_keys(*state, 1650, 10, START_MS), ACCESS_ROWS_MAX, 16500);
    (void)poll_keys(*state, 1650, 10, START_MS + 1);
    assert_int_equal(poll_keys(*state, 1650, 10, START_MS + 2), 0);
    assert_int_equal(table->count, ACCESS_ROWS_MAX);
    assert_int_equal(table->coverage.complete_since_ms, 0);
    assert_true(read_key(*state, "late", "pw", START_MS + 2 + ACCESS_OLD_MS));
    assert_int_equal(table->coverage.complete_since_ms, START_MS + 2);
}

static void a_dropped_row_is_a_gap(void **state) {
    const struct access_table *table = *state;
    assert_true(read_key(*state, "first", "pw", START_MS));
    (void)poll_keys(*state, ACCESS_ROWS_MAX - 1, 1, START_MS + 1);
    assert_int_equal(table->coverage.complete_since_ms, 0);
    assert_true(read_key(*state, "last", "pw", START_MS + 2));
    assert_int_equal(table->coverage.complete_since_ms, START_MS);
    assert_int_equal(table->coverage.gap, ACCESS_FULL);
}

static void long_names_stay_within_the_limit(void **state) {
    const struct access_table *table = *state;
    char name[KEY_BYTES_MAX + 1];
    for (size_t i = 0; i < ACCESS_NAME_BYTES_MAX / KEY_BYTES_MAX / 2 + 10; i++) {
        (void)snprintf(name, sizeof name, "%-480zu", i);
        assert_true(read_key(*state, name, name, START_MS));
        assert_in_range(table->name_bytes, 1, ACCESS_NAME_BYTES_MAX);
    }
    assert_int_equal(table->coverage.gap, ACCESS_FULL);
}

static void only_other_members_are_a_gap(void **state) {
    const struct access_table *table = *state;
    assert_true(access_table_set_members(*state, 5, START_MS));
    assert_false(access_table_set_members(*state, 5, START_MS + 1));
    assert_int_equal(table->coverage.complete_since_ms, START_MS);
    assert_true(access_table_set_members(*state, 6, START_MS + 2));
    access_table_note_gap(*state, START_MS + 1, ACCESS_FULL);
    assert_int_equal(table->coverage.complete_since_ms, START_MS + 2);
    assert_int_equal(table->coverage.gap, ACCESS_MEMBERS);
}

static void a_table_decodes_to_itself(void **state) {
    static uint8_t first[16 * KIB], second[16 * KIB];
    static struct access_table copy;
    struct wire_writer w = wire_writer_of(first, sizeof first);
    struct wire_writer again = wire_writer_of(second, sizeof second);
    assert_true(access_table_set_members(*state, 5, START_MS));
    (void)poll_keys(*state, 2, 100, START_MS);
    access_table_encode(*state, &w);
    assert_true(!w.has_failed && access_table_decode(&copy, bytes_of(first, w.len)));
    access_table_encode(&copy, &again);
    assert_true(bytes_equal(bytes_of(first, w.len), bytes_of(second, again.len)));
    access_table_close(&copy);
    assert_false(access_table_decode(&copy, bytes_of(first, w.len - 1)));
    access_table_close(&copy);
}

#define TABLE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TABLE_TEST(without_known_permissions_a_row_holds_just_its_span),
        TABLE_TEST(a_later_page_has_the_row_of_its_folder),
        TABLE_TEST(a_long_key_becomes_its_prefix),
        TABLE_TEST(merging_loses_no_read_and_no_time),
        TABLE_TEST(rows_hold_all_reads_and_stay_within_the_permissions),
        TABLE_TEST(a_full_table_drops_the_oldest_rows_that_cannot_merge),
        TABLE_TEST(a_merged_row_takes_no_read_once_its_user_has_lost_a_part_of_it),
        TABLE_TEST(a_line_repeats_after_an_hour_or_for_a_new_address),
        TABLE_TEST(a_full_table_merges_rows_that_are_in_use),
        TABLE_TEST(a_dropped_row_is_a_gap),
        TABLE_TEST(long_names_stay_within_the_limit),
        TABLE_TEST(only_other_members_are_a_gap),
        TABLE_TEST(a_table_decodes_to_itself),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
