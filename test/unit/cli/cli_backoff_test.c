/* When a refusal is news, and how far the retries after it are apart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "phalanx/client/backoff.h"

#define DENIED 7
#define WRONG_PASSWORD 3
#define MINUTE_MS ((uint64_t)60000)

static void costly_attempts_end_up_about_a_minute_apart(void **state) {
    (void)state;
    assert_in_range(cli_backoff_costly_ms(0), 1500, 3000);
    assert_in_range(cli_backoff_costly_ms(MINUTE_MS), MINUTE_MS / 2, MINUTE_MS);
    assert_in_range(cli_backoff_costly_ms(1000 * MINUTE_MS), MINUTE_MS / 2, MINUTE_MS);
}

static void a_refusal_lasts_although_the_reads_before_it_succeed(void **state) {
    (void)state;
    struct cli_refusal refusal = {0};
    assert_false(cli_refusal_stands(&refusal));
    assert_true(cli_refusal_note(&refusal, DENIED, MINUTE_MS));
    assert_false(cli_refusal_note(&refusal, DENIED, 2 * MINUTE_MS));
    assert_true(cli_refusal_stands(&refusal));
    cli_refusal_note_success(&refusal, 3 * MINUTE_MS);
    assert_false(cli_refusal_stands(&refusal));
    assert_false(cli_refusal_note(&refusal, DENIED, 3 * MINUTE_MS + 1000));
    assert_int_equal(refusal.since_ms, MINUTE_MS);
}

static void another_reason_or_a_time_of_service_makes_a_refusal_new(void **state) {
    (void)state;
    struct cli_refusal refusal = {0};
    assert_true(cli_refusal_note(&refusal, DENIED, MINUTE_MS));
    assert_true(cli_refusal_note(&refusal, WRONG_PASSWORD, 2 * MINUTE_MS));
    cli_refusal_note_success(&refusal, 3 * MINUTE_MS);
    cli_refusal_note_success(&refusal, 4 * MINUTE_MS);
    assert_true(cli_refusal_note(&refusal, WRONG_PASSWORD, 4 * MINUTE_MS));
    assert_int_equal(refusal.since_ms, 4 * MINUTE_MS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(costly_attempts_end_up_about_a_minute_apart),
        cmocka_unit_test(a_refusal_lasts_although_the_reads_before_it_succeed),
        cmocka_unit_test(another_reason_or_a_time_of_service_makes_a_refusal_new),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
