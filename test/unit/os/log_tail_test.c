/* The last lines of the log. */
#include "os/log_tail.h"

#include "os/clock.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

/* Lines of the tests before are older than this. */
static uint64_t now_ms;
static uint64_t begun;

static int begin(void **state) {
    (void)state;
    now_ms += 1000000;
    begun = now_ms * 1000 - 1;
    return 0;
}

static void add(enum log_level level, const char *text) {
    log_tail_add(level, now_ms, text);
}

static void gives_lines_in_order_from_an_id_on(void **state) {
    (void)state;
    struct log_tail_line line;
    add(LOG_LEVEL_INFO, "first");
    add(LOG_LEVEL_WARN, "second"); /* in the same millisecond, and in the other ring */
    add(LOG_LEVEL_INFO, "third");
    assert_true(log_tail_next(begun, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "first");
    assert_int_equal(line.id, now_ms * 1000);
    assert_true(log_tail_next(line.id, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "second");
    assert_int_equal(line.level, LOG_LEVEL_WARN);
    assert_true(log_tail_next(line.id, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "third");
    assert_false(log_tail_next(line.id, LOG_LEVEL_DEBUG, &line));
}

static void leaves_out_lower_levels(void **state) {
    (void)state;
    struct log_tail_line line;
    add(LOG_LEVEL_INFO, "info");
    add(LOG_LEVEL_WARN, "warn");
    add(LOG_LEVEL_ERROR, "error");
    assert_true(log_tail_next(begun, LOG_LEVEL_WARN, &line));
    assert_string_equal(line.text, "warn");
    assert_true(log_tail_next(begun, LOG_LEVEL_ERROR, &line));
    assert_string_equal(line.text, "error");
}

static void keeps_warnings_in_a_flood_of_other_lines(void **state) {
    (void)state;
    struct log_tail_line line;
    add(LOG_LEVEL_INFO, "before");
    add(LOG_LEVEL_WARN, "warning");
    for (size_t i = 0; i < LOG_TAIL_LINES; i++)
        add(LOG_LEVEL_INFO, "flood");
    assert_true(log_tail_next(begun, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "warning");
    assert_true(log_tail_next(line.id, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "flood");
}

static void keeps_the_order_when_the_clock_is_set_back(void **state) {
    (void)state;
    struct log_tail_line line;
    add(LOG_LEVEL_INFO, "before");
    log_tail_add(LOG_LEVEL_INFO, now_ms - 5000, "after");
    assert_true(log_tail_next(now_ms * 1000, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "after");
}

/* Through the logger, whose lines bear the time of the wall. */
static void has_what_the_logger_writes(void **state) {
    (void)state;
    struct log_tail_line line;
    char name[1000];
    memset(name, 'n', sizeof name);
    name[sizeof name - 1] = '\0';
    uint64_t before = clock_unix_ms() * 1000 - 1;
    log_debug("not on");
    log_warn("an event", log_u64("count", 7), log_text("why", "two words"));
    log_warn("a long one", log_text("name", name), log_u64("left_out", 1));
    assert_true(log_tail_next(before, LOG_LEVEL_DEBUG, &line));
    assert_string_equal(line.text, "an event count=7 why=\"two words\"");
    assert_true(log_tail_next(line.id, LOG_LEVEL_DEBUG, &line));
    assert_memory_equal(line.text, "a long one name=\"nnn", 20);
    assert_string_equal(line.text + strlen(line.text) - strlen("…\"…"), "…\"…");
}

static void *add_many(void *context) {
    (void)context;
    for (size_t i = 0; i < 10000; i++)
        add(LOG_LEVEL_ERROR, "the same text, always whole");
    return NULL;
}

static void gives_whole_lines_while_others_write(void **state) {
    (void)state;
    struct log_tail_line line = {.id = begun};
    pthread_t threads[2];
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, add_many, NULL), 0);
    for (size_t i = 0; i < 10000; i++)
        if (log_tail_next(line.id, LOG_LEVEL_ERROR, &line))
            assert_string_equal(line.text, "the same text, always whole");
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
}

#define TEST(name) cmocka_unit_test_setup(name, begin)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(gives_lines_in_order_from_an_id_on),
        TEST(leaves_out_lower_levels),
        TEST(keeps_warnings_in_a_flood_of_other_lines),
        TEST(keeps_the_order_when_the_clock_is_set_back),
        TEST(gives_whole_lines_while_others_write),
        TEST(has_what_the_logger_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
