#include "phalanx/keys/edit/json_syntax.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void accepts_every_kind_of_value(void **state) {
    static const char *const texts[] = {
        "{}",
        " [ ]\r\n",
        "[0, -0.5, 1e9, 2E-3, true, false, null]",
        "{\"a\": {\"b\": [[], {}]}, \"\": \"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e9 \xc3\xa9\"}",
    };
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        assert_true(cli_json_is_document(bytes_of_text(texts[i])));
}

static void refuses_typing_mistakes(void **state) {
    static const char *const texts[] = {
        "",          "{",           "[1,]",       "{\"a\": 1,}", "{'a': 1}",  "{a: 1}",
        "{\"a\" 1}", "[1 2]",       "[01]",       "[1.]",        "[.5]",      "[-]",
        "[1e]",      "[NaN]",       "[True]",     "[] []",       "[] // why", "[\"a\nb\"]",
        "[\"\\q\"]", "[\"\\u12\"]", "[\"\xff\"]", "[\"open]",    "[1}",
    };
    size_t line = 0;
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (cli_json_is_valid(bytes_of_text(texts[i]), &line))
            fail_msg("accepted: %s", texts[i]);
    assert_false(cli_json_is_valid(bytes_of("[]", 3), &line));
}

static void names_the_line_of_the_error(void **state) {
    size_t line = 0;
    (void)state;
    assert_false(cli_json_is_valid(bytes_of_text("{\n\"a\": 1\n\"b\": 2\n}"), &line));
    assert_int_equal(line, 3);
}

static void a_number_is_valid_but_no_document(void **state) {
    size_t line = 0;
    (void)state;
    assert_true(cli_json_is_valid(bytes_of_text("8080"), &line));
    assert_false(cli_json_is_document(bytes_of_text("8080")));
}

static void deep_nesting_does_not_overflow_the_stack(void **state) {
    static char brackets[1 << 20];
    (void)state;
    memset(brackets, '[', sizeof brackets);
    assert_false(cli_json_is_document(bytes_of(brackets, sizeof brackets)));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(accepts_every_kind_of_value),
        cmocka_unit_test(refuses_typing_mistakes),
        cmocka_unit_test(names_the_line_of_the_error),
        cmocka_unit_test(a_number_is_valid_but_no_document),
        cmocka_unit_test(deep_nesting_does_not_overflow_the_stack),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
