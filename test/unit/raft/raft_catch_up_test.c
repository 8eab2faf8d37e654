/* When a peer has caught up. */
#include "raft/catch_up.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define TIMEOUT_MS 1000

struct story {
    struct raft_log log;
    struct raft_catch_up catch_up;
    raft_index match_index;
    uint64_t now_ms;
};

static void follow(struct story *s) {
    raft__catch_up_follow(&s->catch_up, &s->log, s->match_index, s->now_ms, TIMEOUT_MS);
}

static void append(struct story *s, uint64_t bytes) {
    s->log.last_index++;
    s->log.appended_bytes += bytes;
    follow(s);
}

static void acknowledge(struct story *s, uint64_t after_ms, raft_index index) {
    s->now_ms += after_ms;
    s->match_index = index;
    follow(s);
}

static bool is_done(const struct story *s) {
    return raft__catch_up_is_done(&s->catch_up, &s->log, s->now_ms, TIMEOUT_MS);
}

static struct story given_caught_up(void) {
    struct story s = {0};
    append(&s, 10);
    acknowledge(&s, 1, 1);
    assert_true(is_done(&s));
    return s;
}

/* The leader does not know how large the entries from before its start are. */
static void a_new_peer_needs_all_of_the_log(void **state) {
    (void)state;
    struct story s = {.log.last_index = 400};
    follow(&s);
    assert_false(is_done(&s));
    acknowledge(&s, 10, 399);
    assert_false(is_done(&s));
    acknowledge(&s, 42000, 400);
    assert_true(is_done(&s));
}

static void one_small_entry_that_waits_too_long_is_enough(void **state) {
    (void)state;
    struct story s = given_caught_up();
    s.now_ms += 60000; /* idle time does not count */
    append(&s, 10);
    s.now_ms += TIMEOUT_MS;
    assert_true(is_done(&s));
    s.now_ms++;
    assert_false(is_done(&s));
}

static void a_peer_that_stays_seconds_behind_has_not_caught_up(void **state) {
    (void)state;
    struct story s = given_caught_up();
    append(&s, 10);
    append(&s, 10);
    acknowledge(&s, 3000, 2);
    assert_false(is_done(&s));
    append(&s, 10);
    acknowledge(&s, 10, 3);
    assert_true(is_done(&s));
}

static void a_burst_must_fit_the_pace_that_the_peer_has_shown(void **state) {
    (void)state;
    struct story s = given_caught_up();
    append(&s, 40 * MIB);
    assert_false(is_done(&s));
    acknowledge(&s, 500, 2);
    append(&s, 40 * MIB);
    assert_true(is_done(&s));
    acknowledge(&s, 42000, 3);
    append(&s, 40 * MIB);
    assert_false(is_done(&s));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_new_peer_needs_all_of_the_log),
        cmocka_unit_test(one_small_entry_that_waits_too_long_is_enough),
        cmocka_unit_test(a_peer_that_stays_seconds_behind_has_not_caught_up),
        cmocka_unit_test(a_burst_must_fit_the_pace_that_the_peer_has_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
