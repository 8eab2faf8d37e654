#include "os/busy_poll.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define BEGIN_US ((uint64_t)1000000)

/* Events that arrive after these waits for a second. Returns how many waits began with polling. */
static size_t count_polls(struct busy_poll *poll, uint64_t *now_us, const uint64_t *waits_us,
                          size_t count) {
    size_t polls = 0;
    for (uint64_t i = 0, end_us = *now_us + 1000000; *now_us < end_us; i++) {
        polls += busy_poll_is_worthwhile(poll, *now_us);
        busy_poll_note_wait(poll, *now_us, *now_us + waits_us[i % count]);
        *now_us += waits_us[i % count];
    }
    return polls;
}

static void polls_for_a_client_whose_requests_follow_each_other(void **state) {
    (void)state;
    struct busy_poll poll = {0};
    uint64_t now_us = BEGIN_US;
    assert_in_range(count_polls(&poll, &now_us, (const uint64_t[]){200}, 1), 4950, 5000);
}

static void does_not_poll_for_the_bursts_of_a_light_load(void **state) {
    (void)state;
    const uint64_t waits_us[] = {1000, 5, 5, 300, 5, 5, 300, 5, 5, 300, 5, 5};
    struct busy_poll poll = {0};
    uint64_t now_us = BEGIN_US;
    assert_int_equal(count_polls(&poll, &now_us, waits_us, sizeof waits_us / sizeof *waits_us), 0);
}

static void stops_when_the_client_does(void **state) {
    (void)state;
    struct busy_poll poll = {0};
    uint64_t now_us = BEGIN_US;
    count_polls(&poll, &now_us, (const uint64_t[]){200}, 1);
    assert_int_equal(count_polls(&poll, &now_us, (const uint64_t[]){2000}, 1), 1);
}

static void rests_only_after_a_yield_to_another_program(void **state) {
    (void)state;
    struct busy_poll poll = {0};
    uint64_t now_us = BEGIN_US;
    count_polls(&poll, &now_us, (const uint64_t[]){200}, 1);
    busy_poll_note_yield(&poll, now_us - 300, now_us);
    assert_true(busy_poll_is_worthwhile(&poll, now_us));
    busy_poll_note_yield(&poll, now_us - 3000, now_us);
    assert_int_equal(count_polls(&poll, &now_us, (const uint64_t[]){200}, 1), 0);
    assert_true(busy_poll_is_worthwhile(&poll, now_us));
}

static bool never(void *looks) {
    ++*(size_t *)looks;
    return false;
}

static void a_process_that_has_not_enabled_it_never_polls(void **state) {
    (void)state;
    struct busy_poll poll = {.busy_since_us = 1};
    size_t looks = 0;
    assert_false(busy_poll_await(&poll, never, &looks));
    assert_int_equal(looks, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(polls_for_a_client_whose_requests_follow_each_other),
        cmocka_unit_test(does_not_poll_for_the_bursts_of_a_light_load),
        cmocka_unit_test(stops_when_the_client_does),
        cmocka_unit_test(rests_only_after_a_yield_to_another_program),
        cmocka_unit_test(a_process_that_has_not_enabled_it_never_polls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
