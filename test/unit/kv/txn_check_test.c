/* The rules for transactions that do not depend on the state. */
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OPS_MAX 128

static enum kv_problem check(struct kv_txn txn) {
    enum kv_problem problem = KV_PROBLEM_NONE;
    assert_int_equal(kv_txn_check(&txn, OPS_MAX, &problem), STATUS_OK);
    return problem;
}

static enum kv_problem check_one(struct kv_op op) {
    return check((struct kv_txn){.success = &op, .success_count = 1});
}

/* ---- Operations ---------------------------------------------------------------------------- */

static void keys_are_not_empty(void **state) {
    (void)state;
    struct kv_compare compare = a_compare("", KV_COMPARE_MOD, KV_EQUAL, 0);
    assert_int_equal(check_one(a_range("", "*")), KV_PROBLEM_EMPTY_KEY);
    assert_int_equal(check_one(a_put("", "v")), KV_PROBLEM_EMPTY_KEY);
    assert_int_equal(check_one(a_delete("", "*")), KV_PROBLEM_EMPTY_KEY);
    assert_int_equal(check((struct kv_txn){.compares = &compare, .compare_count = 1}),
                     KV_PROBLEM_EMPTY_KEY);
    assert_int_equal(check_one(a_put("k", "")), KV_PROBLEM_NONE);
    assert_int_equal(check((struct kv_txn){0}), KV_PROBLEM_NONE);
}

static void sort_options_are_known(void **state) {
    (void)state;
    struct kv_op range = a_range("k", "");
    range.range.order = (enum kv_sort_order)3;
    assert_int_equal(check_one(range), KV_PROBLEM_SORT_OPTION);
    range.range.order = KV_SORT_DESCENDING;
    range.range.target = (enum kv_sort_target)5;
    assert_int_equal(check_one(range), KV_PROBLEM_SORT_OPTION);
    range.range.target = KV_SORT_BY_VALUE;
    assert_int_equal(check_one(range), KV_PROBLEM_NONE);
}

static void what_is_kept_is_not_given(void **state) {
    (void)state;
    struct kv_op put = a_put("k", "v");
    put.put.keeps_value = true;
    assert_int_equal(check_one(put), KV_PROBLEM_VALUE_PROVIDED);
    put = a_put("k", "v");
    put.put.keeps_lease = true;
    assert_int_equal(check_one(put), KV_PROBLEM_NONE);
    put.put.lease = 1;
    assert_int_equal(check_one(put), KV_PROBLEM_LEASE_PROVIDED);
}

static void an_operation_without_content_is_refused(void **state) {
    (void)state;
    assert_int_equal(check_one((struct kv_op){.kind = (enum kv_op_kind)99}),
                     KV_PROBLEM_KEY_NOT_FOUND);
}

/* ---- How many ------------------------------------------------------------------------------ */

static void each_list_has_its_limit(void **state) {
    (void)state;
    static struct kv_op ops[OPS_MAX + 1];
    static struct kv_compare compares[OPS_MAX + 1];
    for (size_t i = 0; i <= OPS_MAX; i++) {
        ops[i] = a_range("k", "");
        compares[i] = a_compare("k", KV_COMPARE_MOD, KV_EQUAL, 0);
    }
    struct kv_txn txn = {.compares = compares, .success = ops, .failure = ops};
    txn.compare_count = txn.success_count = txn.failure_count = OPS_MAX;
    assert_int_equal(check(txn), KV_PROBLEM_NONE);
    txn.compare_count++;
    assert_int_equal(check(txn), KV_PROBLEM_TOO_MANY_OPS);
    txn.compare_count = 0;
    txn.success_count++;
    assert_int_equal(check(txn), KV_PROBLEM_TOO_MANY_OPS);
    txn.success_count = 0;
    txn.failure_count++;
    assert_int_equal(check(txn), KV_PROBLEM_TOO_MANY_OPS);
}

static void a_nested_list_has_what_the_outer_one_leaves(void **state) {
    (void)state;
    static struct kv_op inner[OPS_MAX], outer[28];
    for (size_t i = 0; i < OPS_MAX; i++)
        inner[i] = a_range("k", "");
    for (size_t i = 0; i < 28; i++)
        outer[i] = a_range("k", "");
    outer[27] = a_txn((struct kv_txn){.failure = inner, .failure_count = 100});
    assert_int_equal(check((struct kv_txn){SUCCESS(outer)}), KV_PROBLEM_NONE);
    outer[27].txn.failure_count = 101;
    assert_int_equal(check((struct kv_txn){SUCCESS(outer)}), KV_PROBLEM_TOO_MANY_OPS);
}

/* 25 in each list, and five levels, would be millions. */
static void all_lists_together_have_a_limit(void **state) {
    (void)state;
    static struct kv_op ops[4][25];
    for (size_t i = 0; i < 25; i++)
        ops[0][i] = a_range("k", "");
    for (size_t level = 1; level < 4; level++)
        for (size_t i = 0; i < 25; i++)
            ops[level][i] = a_txn((struct kv_txn){SUCCESS(ops[level - 1])});
    assert_int_equal(check((struct kv_txn){SUCCESS(ops[1])}), KV_PROBLEM_NONE);
    assert_int_equal(check((struct kv_txn){SUCCESS(ops[2])}), KV_PROBLEM_NONE);
    assert_int_equal(check((struct kv_txn){SUCCESS(ops[3])}), KV_PROBLEM_TOO_MANY_OPS);
}

static void a_key_is_found_twice_among_thousands(void **state) {
    (void)state;
    static char keys[10000][8];
    static struct kv_op ops[10000];
    enum kv_problem problem;
    for (size_t i = 0; i < 10000; i++) {
        snprintf(keys[i], sizeof keys[i], "%zu", i);
        ops[i] = a_put(keys[i], "");
    }
    struct kv_txn txn = {SUCCESS(ops)};
    assert_int_equal(kv_txn_check(&txn, 10000, &problem), STATUS_OK);
    assert_int_equal(problem, KV_PROBLEM_NONE);
    ops[9999] = a_put("5000", "");
    assert_int_equal(kv_txn_check(&txn, 10000, &problem), STATUS_OK);
    assert_int_equal(problem, KV_PROBLEM_DUPLICATE_KEY);
}

/* With any limit of operations: each level takes stack, here and where it is applied. */
static void transactions_nest_128_times_and_no_more(void **state) {
    (void)state;
    static struct kv_op ops[200];
    enum kv_problem problem;
    ops[0] = a_range("k", "");
    for (size_t i = 1; i < 200; i++)
        ops[i] = a_txn((struct kv_txn){.success = &ops[i - 1], .success_count = 1});
    struct kv_txn txn = {.success = &ops[128], .success_count = 1};
    assert_int_equal(kv_txn_check(&txn, 1000, &problem), STATUS_OK);
    assert_int_equal(problem, KV_PROBLEM_NONE);
    struct applier *r = applier_new();
    assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    txn.success = &ops[129];
    assert_int_equal(kv_txn_check(&txn, 1000, &problem), STATUS_OK);
    assert_int_equal(problem, KV_PROBLEM_TOO_MANY_OPS);
    assert_int_equal(applier_txn(r, &txn).status, STATUS_INVALID);
    applier_free(r);
}

/* The first problem in etcd's order is the one that is told. */
static void problems_have_an_order(void **state) {
    (void)state;
    struct kv_op range = a_range("k", "");
    range.range.order = (enum kv_sort_order)9;
    struct kv_op twice[] = {a_put("k", ""), a_put("k", ""), range, a_put("", "")};
    assert_int_equal(check((struct kv_txn){SUCCESS(twice)}), KV_PROBLEM_SORT_OPTION);
    twice[2] = a_range("k", "");
    assert_int_equal(check((struct kv_txn){SUCCESS(twice)}), KV_PROBLEM_EMPTY_KEY);
    twice[3] = a_range("k", "");
    assert_int_equal(check((struct kv_txn){SUCCESS(twice)}), KV_PROBLEM_DUPLICATE_KEY);
}

/* ---- Keys that are changed twice ----------------------------------------------------------- */

static enum kv_problem check_pair(struct kv_op a, struct kv_op b) {
    struct kv_op ops[] = {a, b}, reversed[] = {b, a};
    enum kv_problem problem = check((struct kv_txn){SUCCESS(ops)});
    assert_int_equal(check((struct kv_txn){FAILURE(ops)}), problem);
    assert_int_equal(check((struct kv_txn){SUCCESS(reversed)}), problem);
    return problem;
}

static void a_list_changes_a_key_once(void **state) {
    (void)state;
    assert_int_equal(check_pair(a_put("a", "1"), a_put("a", "2")), KV_PROBLEM_DUPLICATE_KEY);
    assert_int_equal(check_pair(a_put("a", "1"), a_put("aa", "2")), KV_PROBLEM_NONE);
    assert_int_equal(check_pair(a_put("b", "1"), a_delete("b", "")), KV_PROBLEM_DUPLICATE_KEY);
    assert_int_equal(check_pair(a_put("b", "1"), a_delete("a", "c")), KV_PROBLEM_DUPLICATE_KEY);
    assert_int_equal(check_pair(a_put("b", "1"), a_delete("a", "*")),
                     KV_PROBLEM_NONE); /* as etcd */
    assert_int_equal(check_pair(a_put("b", "1"), a_delete("a", "b")), KV_PROBLEM_NONE);
    assert_int_equal(check_pair(a_put("b", "1"), a_delete("c", "a")), KV_PROBLEM_NONE);
    assert_int_equal(check_pair(a_delete("a", "c"), a_delete("b", "")), KV_PROBLEM_NONE);
}

/* As in etcd, the deletes of a nested transaction do not meet the puts of earlier ones. */
static void overlapping_deletes_meet_only_later_puts(void **state) {
    (void)state;
    const struct kv_op early[] = {a_put("c", "1"), a_put("a", "1")};
    const struct kv_op deletes[] = {a_delete("a", "b"), a_delete("a", "d"), a_delete("a", "e")};
    struct kv_op late[] = {a_put("e", "1")};
    const struct kv_op all[] = {a_txn((struct kv_txn){SUCCESS(early)}),
                                a_txn((struct kv_txn){SUCCESS(deletes)}),
                                a_txn((struct kv_txn){SUCCESS(late)})};
    assert_int_equal(check((struct kv_txn){SUCCESS(all)}), KV_PROBLEM_NONE);
    late[0] = a_put("d", "1");
    assert_int_equal(check((struct kv_txn){SUCCESS(all)}), KV_PROBLEM_DUPLICATE_KEY);
}

static void the_two_branches_may_change_the_same_key(void **state) {
    (void)state;
    struct kv_op put[] = {a_put("a", "1")}, delete[] = {a_delete("a", "")};
    struct kv_txn txn = {SUCCESS(put), FAILURE(put)};
    assert_int_equal(check(txn), KV_PROBLEM_NONE);
    assert_int_equal(check((struct kv_txn){SUCCESS(put), FAILURE(delete)}), KV_PROBLEM_NONE);
    assert_int_equal(check_one(a_txn(txn)), KV_PROBLEM_NONE);
    assert_int_equal(check_pair(a_txn(txn), a_put("a", "1")), KV_PROBLEM_DUPLICATE_KEY);
    assert_int_equal(check_pair(a_txn(txn), a_delete("a", "")), KV_PROBLEM_DUPLICATE_KEY);
    assert_int_equal(check_pair(a_txn(txn), a_txn(txn)), KV_PROBLEM_DUPLICATE_KEY);
}

static void they_may_at_any_depth(void **state) {
    (void)state;
    struct kv_op put[] = {a_put("a", "1")};
    struct kv_op second[] = {a_txn((struct kv_txn){SUCCESS(put), FAILURE(put)})};
    struct kv_op first[] = {a_txn((struct kv_txn){SUCCESS(second), FAILURE(put)})};
    assert_int_equal(check((struct kv_txn){SUCCESS(first), FAILURE(first)}), KV_PROBLEM_NONE);
    assert_int_equal(check_pair(first[0], put[0]), KV_PROBLEM_DUPLICATE_KEY);
}

static void puts_and_deletes_are_writes(void **state) {
    (void)state;
    struct kv_op put[] = {a_range("a", ""), a_put("a", "1")}, delete[] = {a_delete("a", "")};
    struct kv_op range[] = {a_range("a", "")};
    struct kv_op nested[] = {a_txn((struct kv_txn){FAILURE(put)})};
    struct kv_txn txns[] = {
        {SUCCESS(put)}, {FAILURE(delete)}, {SUCCESS(nested)}, {SUCCESS(range)}, {0}};
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(kv_txn_has_writes(&txns[i]), i < 3);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_not_empty),
        cmocka_unit_test(sort_options_are_known),
        cmocka_unit_test(what_is_kept_is_not_given),
        cmocka_unit_test(an_operation_without_content_is_refused),
        cmocka_unit_test(each_list_has_its_limit),
        cmocka_unit_test(a_nested_list_has_what_the_outer_one_leaves),
        cmocka_unit_test(all_lists_together_have_a_limit),
        cmocka_unit_test(a_key_is_found_twice_among_thousands),
        cmocka_unit_test(transactions_nest_128_times_and_no_more),
        cmocka_unit_test(problems_have_an_order),
        cmocka_unit_test(a_list_changes_a_key_once),
        cmocka_unit_test(overlapping_deletes_meet_only_later_puts),
        cmocka_unit_test(the_two_branches_may_change_the_same_key),
        cmocka_unit_test(they_may_at_any_depth),
        cmocka_unit_test(puts_and_deletes_are_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
