/* The escapes of a URL. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/percent.h"

static void decodes_each_escape_once_and_keeps_other_signs(void **state) {
    (void)state;
    char text[] = "a%20b%2f%C3%bc+%2500%zz%4";
    assert_true(percent_decode(text));
    assert_string_equal(text, "a b/\xc3\xbc+%00%zz%4");
    assert_true(percent_decode((char[]){""}));
}

static void a_zero_byte_never_cuts_the_text(void **state) {
    (void)state;
    char text[] = "/health%00/x";
    assert_false(percent_decode(text));
    assert_string_equal(text, "/health%00/x");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(decodes_each_escape_once_and_keeps_other_signs),
        cmocka_unit_test(a_zero_byte_never_cuts_the_text),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
