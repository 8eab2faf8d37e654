/* Which bodies of a 2xx response count as a receipt. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "monitor/receipt.h"

static void a_refusal_with_a_good_status_is_no_receipt(void **state) {
    (void)state;
    const char *const bodies[] = {"OK (not found)", "OK (rate limited)\n",
                                  "{\"ok\": false, \"msg\": \"Monitor not found or not active.\"}",
                                  "\n<!DOCTYPE html>\n<html lang=\"en\">", "<html><body>Log in"};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++)
        assert_non_null(monitor__find_refusal(bytes_of_text(bodies[i])));
}

static void any_other_body_is_one(void **state) {
    (void)state;
    const char *const bodies[] = {"", "OK", "OK\n", "Created", "{\"ok\":true}", "OK (", "Got it!"};
    for (size_t i = 0; i < sizeof bodies / sizeof bodies[0]; i++)
        assert_null(monitor__find_refusal(bytes_of_text(bodies[i])));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_with_a_good_status_is_no_receipt),
        cmocka_unit_test(any_other_body_is_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
