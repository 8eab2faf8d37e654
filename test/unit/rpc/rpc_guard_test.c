/* Which growth of memory looks like an attack: that of streams which are reset, and not that of
 * messages which are kept. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/server/call.h"

static uint64_t cpu_ms;

static size_t note_after(uint64_t used_cpu_ms, struct rpc__baseline *baseline, size_t bytes,
                         uint64_t message_bytes) {
    cpu_ms += used_cpu_ms;
    return rpc__guard_note(baseline, (struct rpc__sample){bytes, message_bytes, cpu_ms}, 20);
}

/* A tick of a server that uses a whole core. */
static size_t note(struct rpc__baseline *baseline, size_t bytes, uint64_t message_bytes) {
    return note_after(50, baseline, bytes, message_bytes);
}

/* A server that has 30 MB for a while. */
static struct rpc__baseline given_a_calm_server(uint64_t message_bytes) {
    struct rpc__baseline baseline = {0};
    for (int i = 0; i < 200; i++)
        (void)note(&baseline, 30 * MIB, message_bytes);
    return baseline;
}

static void streams_that_are_reset_explain_no_growth(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    assert_int_equal(note(&baseline, 130 * MIB, 0), 100 * MIB);
    assert_int_equal(rpc__guard_unexplained(&baseline, 0), 100 * MIB);
}

/* The disk was slow: nothing arrives while what had arrived before is written and applied. */
static void messages_explain_growth_that_comes_after_them(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(7 * MIB);
    (void)note(&baseline, 90 * MIB, 67 * MIB);
    assert_int_equal(note(&baseline, 230 * MIB, 67 * MIB), 140 * MIB);
    assert_int_equal(rpc__guard_unexplained(&baseline, 67 * MIB), 0);
}

static void old_messages_explain_nothing(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (int i = 0; i < 200; i++)
        (void)note(&baseline, 30 * MIB, 500 * MIB);
    (void)note(&baseline, 230 * MIB, 500 * MIB);
    assert_in_range(rpc__guard_unexplained(&baseline, 500 * MIB), 199 * MIB, 200 * MIB);
}

/* Every other tick finds the process throttled. */
static void slow_growth_adds_up_if_cpu_time_is_short(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    size_t grown_bytes = 0;
    for (size_t bytes = 30 * MIB; bytes <= 180 * MIB; bytes += 512 * KIB) {
        grown_bytes += note_after(5, &baseline, bytes, 0);
        grown_bytes += note_after(0, &baseline, bytes, 0);
    }
    assert_int_equal(grown_bytes, 150 * MIB);
    assert_int_equal(rpc__guard_unexplained(&baseline, 0), 150 * MIB);
}

static void the_same_growth_is_ordinary_on_a_whole_core(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (size_t bytes = 30 * MIB; bytes <= 180 * MIB; bytes += 512 * KIB)
        assert_int_equal(note(&baseline, bytes, 0), 0);
    assert_in_range(rpc__guard_unexplained(&baseline, 0), 0, 9 * MIB);
}

/* As with slow uploads, which must not be blamed when memory is low. */
static void slow_growth_does_not_add_up_in_periods_of_one_tick(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (size_t bytes = 30 * MIB; bytes <= 180 * MIB; bytes += 512 * KIB)
        assert_int_equal(rpc__guard_note(&baseline, (struct rpc__sample){bytes, 0, cpu_ms}, 1), 0);
    assert_in_range(rpc__guard_unexplained(&baseline, 0), 0, 9 * MIB);
}

static void memory_that_rises_and_falls_does_not_hold_the_baseline(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (size_t i = 0; i < 400; i++) {
        (void)note_after(1, &baseline, (200 + i % 4) * MIB, 0);
        if (i >= 300)
            assert_in_range(rpc__guard_unexplained(&baseline, 0), 0, 4 * MIB);
    }
}

static void an_idle_server_forgets_growth_and_messages(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (int i = 0; i < 200; i++)
        (void)note_after(0, &baseline, 130 * MIB, 500 * MIB);
    (void)note(&baseline, 330 * MIB, 500 * MIB);
    assert_in_range(rpc__guard_unexplained(&baseline, 500 * MIB), 199 * MIB, 201 * MIB);
}

static void messages_after_an_idle_time_explain_later_growth(void **state) {
    (void)state;
    struct rpc__baseline baseline = given_a_calm_server(0);
    for (int i = 0; i < 19; i++)
        (void)note_after(0, &baseline, 30 * MIB, 0);
    (void)note(&baseline, 30 * MIB, 60 * MIB);
    (void)note(&baseline, 230 * MIB, 60 * MIB);
    assert_int_equal(rpc__guard_unexplained(&baseline, 60 * MIB), 0);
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
        cmocka_unit_test(slow_growth_adds_up_if_cpu_time_is_short),
        cmocka_unit_test(the_same_growth_is_ordinary_on_a_whole_core),
        cmocka_unit_test(slow_growth_does_not_add_up_in_periods_of_one_tick),
        cmocka_unit_test(memory_that_rises_and_falls_does_not_hold_the_baseline),
        cmocka_unit_test(an_idle_server_forgets_growth_and_messages),
        cmocka_unit_test(messages_after_an_idle_time_explain_later_growth),
        cmocka_unit_test(a_client_that_only_watches_is_not_blamed),
        cmocka_unit_test(untouched_allocations_do_not_hide_freed_memory),
        cmocka_unit_test(unmapped_responses_do_not_hide_freed_memory),
        cmocka_unit_test(a_trim_that_would_return_nothing_is_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
