/* Compaction: what can be read afterwards, and what is removed. */
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state) {
    (void)applier_setup(state);
    applier_put(*state, "a", "1"); /* revision 2 */
    applier_put(*state, "b", "2"); /* 3 */
    applier_put(*state, "a", "3"); /* 4 */
    applier_delete(*state, "b");   /* 5 */
    applier_put(*state, "c", "4"); /* 6 */
    return 0;
}

static const char *all_at(struct applier *r, int64_t revision) {
    struct kv_range range = {.span = span_of("a", "*"), .revision = revision};
    return text_of(applier_range(r, &range));
}

static void older_revisions_can_no_longer_be_read(void **state) {
    struct applier *r = *state;
    assert_int_equal(applier_compact(r, 4).status, STATUS_OK);
    for (int pass = 0; pass < 2; pass++) {
        assert_string_equal(all_at(r, 3), "this revision was compacted");
        assert_string_equal(all_at(r, 1), "this revision was compacted");
        assert_string_equal(all_at(r, 4), "a=3 b=2 of 2");
        assert_string_equal(all_at(r, 5), "a=3 of 1");
        assert_string_equal(all_at(r, 0), "a=3 c=4 of 2");
        assert_string_equal(all_at(r, -3), "a=3 c=4 of 2");
        applier_flush(r);
        applier_restart(r);
    }
}

static void only_newer_revisions_that_exist_can_be_compacted(void **state) {
    struct applier *r = *state;
    assert_string_equal(text_of(applier_compact(r, 7)), "the store has not reached this revision");
    assert_int_equal(applier_compact(r, 4).status, STATUS_OK);
    struct kv_meta before = *applier_meta(r);
    assert_string_equal(text_of(applier_compact(r, 4)), "this revision was compacted");
    assert_string_equal(text_of(applier_compact(r, 3)), "this revision was compacted");
    assert_string_equal(text_of(applier_compact(r, -1)), "this revision was compacted");
    assert_int_equal(applier_meta(r)->compact_revision, before.compact_revision);
    assert_int_equal(applier_meta(r)->revision, 6);
    assert_int_equal(applier_compact(r, 6).revision, 6);
}

/* The newest version of each key at the revision, the deletes at exactly the revision, and all that
 * is newer. */
static void it_removes_what_no_revision_needs(void **state) {
    struct applier *r = *state;
    assert_int_equal(applier_meta(r)->version_count, 5);
    applier_compact_all(r, 5);
    assert_int_equal(applier_meta(r)->version_count, 3); /* a=3, the delete of b, c=4 */
    assert_int_equal(applier_meta(r)->deleted_count, 1);
    applier_compact_all(r, 6);
    assert_int_equal(applier_meta(r)->version_count, 2);
    assert_int_equal(applier_meta(r)->deleted_count, 0);
    assert_int_equal(applier_meta(r)->record_count, 2 * 2);
    assert_string_equal(all_at(r, 6), "a=3 c=4 of 2");
}

static void a_key_goes_on_after_its_delete_was_compacted(void **state) {
    struct applier *r = *state;
    applier_compact_all(r, 5);
    applier_put(r, "b", "5"); /* 7: continues from the delete that is kept */
    assert_string_equal(all_at(r, 5), "a=3 of 1");
    assert_string_equal(all_at(r, 6), "a=3 c=4 of 2");
    applier_compact_all(r, 6);
    assert_string_equal(all_at(r, 6), "a=3 c=4 of 2");
    applier_delete(r, "b");   /* 8 */
    applier_put(r, "b", "6"); /* 9 */
    assert_string_equal(all_at(r, 7), "a=3 b=5 c=4 of 3");
    assert_string_equal(all_at(r, 8), "a=3 c=4 of 2");
    applier_compact_all(r, 9);
    assert_int_equal(applier_get(r, "b").item.create_revision, 9);
    assert_int_equal(applier_get(r, "b").item.version, 1);
    assert_int_equal(applier_meta(r)->version_count, 3);
}

/* So many changes that the sweep takes several commands. */
static void fill(struct applier *r) {
    char key[16];
    for (int i = 0; i < 3000; i++) {
        snprintf(key, sizeof key, "%03d", i % 1000);
        if (i % 3 == 2)
            applier_delete(r, key);
        else
            applier_put(r, key, "v");
    }
}

/* Returns how many puts it took. */
static int sweep_by_puts(struct applier *r, bool sweeps_little) {
    const struct kv_request put = {.operation = KV_PUT,
                                   .key = bytes_of_text("a"),
                                   .value = bytes_of_text("v"),
                                   .sweeps_little = sweeps_little};
    int commands = 0;
    fill(r);
    uint64_t before = applier_meta(r)->version_count;
    applier_compact(r, applier_meta(r)->revision);
    assert_in_range(applier_meta(r)->version_count, before - 8, before);
    for (; applier_meta(r)->sweep_revision != 0; commands++)
        (void)applier_write(r, &put);
    assert_in_range(applier_meta(r)->version_count, 1,
                    applier_meta(r)->key_count + (uint64_t)commands + 1);
    return commands;
}

static void commands_carry_it_out_little_by_little(void **state) {
    assert_in_range(sweep_by_puts(*state, false), 400, 600); /* 3,000 versions, six each */
}

static void commands_may_carry_less_but_keep_up(void **state) {
    assert_in_range(sweep_by_puts(*state, true), 2000, 3000); /* one each */
}

/* A start continues where the flushed state was, and comes to the same. */
static void restarts_change_nothing(void **state) {
    struct applier *r = *state;
    struct applier *calm = applier_new();
    applier_free(calm);
    (void)setup((void **)&calm);
    struct kv_request sweep = {.operation = KV_SWEEP};
    fill(r);
    fill(calm);
    for (int64_t revision = 1000; revision <= 2000; revision += 500) {
        applier_compact(r, revision);
        applier_compact(calm, revision);
        applier_flush(r);
        applier_write(calm, &sweep);
        applier_write(r, &sweep);
        applier_restart(r);
        assert_memory_equal(applier_meta(r), applier_meta(calm), sizeof(struct kv_meta));
    }
    applier_free(calm);
}

/* The sweep may stand anywhere when the next compaction comes, also behind the deletes that it
 * left. */
static void a_compaction_during_the_sweep_leaves_nothing_behind(void **state) {
    (void)state;
    for (int steps = 0; steps < 8; steps++) {
        struct applier *r = applier_new();
        for (int i = 0; i < 4; i++)
            applier_put(r, (char[]){(char)('a' + i), '\0'}, "v");
        struct kv_op op = a_delete("a", "*");
        struct kv_txn txn = {.success = &op, .success_count = 1};
        assert_int_equal(applier_txn(r, &txn).revision, 6);
        applier_put(r, "last", "v");
        applier_compact(r, 6);
        for (int i = 0; i < steps; i++)
            applier_delete(r, "none");
        applier_compact_all(r, 7);
        assert_int_equal(applier_meta(r)->deleted_count, 0);
        assert_int_equal(applier_meta(r)->record_count, 2);
        applier_free(r);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

static void a_compaction_that_read_much_wants_a_flush(void **state) {
    struct applier *r = *state;
    static char value[64 * KIB];
    memset(value, 'v', sizeof value - 1);
    applier_compact_all(r, 6);
    assert_false(kv_machine_wants_flush(r->machine));
    for (int i = 0; i < 40; i++) {
        applier_put(r, "a", value);
        applier_flush(r);
    }
    applier_compact_all(r, applier_meta(r)->revision);
    assert_true(kv_machine_wants_flush(r->machine));
    applier_flush(r);
    assert_false(kv_machine_wants_flush(r->machine));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(older_revisions_can_no_longer_be_read),
        TEST(only_newer_revisions_that_exist_can_be_compacted),
        TEST(it_removes_what_no_revision_needs),
        TEST(a_key_goes_on_after_its_delete_was_compacted),
        TEST(a_compaction_that_read_much_wants_a_flush),
        TEST(commands_carry_it_out_little_by_little),
        TEST(commands_may_carry_less_but_keep_up),
        TEST(restarts_change_nothing),
        cmocka_unit_test(a_compaction_during_the_sweep_leaves_nothing_behind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
