/* The formats of a date. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/date.h"

static void prints_a_moment_in_each_format(void **state) {
    (void)state;
    const uint64_t at_ms = 1772357400050;
    char text[DATE_TEXT_BYTES];
    assert_string_equal(date_print(text, at_ms), "2026-03-01T09:30:00Z");
    assert_string_equal(date_print_ms(text, at_ms), "2026-03-01T09:30:00.050Z");
    assert_string_equal(date_print_basic(text, at_ms), "20260301T093000Z");
    assert_string_equal(date_print_http(text, at_ms), "Sun, 01 Mar 2026 09:30:00 GMT");
}

static void the_last_moment_fits(void **state) {
    (void)state;
    char text[DATE_TEXT_BYTES];
    assert_string_equal(date_print_ms(text, UINT64_MAX), "584556019-04-03T14:25:51.615Z");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(prints_a_moment_in_each_format),
        cmocka_unit_test(the_last_moment_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
