/* Time series: what is kept, for how long, and what is read of it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "series/sample.h"
#include "series/series.h"

#include <stdio.h>
#include <stdlib.h>

#define START_MS ((uint64_t)1763850000000)
#define MINUTE_MS ((uint64_t)60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

#define POINTS_MAX 4000

static struct series *series;
static struct node_report report;
static struct series_sample *points;
static size_t count;
static uint8_t file[SERIES_BYTES];

static size_t figure_of(const struct series_figure *table, const char *key) {
    for (size_t i = 0; table[i].key; i++)
        if (strcmp(table[i].key, key) == 0)
            return i;
    fail_msg("no figure %s", key);
    return 0;
}

/* Of a member in a point that was read. */
static uint64_t figure(size_t point, uint64_t identity, const char *key) {
    const struct series_member *member = series_find(&points[point], identity);
    return member ? member->figures[figure_of(series_member_figures, key)] : NODE_UNKNOWN;
}

static void fill_member(size_t index) {
    struct node_member *member = &report.members[index];
    *member = (struct node_member){.identity = 0xa0 + index, .is_connected = true};
    snprintf(member->name, sizeof member->name, "node-%zu", index);
    snprintf(member->digest.region, sizeof member->digest.region, "region-%zu", index);
    member->digest.trip_count = report.member_count - 1;
    for (size_t to = 0, trip = 0; to < report.member_count; to++)
        if (to != index)
            member->digest.trips[trip++] = (struct node_trip){.identity = 0xa0 + to, .us = 1000};
}

static void have_members(size_t members) {
    report = (struct node_report){.unix_ms = START_MS, .member_count = members};
    for (size_t i = 0; i < members; i++)
        fill_member(i);
}

static int begin(void **state) {
    (void)state;
    series = series_new();
    points = calloc(POINTS_MAX, sizeof *points);
    assert_non_null(series);
    assert_non_null(points);
    memset(file, 0, sizeof file);
    have_members(3);
    return 0;
}

static int end(void **state) {
    (void)state;
    series_free(series);
    free(points);
    return 0;
}

static void add_at(uint64_t at_ms) {
    struct series_sample sample;
    report.unix_ms = at_ms;
    series_sample_of(&(struct node_status){0}, &report, &sample);
    series_add(series, &sample);
}

/* Samples in which all figures of a busy cluster change. */
static void run_slowly_until(uint64_t until_ms, uint64_t step_ms) {
    uint64_t seed = 1;
    for (uint64_t at_ms = report.unix_ms + step_ms; at_ms <= until_ms; at_ms += step_ms) {
        for (size_t i = 0; i < report.member_count; i++) {
            struct node_digest *digest = &report.members[i].digest;
            seed = seed * 6364136223846793005 + 1;
            digest->log.last += 2000 + (seed >> 54);
            digest->log.commit = digest->log.applied = digest->log.last - (seed >> 60);
            digest->writes_per_1000s = 1000000 + (seed >> 44);
            digest->reads_per_1000s = 2000000 + (seed >> 43);
            digest->commit_p99_us = 3000 + (seed >> 52);
            digest->sync_p99_us = 1000 + (seed >> 53);
            digest->memory_bytes = 50000000 + (seed >> 50) * 4096;
            digest->resources.cpu_millicores = 200 + (seed >> 56);
            digest->resources.disk_free_bytes = 40000000000 + (seed >> 50) * 4096;
            for (size_t trip = 0; trip < digest->trip_count; trip++)
                digest->trips[trip].us = 900 + (seed >> 54) + trip;
        }
        add_at(at_ms);
    }
}

static void run_until(uint64_t until_ms) {
    run_slowly_until(until_ms, SERIES_SAMPLE_MS);
}

static void read_range(uint64_t from_ms, uint64_t until_ms, size_t points_max) {
    const struct series_range range = {from_ms, until_ms, points_max};
    count = series_read(series, &range, points);
    assert_true(count <= points_max);
    for (size_t i = 1; i < count; i++)
        assert_true(points[i].at_ms > points[i - 1].at_ms);
}

/* ---- What is kept -------------------------------------------------------------------------- */

static void returns_what_was_added(void **state) {
    (void)state;
    struct node_digest *digest = &report.members[1].digest;
    digest->role = NODE_LEADER;
    digest->log.last = 1291;
    digest->commit_p99_us = NODE_UNKNOWN;
    add_at(START_MS);
    digest->commit_p99_us = 4000;
    digest->trips[0].us = 1;
    add_at(START_MS + 2000);
    read_range(START_MS, START_MS + 2000, 1000);
    assert_int_equal(count, 2);
    assert_string_equal(points[0].members[1].name, "node-1");
    assert_string_equal(points[0].members[1].region, "region-1");
    assert_int_equal(figure(0, 0xa1, "state"), NODE_LEADER);
    assert_int_equal(figure(0, 0xa1, "last"), 1291);
    assert_int_equal(figure(0, 0xa1, "commit_p99_ms"), NODE_UNKNOWN);
    assert_int_equal(figure(1, 0xa1, "commit_p99_ms"), 4000);
    assert_int_equal(points[0].members[1].trips_us[0], 1000);
    assert_int_equal(points[1].members[1].trips_us[0], 1);
    assert_int_equal(points[1].members[1].trips_us[1], NODE_UNKNOWN); /* to itself */
}

static void keeps_an_hour_of_the_largest_cluster(void **state) {
    (void)state;
    have_members(MEMBERS_MAX);
    run_until(START_MS + 3 * HOUR_MS);
    read_range(START_MS + 2 * HOUR_MS, START_MS + 3 * HOUR_MS, POINTS_MAX);
    assert_true(count >= HOUR_MS / SERIES_SAMPLE_MS);
}

static void keeps_days_by_the_minute(void **state) {
    (void)state;
    have_members(5);
    run_slowly_until(START_MS + 9 * DAY_MS, MINUTE_MS / 4);
    uint64_t end_ms = START_MS + 9 * DAY_MS;
    assert_true(series_oldest_ms(series) <= end_ms - 5 * DAY_MS);
    read_range(end_ms - 5 * DAY_MS, end_ms - 5 * DAY_MS + HOUR_MS, POINTS_MAX);
    assert_in_range(count, 59, 61);
    for (size_t i = 0; i < count; i++)
        assert_false(points[i].follows_a_gap);
}

/* ---- Several samples as one ---------------------------------------------------------------- */

static void folds_each_figure_in_its_way(void **state) {
    (void)state;
    struct node_digest *digest = &report.members[0].digest;
    for (unsigned i = 0; i < 4; i++) {
        digest->writes_per_1000s = 1000 * i; /* 0, 1000, 2000, 3000 */
        digest->sync_p99_us = i == 1 ? 9000 : 10;
        digest->is_ready = i != 2;
        digest->term = 5 + i;
        add_at(START_MS + i * 2000);
    }
    read_range(START_MS, START_MS + 6000, 1);
    assert_int_equal(count, 1);
    assert_int_equal(points[0].at_ms, START_MS + 6000);
    assert_in_range(figure(0, 0xa0, "writes_per_s"), 1499, 1501);
    assert_int_equal(figure(0, 0xa0, "sync_p99_ms"), 9000);
    assert_int_equal(figure(0, 0xa0, "ready"), false);
    assert_int_equal(figure(0, 0xa0, "term"), 8);
}

static void returns_no_more_points_than_wanted(void **state) {
    (void)state;
    run_until(START_MS + 2 * HOUR_MS);
    for (size_t wanted = 1; wanted <= 600; wanted = wanted * 3 + 1) {
        read_range(START_MS + HOUR_MS / 7, START_MS + 2 * HOUR_MS, wanted);
        assert_in_range(count, wanted - wanted / 8, wanted);
    }
}

/* ---- Clocks and gaps ----------------------------------------------------------------------- */

static void marks_where_the_node_did_not_run(void **state) {
    (void)state;
    run_until(START_MS + MINUTE_MS);
    report.unix_ms += 5 * MINUTE_MS;
    run_until(START_MS + 7 * MINUTE_MS);
    read_range(START_MS, START_MS + 7 * MINUTE_MS, 1000);
    size_t gaps = 0;
    for (size_t i = 0; i < count; i++)
        if (points[i].follows_a_gap) {
            assert_true(points[i].at_ms - points[i - 1].at_ms > 5 * MINUTE_MS);
            gaps++;
        }
    assert_int_equal(gaps, 1);
}

static void shows_the_newest_samples_after_the_clock_was_set_back(void **state) {
    (void)state;
    report.members[0].digest.term = 1;
    run_until(START_MS + 2 * HOUR_MS);
    report.members[0].digest.term = 2;
    report.unix_ms = START_MS + HOUR_MS;
    run_until(START_MS + HOUR_MS + 10 * MINUTE_MS);
    read_range(START_MS, START_MS + 2 * HOUR_MS, 120);
    assert_true(points[count - 1].at_ms == START_MS + HOUR_MS + 10 * MINUTE_MS);
    assert_int_equal(figure(0, 0xa0, "term"), 1);
    assert_int_equal(figure(count - 1, 0xa0, "term"), 2);
    read_range(START_MS + HOUR_MS + MINUTE_MS, START_MS + 2 * HOUR_MS, 1000);
    assert_int_equal(figure(0, 0xa0, "term"), 2);
}

/* A clock that is years ahead for a while, as of a machine whose battery is empty. */
static void survives_a_clock_that_was_ahead(void **state) {
    (void)state;
    run_until(START_MS + 10 * MINUTE_MS);
    report.unix_ms = START_MS + 9999 * DAY_MS;
    run_until(START_MS + 9999 * DAY_MS + 10 * MINUTE_MS);
    report.unix_ms = START_MS + 20 * MINUTE_MS;
    run_until(START_MS + 30 * MINUTE_MS);
    read_range(START_MS, START_MS + 30 * MINUTE_MS, 1000);
    assert_in_range(count, 590, 600);
    assert_true(points[count - 1].at_ms == START_MS + 30 * MINUTE_MS);
}

static void ignores_a_report_that_it_has(void **state) {
    (void)state;
    add_at(START_MS);
    add_at(START_MS);
    read_range(START_MS, START_MS, 10);
    assert_int_equal(count, 1);
    assert_int_equal(points[0].count, 1);
}

/* ---- Members ------------------------------------------------------------------------------- */

static void tells_a_member_from_the_one_that_took_its_name(void **state) {
    (void)state;
    report.members[2].digest.term = 1;
    add_at(START_MS);
    report.members[2].identity = 0xb2;
    report.members[2].digest.term = 2;
    add_at(START_MS + 2000);
    read_range(START_MS, START_MS + 2000, 10);
    assert_int_equal(figure(0, 0xa2, "term"), 1);
    assert_int_equal(figure(0, 0xb2, "term"), NODE_UNKNOWN);
    assert_int_equal(figure(1, 0xa2, "term"), NODE_UNKNOWN);
    assert_int_equal(figure(1, 0xb2, "term"), 2);
}

static void knows_nothing_of_a_member_that_is_silent(void **state) {
    (void)state;
    report.members[1].digest.term = 7;
    report.members[1].digest_age_ms = 60000;
    report.members[1].is_connected = false;
    report.members[2].digest_age_ms = NODE_UNKNOWN;
    add_at(START_MS);
    read_range(START_MS, START_MS, 1);
    assert_int_equal(figure(0, 0xa1, "term"), NODE_UNKNOWN);
    assert_int_equal(figure(0, 0xa1, "connected"), false);
    assert_int_equal(figure(0, 0xa2, "term"), NODE_UNKNOWN);
    assert_int_equal(points[0].members[1].trips_us[0], NODE_UNKNOWN);
    assert_int_equal(points[0].members[0].trips_us[1], 1000);
}

/* ---- In a file ----------------------------------------------------------------------------- */

/* Returns the bytes that were written. */
static size_t save(void) {
    static struct series_piece piece;
    size_t written = 0;
    while (series_take_piece(series, &piece)) {
        memcpy(file + piece.offset, piece.data, piece.len);
        written += piece.len;
    }
    return written;
}

static bool restart(void) {
    series_free(series);
    series = series_new();
    assert_non_null(series);
    memcpy(series_memory(series), file, sizeof file);
    return series_resume(series);
}

static void goes_on_after_a_restart(void **state) {
    (void)state;
    run_until(START_MS + HOUR_MS);
    (void)save();
    assert_true(restart());
    run_until(START_MS + 2 * HOUR_MS);
    (void)save();
    assert_true(restart());
    read_range(START_MS, START_MS + 2 * HOUR_MS, POINTS_MAX);
    assert_int_equal(count, 2 * HOUR_MS / SERIES_SAMPLE_MS);
}

/* A node that restarts all the time does not lose the minutes in which it did. */
static void keeps_minutes_that_saw_restarts(void **state) {
    (void)state;
    have_members(SERIES_MEMBERS_MAX);
    while (report.unix_ms < START_MS + 15 * MINUTE_MS) {
        run_until(report.unix_ms + 3 * MINUTE_MS / 4);
        (void)save();
        assert_true(restart());
    }
    run_until(START_MS + 2 * HOUR_MS);
    read_range(START_MS, START_MS + 15 * MINUTE_MS, POINTS_MAX);
    assert_in_range(count, 14, 16); /* by now these are in the minutes alone */
}

static void writes_only_what_is_new(void **state) {
    (void)state;
    assert_true(save() > 0);
    for (unsigned i = 1; i < 1000; i++) {
        add_at(START_MS + i * SERIES_SAMPLE_MS);
        assert_in_range(save(), 1, 1500);
        assert_int_equal(save(), 0);
    }
    series_renew(series);
    memset(file, 0, sizeof file);
    assert_true(save() > 1500);
    assert_true(restart());
    read_range(START_MS, START_MS + HOUR_MS, POINTS_MAX);
    assert_int_equal(count, 999);
}

static void begins_anew_with_a_file_of_another_format(void **state) {
    (void)state;
    run_until(START_MS + MINUTE_MS);
    (void)save();
    file[16] ^= 1; /* the number of the format */
    assert_false(restart());
    assert_int_equal(series_oldest_ms(series), 0);
    run_until(START_MS + 2 * MINUTE_MS);
    (void)save();
    assert_true(restart());
    assert_int_equal(series_oldest_ms(series), START_MS + MINUTE_MS + SERIES_SAMPLE_MS);
}

/* Each damaged place costs a block at most, and nothing else is ever read. */
static void reads_only_what_was_written_of_a_damaged_file(void **state) {
    (void)state;
    run_until(START_MS + 6 * HOUR_MS);
    (void)save();
    for (size_t at = 5000, places = 0; places < 20; at += 104729, places++)
        file[at % SERIES_BYTES] ^= 0x40;
    assert_true(restart());
    read_range(START_MS, START_MS + 6 * HOUR_MS, POINTS_MAX);
    assert_true(count > POINTS_MAX / 2);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(points[i].member_count, 3);
        assert_in_range(figure(i, 0xa1, "memory_bytes"), 50000000, 50000000 + (4096 << 14));
    }
}

static void count_event(void *context, struct bytes event) {
    size_t *counted = context;
    char text[16];
    snprintf(text, sizeof text, "event %zu", ++*counted);
    assert_true(bytes_equal(event, bytes_of_text(text)));
}

static void keeps_events(void **state) {
    (void)state;
    size_t counted = 0;
    series_add_note(series, SERIES_EVENTS, bytes_of_text("event 1"));
    (void)save();
    assert_true(restart());
    series_add_note(series, SERIES_EVENTS, bytes_of_text("event 2"));
    series_each_note(series, SERIES_EVENTS, count_event, &counted);
    assert_int_equal(counted, 2);
}

/* ---- Bytes --------------------------------------------------------------------------------- */

static void encodes_the_largest_sample_in_its_bounds(void **state) {
    (void)state;
    static struct series_sample largest, none;
    static uint8_t record[SAMPLE_BYTES_MAX];
    memset(&largest, 0x55, sizeof largest);
    largest.member_count = SERIES_MEMBERS_MAX;
    for (size_t i = 0; i < SERIES_MEMBERS_MAX; i++) {
        largest.members[i].name[NAME_BYTES_MAX - 1] = '\0';
        largest.members[i].region[SHORT_NAME_BYTES_MAX - 1] = '\0';
    }
    size_t len = sample_encode(&largest, &none, record, sizeof record);
    static struct series_sample decoded;
    assert_true(sample_decode(bytes_of(record, len), &decoded));
    for (size_t i = 0; i < SERIES_MEMBERS_MAX; i++) {
        const struct series_member *got = &decoded.members[i], *wanted = &largest.members[i];
        assert_int_equal(got->identity, wanted->identity);
        assert_string_equal(got->name, wanted->name);
        assert_string_equal(got->region, wanted->region);
        assert_memory_equal(got->figures, wanted->figures, sizeof got->figures);
        assert_memory_equal(got->trips_us, wanted->trips_us, sizeof got->trips_us);
    }
    for (size_t cut = 0; cut < len; cut++)
        assert_false(sample_decode(bytes_of(record, cut), &decoded));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(returns_what_was_added),
        TEST(keeps_an_hour_of_the_largest_cluster),
        TEST(keeps_days_by_the_minute),
        TEST(folds_each_figure_in_its_way),
        TEST(returns_no_more_points_than_wanted),
        TEST(marks_where_the_node_did_not_run),
        TEST(shows_the_newest_samples_after_the_clock_was_set_back),
        TEST(survives_a_clock_that_was_ahead),
        TEST(ignores_a_report_that_it_has),
        TEST(tells_a_member_from_the_one_that_took_its_name),
        TEST(knows_nothing_of_a_member_that_is_silent),
        TEST(goes_on_after_a_restart),
        TEST(keeps_minutes_that_saw_restarts),
        TEST(writes_only_what_is_new),
        TEST(begins_anew_with_a_file_of_another_format),
        TEST(reads_only_what_was_written_of_a_damaged_file),
        TEST(keeps_events),
        TEST(encodes_the_largest_sample_in_its_bounds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
