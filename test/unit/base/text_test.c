/* Bounded, escaped text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/text.h"

static char text[64];

static const char *ended(struct text_writer *w) {
    w->data[w->len] = '\0';
    return w->data;
}

static void writes_each_type(void **state) {
    (void)state;
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    text_put_u64(&w, UINT64_MAX);
    text_put(&w, " ");
    text_put_i64(&w, INT64_MIN);
    text_put(&w, " ");
    text_put_bool(&w, false);
    assert_string_equal(ended(&w), "18446744073709551615 -9223372036854775808 false");
    w = text_writer_of(text, sizeof text - 1);
    text_put_hex(&w, 0xbeef);
    assert_string_equal(ended(&w), "000000000000beef");
}

static void ends_at_the_first_piece_that_does_not_fit(void **state) {
    (void)state;
    struct text_writer w = text_writer_of(text, 6);
    text_put(&w, "four");
    text_put(&w, "five!");
    assert_true(w.is_cut);
    text_put(&w, "1"); /* would fit, but the text has ended */
    assert_string_equal(ended(&w), "four");
}

static void fills_its_memory_to_the_last_byte(void **state) {
    (void)state;
    struct text_writer w = text_writer_of(text, 4);
    text_put(&w, "four");
    text_put(&w, "");
    assert_false(w.is_cut);
    assert_int_equal(w.len, 4);
}

static void quotes_all_or_nothing(void **state) {
    (void)state;
    struct text_writer w = text_writer_of(text, 7);
    text_put_quoted(&w, bytes_of_text("a\"b"));
    assert_false(w.is_cut);
    assert_string_equal(ended(&w), "\"a\\\"b\"");
    w = text_writer_of(text, 5);
    text_put_quoted(&w, bytes_of_text("a\"b"));
    assert_true(w.is_cut);
    assert_int_equal(w.len, 0);
}

static void says_how_much_of_the_source_it_escaped(void **state) {
    (void)state;
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    assert_int_equal(text_put_escaped(&w,
                                      bytes_of_text("ab\x01"
                                                    "cd"),
                                      8),
                     3);
    assert_string_equal(ended(&w), "ab\\u0001");
    w = text_writer_of(text, sizeof text - 1);
    assert_int_equal(text_put_escaped(&w,
                                      bytes_of_text("ab\x01"
                                                    "cd"),
                                      7),
                     2);
    assert_false(w.is_cut);
}

static void knows_valid_utf8(void **state) {
    (void)state;
    static const struct {
        const char *source;
        size_t length;
    } rows[] = {
        {"a", 1},
        {"\x7f", 1},
        {"é", 2},
        {"€", 3},
        {"🙂", 4},
        {"\xf4\x8f\xbf\xbf", 4},
        {"\x80", 0},
        {"\xc1\xbf", 0},
        {"\xc3", 0},
        {"\xc3(", 0},
        {"\xe0\x9f\xbf", 0},
        {"\xed\xa0\x80", 0},
        {"\xe2\x82(", 0},
        {"\xf0\x8f\xbf\xbf", 0},
        {"\xf4\x90\x80\x80", 0},
        {"\xf5\x80\x80\x80", 0},
        {"\xff", 0},
        {"", 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal(text_utf8_length(bytes_of_text(rows[i].source)), rows[i].length);
}

static void utf8_refuses_overlong_forms_surrogates_and_beyond(void **state) {
    (void)state;
    assert_true(
        text_is_utf8(bytes_of_text("\x7f\xc2\x80\xdf\xbf\xe0\xa0\x80\xed\x9f\xbf\xee\x80\x80"
                                   "\xef\xbf\xbf\xf0\x90\x80\x80\xf4\x8f\xbf\xbf")));
    const char *const wrong[] = {"\x80",
                                 "\xbf",
                                 "\xc0\x80",
                                 "\xc1\xbf",
                                 "\xc2",
                                 "\xc2\x7f",
                                 "\xe0\x9f\xbf",
                                 "\xe0\xa0",
                                 "\xed\xa0\x80",
                                 "\xed\xbf\xbf",
                                 "\xf0\x8f\xbf\xbf",
                                 "\xf4\x90\x80\x80",
                                 "\xf5\x80\x80\x80",
                                 "\xff",
                                 "\xe1\x80\xc0"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(text_is_utf8(bytes_of_text(wrong[i])));
}

static void rounds_durations_for_people(void **state) {
    (void)state;
    static const struct {
        uint64_t s;
        const char *text;
    } rows[] = {{0, "0 s"},    {99, "99 s"},      {100, "2 min"},    {5999, "100 min"},
                {6000, "2 h"}, {359999, "100 h"}, {360000, "4 days"}};
    char room[TEXT_DURATION_BYTES];
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(text_print_duration(room, rows[i].s * 1000), rows[i].text);
    assert_string_equal(text_print_duration(room, 1), "1 s");
    assert_non_null(text_print_duration(room, UINT64_MAX)); /* fits */
}

static void says_how_long_something_took(void **state) {
    (void)state;
    struct {
        uint64_t us;
        const char *text;
    } rows[] = {{0, "0 ms"},          {212000, "212 ms"},    {999999, "999 ms"},
                {1000000, "1.0 s"},   {10516000, "10.5 s"},  {99999999, "99.9 s"},
                {100000000, "2 min"}, {7200000000ull, "2 h"}};
    char room[TEXT_DURATION_BYTES];
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(text_print_latency(room, rows[i].us), rows[i].text);
    assert_non_null(text_print_latency(room, UINT64_MAX)); /* fits */
}

static void says_sizes_in_units_that_fit(void **state) {
    (void)state;
    struct {
        uint64_t bytes;
        const char *text;
    } rows[] = {{0, "0 B"},
                {999, "999 B"},
                {1000, "1 kB"},
                {999999, "999 kB"},
                {2714000, "2.7 MB"},
                {1050000000, "1.0 GB"},
                {UINT64_MAX, "18446744.0 TB"}};
    char room[TEXT_SIZE_BYTES];
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(text_print_size(room, rows[i].bytes), rows[i].text);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes_each_type),
        cmocka_unit_test(ends_at_the_first_piece_that_does_not_fit),
        cmocka_unit_test(fills_its_memory_to_the_last_byte),
        cmocka_unit_test(quotes_all_or_nothing),
        cmocka_unit_test(says_how_much_of_the_source_it_escaped),
        cmocka_unit_test(knows_valid_utf8),
        cmocka_unit_test(utf8_refuses_overlong_forms_surrogates_and_beyond),
        cmocka_unit_test(rounds_durations_for_people),
        cmocka_unit_test(says_how_long_something_took),
        cmocka_unit_test(says_sizes_in_units_that_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
