/* Transactions: which branch is taken, what each operation sees, and failures that leave
 * nothing. */
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state) {
    (void)applier_setup(state);
    applier_put(*state, "a", "1"); /* at revision 2 */
    applier_put(*state, "b", "2"); /* 3 */
    applier_put(*state, "b", "3"); /* 4 */
    return 0;
}

/* ---- Compares ------------------------------------------------------------------------------ */

static bool holds(struct applier *r, struct kv_compare compare) {
    struct kv_txn txn = {.compares = &compare, .compare_count = 1};
    struct kv_response response = applier_txn(r, &txn);
    assert_int_equal(response.status, STATUS_OK);
    return response.result.is_success;
}

static void compares_see_each_field_of_a_key(void **state) {
    struct applier *r = *state;
    static const int64_t fields[] = {[KV_COMPARE_VERSION] = 2,
                                     [KV_COMPARE_CREATE] = 3,
                                     [KV_COMPARE_MOD] = 4,
                                     [KV_COMPARE_LEASE] = 0};
    for (enum kv_compare_target target = KV_COMPARE_VERSION; target <= KV_COMPARE_LEASE; target++) {
        int64_t field = fields[target];
        if (target == KV_COMPARE_VALUE)
            continue;
        assert_true(holds(r, a_compare("b", target, KV_EQUAL, field)));
        assert_false(holds(r, a_compare("b", target, KV_EQUAL, field + 1)));
        assert_true(holds(r, a_compare("b", target, KV_GREATER, field - 1)));
        assert_false(holds(r, a_compare("b", target, KV_GREATER, field)));
        assert_true(holds(r, a_compare("b", target, KV_LESS, field + 1)));
        assert_false(holds(r, a_compare("b", target, KV_LESS, field)));
        assert_true(holds(r, a_compare("b", target, KV_NOT_EQUAL, field + 1)));
        assert_false(holds(r, a_compare("b", target, KV_NOT_EQUAL, field)));
    }
}

static void values_are_compared_byte_by_byte(void **state) {
    struct applier *r = *state;
    assert_true(holds(r, a_value_compare("b", KV_EQUAL, "3")));
    assert_false(holds(r, a_value_compare("b", KV_EQUAL, "33")));
    assert_true(holds(r, a_value_compare("b", KV_LESS, "33")));
    assert_true(holds(r, a_value_compare("b", KV_GREATER, "")));
    assert_true(holds(r, a_value_compare("b", KV_NOT_EQUAL, "2")));
}

/* But its value equals nothing, and differs from nothing. */
static void a_missing_key_is_compared_as_0(void **state) {
    struct applier *r = *state;
    assert_true(holds(r, a_compare("none", KV_COMPARE_VERSION, KV_EQUAL, 0)));
    assert_true(holds(r, a_compare("none", KV_COMPARE_CREATE, KV_LESS, 1)));
    assert_true(holds(r, a_compare("none", KV_COMPARE_MOD, KV_NOT_EQUAL, 7)));
    assert_true(holds(r, a_compare("none", KV_COMPARE_LEASE, KV_EQUAL, 0)));
    for (enum kv_relation relation = KV_EQUAL; relation <= KV_NOT_EQUAL; relation++)
        assert_false(holds(r, a_value_compare("none", relation, "")));
}

static void a_compare_of_a_range_has_to_hold_for_every_key(void **state) {
    struct applier *r = *state;
    struct kv_compare compare = a_compare("", KV_COMPARE_MOD, KV_GREATER, 1);
    compare.span = span_of("a", "c");
    assert_true(holds(r, compare));
    compare.number = 2;
    assert_false(holds(r, compare));
    compare.span = span_of("b", "*");
    assert_true(holds(r, compare));
    compare.span = span_of("c", "*"); /* no key */
    assert_false(holds(r, compare));
    compare.number = -1;
    assert_true(holds(r, compare));
}

static void all_compares_have_to_hold(void **state) {
    struct applier *r = *state;
    struct kv_compare compares[] = {a_value_compare("a", KV_EQUAL, "1"),
                                    a_value_compare("b", KV_EQUAL, "3")};
    struct kv_op then[] = {a_put("c", "then")},
                 otherwise[] = {a_put("c", "else"), a_range("c", "")};
    struct kv_txn txn = {COMPARES(compares), SUCCESS(then), FAILURE(otherwise)};
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(put)");
    assert_string_equal(applier_value(r, "c"), "then");
    compares[1].value = bytes_of_text("4");
    assert_string_equal(text_of(applier_txn(r, &txn)), "else(put; c=else of 1)");
}

/* ---- Operations ---------------------------------------------------------------------------- */

static void each_operation_sees_those_before_it(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_range("a", "*"),  a_put("c", "4"),   a_range("a", "*"),
                          a_delete("a", "c"), a_range("a", "*"), a_delete("a", "c")};
    struct kv_txn txn = {SUCCESS(ops)};
    struct kv_response response = applier_txn(r, &txn);
    assert_string_equal(text_of(response), "then(a=1 b=3 of 2; put; a=1 b=3 c=4 of 3; deleted 2; "
                                           "c=4 of 1; deleted 0)");
    assert_int_equal(response.revision, 5);
    assert_int_equal(response.result.revision, 5);
    static const int64_t revisions[] = {4, 5, 5, 5, 5, 5};
    for (size_t i = 0; i < 6; i++)
        assert_int_equal(response.result.results[i].revision, revisions[i]);
}

static void all_changes_have_one_revision(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_put("a", "x"), a_put("c", "y"), a_delete("b", "")};
    struct kv_txn txn = {SUCCESS(ops)};
    assert_int_equal(applier_txn(r, &txn).revision, 5);
    assert_int_equal(applier_get(r, "a").item.mod_revision, 5);
    assert_int_equal(applier_get(r, "a").item.create_revision, 2);
    assert_int_equal(applier_get(r, "c").item.mod_revision, 5);
    struct kv_range before = {.span = span_of("a", "*"), .revision = 4};
    assert_string_equal(text_of(applier_range(r, &before)), "a=1 b=3 of 2");
}

static void previous_versions_are_told_when_asked_for(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_put("b", "4"), a_put("c", "5"), a_delete("a", "b")};
    struct kv_txn txn = {SUCCESS(ops)};
    ops[0].put.wants_previous = ops[1].put.wants_previous = ops[2].delete.wants_previous = true;
    struct kv_response response = applier_txn(r, &txn);
    assert_string_equal(text_of(response), "then(put for b=3; put; deleted 1: a=1)");
    assert_int_equal(response.result.results[0].items[0].mod_revision, 4);
    assert_int_equal(response.result.results[0].items[0].version, 2);
}

static void a_put_may_keep_the_value_or_the_lease(void **state) {
    struct applier *r = *state;
    applier_grant(r, 7, 60);
    struct kv_op op = a_put("a", "");
    struct kv_txn txn = {.success = &op, .success_count = 1};
    op.put.keeps_value = true;
    op.put.lease = 7;
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(put)");
    assert_string_equal(applier_value(r, "a"), "1");
    assert_int_equal(applier_get(r, "a").item.lease, 7);
    op.put = (struct kv_put){.key = bytes_of_text("a"),
                             .value = bytes_of_text("2"),
                             .keeps_lease = true};
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(put)");
    assert_string_equal(applier_value(r, "a"), "2");
    assert_int_equal(applier_get(r, "a").item.lease, 7);
    op.put.keeps_lease = false;
    (void)applier_txn(r, &txn);
    assert_int_equal(applier_get(r, "a").item.lease, 0);
}

static void what_writes_nothing_takes_no_revision(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_range("a", ""), a_delete("none", ""), a_delete("b", "a")};
    struct kv_txn txn = {SUCCESS(ops)}, empty = {0};
    struct kv_meta before = *applier_meta(r);
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(a=1 of 1; deleted 0; deleted 0)");
    assert_string_equal(text_of(applier_txn(r, &empty)), "then()");
    before.applied_index += 2;
    assert_memory_equal(applier_meta(r), &before, sizeof before);
}

/* ---- Nested transactions ------------------------------------------------------------------- */

static void nested_compares_see_the_state_before_the_whole(void **state) {
    struct applier *r = *state;
    struct kv_compare is_1 = a_value_compare("a", KV_EQUAL, "1");
    struct kv_op seen[] = {a_range("a", "")}, unseen[] = {a_put("d", "wrong")};
    struct kv_txn inner = {.compares = &is_1, .compare_count = 1, SUCCESS(seen), FAILURE(unseen)};
    struct kv_op ops[] = {a_put("a", "changed"), a_txn(inner), a_txn(inner)};
    struct kv_txn txn = {SUCCESS(ops)};
    assert_string_equal(text_of(applier_txn(r, &txn)),
                        "then(put; then(a=changed of 1); then(a=changed of 1))");
}

/* Those in branches that are not taken do not count. */
static void each_nested_transaction_takes_its_own_branch(void **state) {
    struct applier *r = *state;
    struct kv_compare no = a_value_compare("a", KV_EQUAL, "no");
    struct kv_compare yes = a_value_compare("a", KV_EQUAL, "1");
    struct kv_op one[] = {a_put("x", "1")}, two[] = {a_put("y", "2")}, three[] = {a_put("z", "3")};
    struct kv_txn leaf_no = {.compares = &no, .compare_count = 1, SUCCESS(one), FAILURE(two)};
    struct kv_txn leaf_yes = {.compares = &yes, .compare_count = 1, SUCCESS(three)};
    struct kv_op untaken[] = {a_txn(leaf_no), a_txn(leaf_no)}, taken[] = {a_txn(leaf_no)};
    struct kv_txn middle = {.compares = &no, .compare_count = 1, SUCCESS(untaken), FAILURE(taken)};
    struct kv_op ops[] = {a_txn(middle), a_txn(leaf_yes)};
    struct kv_txn txn = {SUCCESS(ops)};
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(else(else(put)); then(put))");
    assert_string_equal(applier_value(r, "x"), "");
    assert_string_equal(applier_value(r, "y"), "2");
    assert_string_equal(applier_value(r, "z"), "3");
}

/* ---- Failures ------------------------------------------------------------------------------ */

/* The last operation breaks a rule: nothing of the whole is left. */
static void assert_leaves_nothing(struct applier *r, struct kv_op last, const char *sentence) {
    struct kv_op inner[] = {last};
    struct kv_op ops[] = {a_put("a", "new"), a_delete("b", ""),
                          a_txn((struct kv_txn){SUCCESS(inner)})};
    struct kv_txn txn = {SUCCESS(ops)};
    struct kv_meta before = *applier_meta(r);
    struct kv_response response = applier_txn(r, &txn);
    assert_string_equal(text_of(response), sentence);
    assert_true(response.is_not_applied);
    assert_int_equal(response.revision, before.revision);
    before.applied_index++;
    assert_memory_equal(applier_meta(r), &before, sizeof before);

    /* In the branch that is not taken it does no harm. */
    struct kv_txn other = {FAILURE(ops)};
    assert_string_equal(text_of(applier_txn(r, &other)), "then()");
}

static void a_failure_at_the_end_leaves_nothing(void **state) {
    struct applier *r = *state;
    struct kv_op put = a_put("c", "v");
    put.put.lease = 99;
    assert_leaves_nothing(r, put, "there is no such lease");
    put = a_put("c", "");
    put.put.keeps_value = true;
    assert_leaves_nothing(r, put, "there is no such key");
    put.put = (struct kv_put){.key = bytes_of_text("c"), .keeps_lease = true};
    assert_leaves_nothing(r, put, "there is no such key");
    struct kv_op range = a_range("a", "");
    range.range.revision = 5; /* what the transaction itself would make */
    assert_leaves_nothing(r, range, "the store has not reached this revision");
    range.range.revision = -2;
    assert_leaves_nothing(r, range, "this revision was compacted");
    applier_compact(r, 4);
    range.range.revision = 3;
    assert_leaves_nothing(r, range, "this revision was compacted");
    range.range.revision = -1;
    assert_leaves_nothing(r, range, "this revision was compacted");
}

/* The key that is kept has to be there before the transaction. */
static void checks_see_the_state_before_the_whole(void **state) {
    struct applier *r = *state;
    struct kv_op inner[] = {a_put("c", "")};
    inner[0].put.keeps_value = true;
    struct kv_op ops[] = {a_put("d", "v"), a_txn((struct kv_txn){SUCCESS(inner)})};
    struct kv_txn txn = {SUCCESS(ops)};
    assert_string_equal(text_of(applier_txn(r, &txn)), "there is no such key");
    applier_put(r, "c", "kept");
    assert_string_equal(text_of(applier_txn(r, &txn)), "then(put; then(put))");
    assert_string_equal(applier_value(r, "c"), "kept");
}

/* etcd's rules let a delete up to the last key stand beside a put. */
static void a_value_to_keep_may_be_deleted_before(void **state) {
    struct applier *r = *state;
    struct kv_op ops[] = {a_delete("a", ""), a_put("b", "")};
    ops[0].delete.span.end = bytes_of("", 1);
    ops[1].put.keeps_value = ops[1].put.keeps_lease = true;
    struct kv_txn txn = {SUCCESS(ops)};
    enum kv_problem problem;
    assert_int_equal(kv_txn_check(&txn, 128, &problem), STATUS_OK);
    assert_int_equal(problem, KV_PROBLEM_NONE);
    assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    assert_int_equal(applier_meta(r)->key_count, 1);
}

/* Otherwise no node could carry it out, at no start. */
static void ranges_over_too_many_keys_are_refused(void **state) {
    struct applier *r = *state;
    struct kv_op ops[121];
    char key[16];
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(key, sizeof key, "k%d", i);
        applier_put(r, key, "");
    }
    for (size_t i = 0; i < 120; i++)
        ops[i] = a_range("k", "l");
    ops[120] = a_put("a", "2");
    struct kv_txn txn = {.success = ops + 60, .success_count = 61};
    assert_int_equal(applier_txn(r, &txn).status, STATUS_OK);
    int64_t revision = applier_meta(r)->revision;
    txn = (struct kv_txn){SUCCESS(ops)};
    struct kv_response response = applier_txn(r, &txn);
    assert_int_equal(response.problem, KV_PROBLEM_TOO_MANY_KEYS);
    for (size_t i = 0; i < 120; i++)
        ops[i] = i < 60 ? a_range("k", "l") : a_delete("k", "l");
    assert_int_equal(applier_txn(r, &txn).problem, KV_PROBLEM_TOO_MANY_KEYS);
    assert_int_equal(applier_meta(r)->revision, revision);
}

static void what_is_no_transaction_is_refused(void **state) {
    struct applier *r = *state;
    struct kv_request request = {.operation = KV_TXN, .txn = bytes_of_text("no transaction")};
    struct kv_meta before = *applier_meta(r);
    struct kv_response response = applier_write(r, &request);
    assert_int_equal(response.status, STATUS_INVALID);
    assert_true(response.is_not_applied);
    before.applied_index++;
    assert_memory_equal(applier_meta(r), &before, sizeof before);
}

/* ---- Reads --------------------------------------------------------------------------------- */

static void a_transaction_without_writes_needs_no_log(void **state) {
    struct applier *r = *state;
    struct kv_compare compare = a_value_compare("a", KV_EQUAL, "1");
    struct kv_op ops[] = {a_range("a", "*"), a_range("b", "")};
    struct kv_txn txn = {.compares = &compare, .compare_count = 1, SUCCESS(ops)};
    ops[1].range.revision = 3;
    assert_false(kv_txn_has_writes(&txn));
    uint8_t data[256];
    size_t size = kv_txn_size(&txn);
    kv_txn_encode(&txn, data, size);
    struct kv_request request = {.operation = KV_READ_TXN, .txn = bytes_of(data, size)};
    struct kv_response response;
    struct kv_meta before = *applier_meta(r);
    kv_machine_read(r->machine, &request, &response);
    assert_string_equal(text_of(response), "then(a=1 b=3 of 2; b=2 of 1)");
    assert_int_equal(response.revision, 4);
    assert_memory_equal(applier_meta(r), &before, sizeof before);
    ops[1].range.revision = 5;
    kv_txn_encode(&txn, data, size);
    kv_machine_read(r->machine, &request, &response);
    assert_string_equal(text_of(response), "the store has not reached this revision");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(compares_see_each_field_of_a_key),
        TEST(values_are_compared_byte_by_byte),
        TEST(a_missing_key_is_compared_as_0),
        TEST(a_compare_of_a_range_has_to_hold_for_every_key),
        TEST(all_compares_have_to_hold),
        TEST(each_operation_sees_those_before_it),
        TEST(all_changes_have_one_revision),
        TEST(previous_versions_are_told_when_asked_for),
        TEST(a_put_may_keep_the_value_or_the_lease),
        TEST(what_writes_nothing_takes_no_revision),
        TEST(nested_compares_see_the_state_before_the_whole),
        TEST(each_nested_transaction_takes_its_own_branch),
        TEST(a_failure_at_the_end_leaves_nothing),
        TEST(checks_see_the_state_before_the_whole),
        TEST(a_value_to_keep_may_be_deleted_before),
        TEST(ranges_over_too_many_keys_are_refused),
        TEST(what_is_no_transaction_is_refused),
        TEST(a_transaction_without_writes_needs_no_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
