#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gateway/budget.h"

static struct admission *admission;
static struct gateway__budget budget;
static struct gateway__claim claims[8];
static struct gateway__claim *last_granted;

static void on_grant(struct gateway__claim *claim) {
    last_granted = claim;
}

static bool claim(size_t index, size_t kib, bool is_list) {
    return gateway__budget_claim(&budget, &claims[index], kib * KIB,
                                 is_list ? GATEWAY__LISTS : GATEWAY__PAGES, 0);
}

static void release(size_t index) {
    gateway__budget_release(&budget, &claims[index]);
    (void)gateway__budget_run(&budget, 0);
}

/* Four clients hold 96 of 100 KiB. */
static int fill(void **state) {
    (void)state;
    admission = admission_new(800 * KIB);
    assert_int_equal(admission_limit(admission, ADMISSION_HTTP_PAGES), 100 * KIB);
    gateway__budget_init(&budget, admission, on_grant);
    for (admission_client i = 0; i < 8; i++)
        claims[i] = (struct gateway__claim){.entry.client = i};
    for (size_t i = 0; i < 4; i++)
        assert_true(claim(i, 24, false));
    return 0;
}

static int drop(void **state) {
    (void)state;
    admission_unref(admission);
    return 0;
}

static void claims_are_granted_in_order(void **state) {
    (void)state;
    assert_false(claim(4, 25, false));
    assert_false(claim(5, 4, false));
    release(0);
    assert_ptr_equal(last_granted, &claims[4]);
    assert_false(claims[5].is_granted);
    release(1);
    assert_ptr_equal(last_granted, &claims[5]);
}

static void a_list_waits_only_for_another(void **state) {
    (void)state;
    assert_true(claim(4, 110, true));
    assert_false(claim(5, 26, true));
    assert_true(claim(6, 4, false));
}

static void a_client_is_stalled_only_while_others_wait(void **state) {
    (void)state;
    claims[2].blocked_at_ms = 1;
    assert_null(gateway__budget_find_stalled(&budget, 1 + GATEWAY__STALL_MS));
    assert_false(claim(4, 25, false));
    assert_null(gateway__budget_find_stalled(&budget, GATEWAY__STALL_MS));
    assert_ptr_equal(gateway__budget_find_stalled(&budget, 1 + GATEWAY__STALL_MS), &claims[2]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(claims_are_granted_in_order, fill, drop),
        cmocka_unit_test_setup_teardown(a_list_waits_only_for_another, fill, drop),
        cmocka_unit_test_setup_teardown(a_client_is_stalled_only_while_others_wait, fill, drop),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
