#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gateway/budget.h"

static struct gateway__budget budget;
static struct gateway__claim claims[8];
static struct gateway__claim *last_granted;

static void on_grant(struct gateway__claim *claim) {
    last_granted = claim;
}

/* Four claims hold 96 of 100 bytes. */
static int fill(void **state) {
    (void)state;
    gateway__budget_init(&budget, 100, on_grant);
    for (size_t i = 0; i < 8; i++)
        claims[i] = (struct gateway__claim){0};
    for (size_t i = 0; i < 4; i++)
        assert_true(gateway__budget_claim(&budget, &claims[i], 24));
    return 0;
}

static void claims_are_granted_in_order(void **state) {
    (void)state;
    assert_false(gateway__budget_claim(&budget, &claims[4], 25));
    assert_false(gateway__budget_claim(&budget, &claims[5], 4));
    gateway__budget_release(&budget, &claims[0]);
    assert_ptr_equal(last_granted, &claims[4]);
    assert_false(claims[5].is_granted);
    gateway__budget_release(&budget, &claims[1]);
    assert_ptr_equal(last_granted, &claims[5]);
}

static void a_huge_response_waits_only_for_another(void **state) {
    (void)state;
    assert_true(gateway__budget_claim(&budget, &claims[4], 1000));
    assert_false(gateway__budget_claim(&budget, &claims[5], 26));
    assert_true(gateway__budget_claim(&budget, &claims[6], 4));
}

static void a_client_is_stalled_only_while_others_wait(void **state) {
    (void)state;
    claims[2].blocked_at_ms = 1;
    assert_null(gateway__budget_find_stalled(&budget, 1 + GATEWAY__STALL_MS));
    assert_false(gateway__budget_claim(&budget, &claims[4], 25));
    assert_null(gateway__budget_find_stalled(&budget, GATEWAY__STALL_MS));
    assert_ptr_equal(gateway__budget_find_stalled(&budget, 1 + GATEWAY__STALL_MS), &claims[2]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(claims_are_granted_in_order, fill),
        cmocka_unit_test_setup(a_huge_response_waits_only_for_another, fill),
        cmocka_unit_test_setup(a_client_is_stalled_only_while_others_wait, fill),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
