/* The file that keeps the history of a node's figures. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "debug/history_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char folder[] = "/tmp/phalanx-history-XXXXXX";
static char path[64];
static struct history_file file;
static struct series *series;
static struct series_piece piece;

static int begin(void **state) {
    (void)state;
    strcpy(folder + strlen(folder) - 6, "XXXXXX");
    assert_non_null(mkdtemp(folder));
    snprintf(path, sizeof path, "%s/history", folder);
    series = series_new();
    assert_non_null(series);
    history_file_init(&file, path);
    return 0;
}

static int end(void **state) {
    (void)state;
    history_file_close(&file);
    series_free(series);
    (void)unlink(path); /* it may be gone */
    assert_int_equal(rmdir(folder), 0);
    return 0;
}

static void save(void) {
    while (series_take_piece(series, &piece))
        assert_int_equal(history_file_write(&file, &piece), STATUS_OK);
}

static void open_again(void) {
    history_file_close(&file);
    series_free(series);
    series = series_new();
    assert_non_null(series);
    history_file_load(&file, series);
}

static void count_event(void *context, struct bytes event) {
    assert_true(bytes_equal(event, bytes_of_text("it happened")));
    ++*(unsigned *)context;
}

static void has_events(unsigned wanted) {
    unsigned count = 0;
    series_each_note(series, SERIES_EVENTS, count_event, &count);
    assert_int_equal(count, wanted);
}

static void keeps_what_was_saved(void **state) {
    (void)state;
    struct stat info;
    history_file_load(&file, series); /* there is none yet */
    series_add_note(series, SERIES_EVENTS, bytes_of_text("it happened"));
    save();
    assert_int_equal(stat(path, &info), 0);
    assert_int_equal(info.st_size, SERIES_BYTES); /* from the start */
    open_again();
    has_events(1);
    series_add_note(series, SERIES_EVENTS, bytes_of_text("it happened"));
    save();
    open_again();
    has_events(2);
}

static void begins_anew_when_the_file_is_cut(void **state) {
    (void)state;
    series_add_note(series, SERIES_EVENTS, bytes_of_text("it happened"));
    save();
    assert_int_equal(truncate(path, SERIES_BYTES - 1), 0);
    open_again();
    has_events(0);
    series_add_note(series, SERIES_EVENTS, bytes_of_text("it happened"));
    save();
    open_again();
    has_events(1);
}

static void opens_a_file_without_the_states(void **state) {
    (void)state;
    series_add_note(series, SERIES_EVENTS, bytes_of_text("it happened"));
    save();
    assert_int_equal(truncate(path, SERIES_STATES_AT), 0);
    open_again();
    series_add_note(series, SERIES_STATES, bytes_of_text("a state"));
    save();
    open_again();
    has_events(1);
}

static void says_why_it_cannot_write(void **state) {
    (void)state;
    assert_int_equal(rmdir(folder), 0);
    assert_true(series_take_piece(series, &piece));
    assert_int_equal(history_file_write(&file, &piece), STATUS_IO);
    assert_int_equal(mkdir(folder, 0700), 0);
    series_renew(series);
    save();
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(keeps_what_was_saved),
        TEST(begins_anew_when_the_file_is_cut),
        TEST(opens_a_file_without_the_states),
        TEST(says_why_it_cannot_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
