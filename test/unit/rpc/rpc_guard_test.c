/* Which growth of memory looks like an attack: that of streams which are reset, and not that of
 * messages which are kept. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/server/call.h"

/* A server that has 30 MB for a while. */
static struct rpc__guard given_a_calm_server(uint64_t message_bytes) {
    struct rpc__guard guard = {0};
    for (int i = 0; i < 200; i++)
        (void)rpc__guard_note(&guard, 30 * MIB, message_bytes);
    return guard;
}

static void streams_that_are_reset_explain_no_growth(void **state) {
    (void)state;
    struct rpc__guard guard = given_a_calm_server(0);
    assert_int_equal(rpc__guard_note(&guard, 130 * MIB, 0), 100 * MIB);
    assert_int_equal(rpc__guard_unexplained(&guard, 0), 100 * MIB);
}

/* The disk was slow: nothing arrives while what had arrived before is written and applied. */
static void messages_explain_growth_that_comes_after_them(void **state) {
    (void)state;
    struct rpc__guard guard = given_a_calm_server(7 * MIB);
    (void)rpc__guard_note(&guard, 90 * MIB, 67 * MIB);
    assert_int_equal(rpc__guard_note(&guard, 230 * MIB, 67 * MIB), 140 * MIB);
    assert_int_equal(rpc__guard_unexplained(&guard, 67 * MIB), 0);
}

static void old_messages_explain_nothing(void **state) {
    (void)state;
    struct rpc__guard guard = given_a_calm_server(0);
    for (int i = 0; i < 200; i++)
        (void)rpc__guard_note(&guard, 30 * MIB, 500 * MIB);
    (void)rpc__guard_note(&guard, 230 * MIB, 500 * MIB);
    assert_in_range(rpc__guard_unexplained(&guard, 500 * MIB), 199 * MIB, 200 * MIB);
}

/* Its window updates and pings never become messages. */
static void a_client_that_only_watches_is_not_blamed(void **state) {
    (void)state;
    assert_false(rpc__guard_is_guilty(2 * KIB, 60 * MIB, 10 * MIB));
    assert_true(rpc__guard_is_guilty(MIB, 60 * MIB, 10 * MIB));
    assert_false(rpc__guard_is_guilty(MIB, 60 * MIB, 70 * MIB));
}

/* In MiB: resident, allocated and free. */
static bool trims(struct rpc__heap trimmed, struct rpc__heap now) {
    return rpc__guard_is_worth_a_trim(&trimmed, &now, 16);
}

static void untouched_allocations_do_not_hide_freed_memory(void **state) {
    (void)state;
    assert_true(trims((struct rpc__heap){5, 32, 45}, (struct rpc__heap){50, 32, 45}));
}

static void unmapped_responses_do_not_hide_freed_memory(void **state) {
    (void)state;
    assert_true(trims((struct rpc__heap){405, 132, 20}, (struct rpc__heap){105, 32, 120}));
}

static void a_trim_that_would_return_nothing_is_left_out(void **state) {
    (void)state;
    assert_false(trims((struct rpc__heap){50, 32, 120}, (struct rpc__heap){51, 33, 119}));
    assert_false(trims((struct rpc__heap){5, 32, 2}, (struct rpc__heap){37, 32, 2}));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(streams_that_are_reset_explain_no_growth),
        cmocka_unit_test(messages_explain_growth_that_comes_after_them),
        cmocka_unit_test(old_messages_explain_nothing),
        cmocka_unit_test(a_client_that_only_watches_is_not_blamed),
        cmocka_unit_test(untouched_allocations_do_not_hide_freed_memory),
        cmocka_unit_test(unmapped_responses_do_not_hide_freed_memory),
        cmocka_unit_test(a_trim_that_would_return_nothing_is_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
