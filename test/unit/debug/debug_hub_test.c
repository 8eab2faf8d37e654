/* The timeline, and what streams are given to send. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "debug/hub.h"

#include <stdio.h>

#define RUN 1763850000123

static struct hub hub;
static unsigned printed;

static void print_count(void *context, struct text_writer *w) {
    (void)context;
    text_put(w, "page ");
    text_put_u64(w, ++printed);
}

static void start(uint64_t interval_ms, uint64_t hurry_ms) {
    struct hub_config config = {.print = print_count,
                                .print_bytes_max = 64,
                                .interval_ms = interval_ms,
                                .hurry_ms = hurry_ms};
    printed = 0;
    memset(&hub, 0, sizeof hub);
    hub_init(&hub, &config, RUN);
}

static void tell(const char *text) {
    struct timeline_event event = {.unix_ms = 5, .kind = "leader"};
    snprintf(event.text, sizeof event.text, "%s", text);
    hub_tell(&hub, &event);
}

static void gives(struct hub_cursor *cursor, uint64_t now_ms, const char *text) {
    struct bytes piece = hub_next(&hub, cursor, now_ms);
    assert_non_null(memmem(piece.data, piece.len, text, strlen(text)));
}

/* ---- Streams --------------------------------------------------------------------------------- */

static void gives_all_events_and_then_the_status(void **state) {
    (void)state;
    start(1000, 100);
    tell("one");
    tell("two");
    struct hub_cursor cursor = hub_cursor_after(&hub, NULL);
    gives(&cursor, 0, "one");
    gives(&cursor, 0, "two");
    gives(&cursor, 0, "page 1");
    assert_int_equal(hub_next(&hub, &cursor, 999).len, 0);
    gives(&cursor, 1000, "page 2");
    hub_close(&hub);
}

static void goes_on_after_the_last_event_that_was_received(void **state) {
    (void)state;
    static const char *const cases[][2] = {
        {"1763850000123-1", "two"},
        {"1663850000123-2", "one"}, /* of an earlier run */
        {"1763850000123-3", "one"}, /* was never given */
        {"nonsense", "one"},
    };
    start(1000, 100);
    tell("one");
    tell("two");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct hub_cursor cursor = hub_cursor_after(&hub, cases[i][0]);
        gives(&cursor, 0, cases[i][1]);
    }
    hub_close(&hub);
}

static void prints_once_for_all_streams(void **state) {
    (void)state;
    start(1000, 100);
    for (uint64_t now_ms = 0; now_ms < 3; now_ms++)
        gives(&(struct hub_cursor){0}, now_ms, "page 1");
    assert_int_equal(printed, 1);
    hub_close(&hub);
}

static void hurries_when_something_has_happened(void **state) {
    (void)state;
    struct hub_cursor cursor = {0};
    start(1000, 100);
    gives(&cursor, 0, "page 1");
    tell("one");
    gives(&cursor, 1, "one");
    assert_int_equal(hub_next(&hub, &cursor, 99).len, 0);
    gives(&cursor, 100, "page 2");
    hub_close(&hub);
}

/* ---- The timeline ---------------------------------------------------------------------------- */

static void keeps_the_newest_events(void **state) {
    (void)state;
    static struct timeline timeline = {.run = RUN};
    struct timeline_event event = {.kind = "leader"};
    assert_null(timeline_after(&timeline, 0));
    for (uint64_t i = 0; i < TIMELINE_EVENTS + 5; i++)
        timeline_add(&timeline, &event);
    assert_int_equal(timeline_after(&timeline, 0)->number, 6);
    assert_int_equal(timeline_after(&timeline, 5)->number, 6);
    assert_int_equal(timeline_after(&timeline, 6)->number, 7);
    assert_int_equal(timeline_after(&timeline, TIMELINE_EVENTS + 4)->number, TIMELINE_EVENTS + 5);
    assert_null(timeline_after(&timeline, TIMELINE_EVENTS + 5));
}

/* As after a restart. */
static void takes_events_of_an_earlier_run_with_their_ids(void **state) {
    (void)state;
    static struct timeline timeline = {.run = RUN}, next = {.run = RUN + 5};
    uint8_t record[TIMELINE_RECORD_BYTES_MAX];
    struct timeline_event event = {.unix_ms = 5, .level = DEBUG_WARN, .kind = "leader"};
    memset(event.text, 'x', sizeof event.text - 1);
    timeline_add(&timeline, &event);
    size_t len = timeline_encode(timeline_after(&timeline, 0), record);
    assert_true(timeline_decode(bytes_of(record, len), &event));
    timeline_add(&next, &event);
    event.id[0] = '\0';
    timeline_add(&next, &event);
    assert_string_equal(timeline_after(&next, 0)->id, "1763850000123-1");
    assert_string_equal(timeline_after(&next, 0)->kind, "leader");
    assert_int_equal(strlen(timeline_after(&next, 0)->text), DEBUG_EVENT_BYTES_MAX - 1);
    assert_string_equal(timeline_after(&next, 1)->id, "1763850000128-2");
    assert_int_equal(timeline_number(&next, "1763850000123-1"), 1);
    while (len-- > 0)
        assert_false(timeline_decode(bytes_of(record, len), &event));
}

static void prints_an_event_as_one_line_of_json(void **state) {
    (void)state;
    char text[TIMELINE_PRINTED_BYTES_MAX + 1];
    struct timeline_event event = {.id = "1763850000123-17",
                                   .unix_ms = 1763850012000,
                                   .level = DEBUG_WARN,
                                   .kind = "leader"};
    strcpy(event.text, "a \"name\"\nwith a line");
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    timeline_print(&event, &w);
    text[w.len] = '\0';
    assert_string_equal(text, "event: timeline\nid: 1763850000123-17\n"
                              "data: {\"id\":\"1763850000123-17\",\"at_ms\":1763850012000,"
                              "\"level\":\"warn\",\"kind\":\"leader\","
                              "\"text\":\"a \\\"name\\\"\\nwith a line\"}\n\n");
    memset(event.text, 1, sizeof event.text - 1);
    w = text_writer_of(text, sizeof text);
    memset(event.id, 1, sizeof event.id - 1);
    timeline_print(&event, &w);
    assert_false(w.is_cut);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gives_all_events_and_then_the_status),
        cmocka_unit_test(goes_on_after_the_last_event_that_was_received),
        cmocka_unit_test(prints_once_for_all_streams),
        cmocka_unit_test(hurries_when_something_has_happened),
        cmocka_unit_test(keeps_the_newest_events),
        cmocka_unit_test(takes_events_of_an_earlier_run_with_their_ids),
        cmocka_unit_test(prints_an_event_as_one_line_of_json),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
