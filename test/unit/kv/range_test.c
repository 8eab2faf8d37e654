/* Ranges: which keys, at which revision, how many, and in which order. */
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state) {
    (void)applier_setup(state);
    applier_put(*state, "c", "1"); /* revision 2 */
    applier_put(*state, "a", "9"); /* 3 */
    applier_put(*state, "b", "5"); /* 4 */
    applier_put(*state, "d", "5"); /* 5 */
    applier_put(*state, "a", "3"); /* 6 */
    applier_put(*state, "e", "7"); /* 7 */
    applier_delete(*state, "e");   /* 8 */
    return 0;
}

static struct kv_range all(void) {
    return (struct kv_range){.span = span_of("a", "*")};
}

static const char *read(struct applier *r, struct kv_range range) {
    return text_of(applier_range(r, &range));
}

static const char *read_span(struct applier *r, const char *key, const char *end) {
    return read(r, (struct kv_range){.span = span_of(key, end)});
}

/* ---- Which keys ---------------------------------------------------------------------------- */

static void a_span_is_a_key_or_goes_to_its_end_or_to_the_last(void **state) {
    struct applier *r = *state;
    assert_string_equal(read_span(r, "b", ""), "b=5 of 1");
    assert_string_equal(read_span(r, "bb", ""), "of 0");
    assert_string_equal(read_span(r, "b", "d"), "b=5 c=1 of 2");
    assert_string_equal(read_span(r, "aa", "bb"), "b=5 of 1");
    assert_string_equal(read_span(r, "c", "*"), "c=1 d=5 of 2");
    assert_string_equal(read_span(r, "z", "*"), "of 0");
}

static void an_end_before_the_start_gives_nothing(void **state) {
    struct applier *r = *state;
    assert_string_equal(read_span(r, "c", "a"), "of 0");
    assert_string_equal(read_span(r, "c", "c"), "of 0");
}

static void a_zero_byte_is_the_first_key(void **state) {
    struct applier *r = *state;
    struct kv_range range = {.span = {.key = bytes_of("", 1), .end = bytes_of("", 1)}};
    assert_string_equal(read(r, range), "a=3 b=5 c=1 d=5 of 4");
    range.span.end = bytes_of("\0\0", 2);
    assert_string_equal(read(r, range), "of 0");
}

/* ---- Revisions ----------------------------------------------------------------------------- */

static void any_revision_can_be_read(void **state) {
    struct applier *r = *state;
    static const char *const at[] = {"a=3 b=5 c=1 d=5 of 4",
                                     "of 0",
                                     "c=1 of 1",
                                     "a=9 c=1 of 2",
                                     "a=9 b=5 c=1 of 3",
                                     "a=9 b=5 c=1 d=5 of 4",
                                     "a=3 b=5 c=1 d=5 of 4",
                                     "a=3 b=5 c=1 d=5 e=7 of 5",
                                     "a=3 b=5 c=1 d=5 of 4"};
    struct kv_range range = all();
    for (int pass = 0; pass < 2; pass++) {
        for (range.revision = 0; range.revision <= 8; range.revision++) {
            assert_string_equal(read(r, range), at[range.revision]);
            assert_int_equal(applier_range(r, &range).result.revision, 8);
        }
        applier_flush(r);
        applier_restart(r);
    }
}

static void a_negative_revision_is_the_newest(void **state) {
    struct kv_range range = all();
    range.revision = -1;
    assert_string_equal(read(*state, range), "a=3 b=5 c=1 d=5 of 4");
    range.revision = 9;
    assert_string_equal(read(*state, range), "the store has not reached this revision");
}

static void an_old_item_is_as_it_was(void **state) {
    struct kv_range range = {.span = span_of("a", ""), .revision = 5};
    struct kv_response response = applier_range(*state, &range);
    assert_int_equal(response.result.items[0].mod_revision, 3);
    assert_int_equal(response.result.items[0].version, 1);
    range.revision = 6;
    response = applier_range(*state, &range);
    assert_int_equal(response.result.items[0].create_revision, 3);
    assert_int_equal(response.result.items[0].mod_revision, 6);
    assert_int_equal(response.result.items[0].version, 2);
}

/* ---- How many ------------------------------------------------------------------------------ */

static void the_limit_leaves_the_count_alone(void **state) {
    struct applier *r = *state;
    struct kv_range range = all();
    range.limit = 2;
    assert_string_equal(read(r, range), "a=3 b=5 of 4 more");
    range.limit = 4;
    assert_string_equal(read(r, range), "a=3 b=5 c=1 d=5 of 4");
    range.limit = INT64_MAX;
    assert_string_equal(read(r, range), "a=3 b=5 c=1 d=5 of 4");
    range.limit = -1;
    assert_string_equal(read(r, range), "a=3 b=5 c=1 d=5 of 4");
    range.revision = 7;
    range.limit = 1;
    assert_string_equal(read(r, range), "a=3 of 5 more");
}

static void filters_leave_the_count_alone_and_come_before_the_limit(void **state) {
    struct applier *r = *state;
    struct kv_range range = all();
    range.min_mod_revision = 4;
    assert_string_equal(read(r, range), "a=3 b=5 d=5 of 4");
    range.max_mod_revision = 5;
    assert_string_equal(read(r, range), "b=5 d=5 of 4");
    range.limit = 1;
    assert_string_equal(read(r, range), "b=5 of 4 more");
    range.limit = 2;
    assert_string_equal(read(r, range), "b=5 d=5 of 4");
    range = all();
    range.min_create_revision = range.max_create_revision = 3;
    assert_string_equal(read(r, range), "a=3 of 4");
}

static void keys_or_their_number_may_be_enough(void **state) {
    struct applier *r = *state;
    struct kv_range range = all();
    range.is_keys_only = true;
    assert_string_equal(read(r, range), "a= b= c= d= of 4");
    range.order = KV_SORT_ASCENDING;
    range.target = KV_SORT_BY_VALUE;
    assert_string_equal(read(r, range), "c= a= b= d= of 4");
    range.is_count_only = true;
    range.limit = 1;
    assert_string_equal(read(r, range), "of 4");
}

/* ---- Order --------------------------------------------------------------------------------- */

static void items_are_sorted_by_any_field(void **state) {
    struct applier *r = *state;
    static const char *const sorted[][2] = {
        [KV_SORT_BY_KEY] = {"a=3 b=5 c=1 d=5 of 4", "d=5 c=1 b=5 a=3 of 4"},
        [KV_SORT_BY_VERSION] = {"b=5 c=1 d=5 a=3 of 4", "a=3 b=5 c=1 d=5 of 4"},
        [KV_SORT_BY_CREATE] = {"c=1 a=3 b=5 d=5 of 4", "d=5 b=5 a=3 c=1 of 4"},
        [KV_SORT_BY_MOD] = {"c=1 b=5 d=5 a=3 of 4", "a=3 d=5 b=5 c=1 of 4"},
        [KV_SORT_BY_VALUE] = {"c=1 a=3 b=5 d=5 of 4", "b=5 d=5 a=3 c=1 of 4"},
    };
    for (enum kv_sort_target target = KV_SORT_BY_KEY; target <= KV_SORT_BY_VALUE; target++) {
        struct kv_range range = all();
        range.target = target;
        assert_string_equal(read(r, range), sorted[target][0]);
        range.order = KV_SORT_ASCENDING;
        assert_string_equal(read(r, range), sorted[target][0]);
        range.order = KV_SORT_DESCENDING;
        assert_string_equal(read(r, range), sorted[target][1]);
    }
}

/* Without an order, the limit cuts by key, one item is kept to know of more, and then those are
 * sorted. */
static void an_order_comes_before_the_limit_and_a_target_alone_after_it(void **state) {
    struct applier *r = *state;
    struct kv_range range = all();
    range.target = KV_SORT_BY_VALUE;
    range.limit = 1;
    assert_string_equal(read(r, range), "a=3 of 4 more");
    range.limit = 2;
    assert_string_equal(read(r, range), "c=1 a=3 of 4 more");
    range.limit = 1;
    range.order = KV_SORT_ASCENDING;
    assert_string_equal(read(r, range), "c=1 of 4 more");
    range.order = KV_SORT_DESCENDING;
    range.target = KV_SORT_BY_KEY;
    assert_string_equal(read(r, range), "d=5 of 4 more");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_span_is_a_key_or_goes_to_its_end_or_to_the_last),
        TEST(an_end_before_the_start_gives_nothing),
        TEST(a_zero_byte_is_the_first_key),
        TEST(any_revision_can_be_read),
        TEST(a_negative_revision_is_the_newest),
        TEST(an_old_item_is_as_it_was),
        TEST(the_limit_leaves_the_count_alone),
        TEST(filters_leave_the_count_alone_and_come_before_the_limit),
        TEST(keys_or_their_number_may_be_enough),
        TEST(items_are_sorted_by_any_field),
        TEST(an_order_comes_before_the_limit_and_a_target_alone_after_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
