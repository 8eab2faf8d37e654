/* The changes since a revision, as watches get them. */
#include "support/operations.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static int setup(void **state) {
    struct applier *r;
    (void)applier_setup(state);
    r = *state;
    struct kv_op ops[] = {a_put("b", "3"), a_put("a", "4"), a_delete("c", "")};
    struct kv_txn txn = {SUCCESS(ops)};
    applier_put(r, "a", "1"); /* revision 2 */
    applier_put(r, "c", "2"); /* 3 */
    applier_txn(r, &txn);     /* 4 */
    applier_delete(r, "a");   /* 5 */
    applier_put(r, "a", "5"); /* 6 */
    return 0;
}

/* Like "2:a=1 5:-a", with previous values in brackets, and the next revision to read. */
static const char *history(struct applier *r, int64_t from, size_t bytes_max, bool wants_previous) {
    static char text[1024];
    const struct kv_event *events;
    size_t count, len = 0;
    int64_t next;
    enum status status =
        kv_machine_history(r->machine, from, bytes_max, wants_previous, &events, &count, &next);
    if (status != STATUS_OK)
        return status_name(status);
    for (size_t i = 0; i < count; i++) {
        const struct kv_item *item = &events[i].item, *previous = &events[i].previous;
        len += (size_t)snprintf(text + len, sizeof text - len, "%d:%s%.*s%s%.*s",
                                (int)item->mod_revision, events[i].is_delete ? "-" : "",
                                (int)item->key.len, (const char *)item->key.data,
                                events[i].is_delete ? "" : "=", (int)item->value.len,
                                (const char *)item->value.data);
        if (events[i].has_previous)
            len += (size_t)snprintf(text + len, sizeof text - len, "(%.*s)",
                                    (int)previous->value.len, (const char *)previous->value.data);
        len += (size_t)snprintf(text + len, sizeof text - len, " ");
    }
    snprintf(text + len, sizeof text - len, "next %d", (int)next);
    return text;
}

static void it_has_each_change_in_order(void **state) {
    struct applier *r = *state;
    for (int pass = 0; pass < 2; pass++) {
        assert_string_equal(history(r, 1, SIZE_MAX, false),
                            "2:a=1 3:c=2 4:b=3 4:a=4 4:-c 5:-a 6:a=5 next 7");
        assert_string_equal(history(r, 5, SIZE_MAX, false), "5:-a 6:a=5 next 7");
        applier_flush(r);
        applier_restart(r);
    }
}

static void it_has_the_versions_before_when_asked_for(void **state) {
    assert_string_equal(history(*state, 2, SIZE_MAX, true),
                        "2:a=1 3:c=2 4:b=3 4:a=4(1) 4:-c(2) 5:-a(4) 6:a=5 next 7");
}

static void a_delete_has_only_its_key_and_revision(void **state) {
    struct applier *r = *state;
    const struct kv_event *events;
    size_t count;
    int64_t next;
    assert_int_equal(kv_machine_history(r->machine, 5, 0, true, &events, &count, &next), STATUS_OK);
    const struct kv_item expected = {.key = events[0].item.key, .mod_revision = 5};
    assert_int_equal(count, 1);
    assert_true(events[0].is_delete);
    assert_true(bytes_equal(events[0].item.key, bytes_of_text("a")));
    assert_int_equal(events[0].item.value.len, 0);
    assert_int_equal(events[0].item.create_revision, expected.create_revision);
    assert_int_equal(events[0].item.mod_revision, expected.mod_revision);
    assert_int_equal(events[0].item.version, expected.version);
    assert_int_equal(events[0].item.lease, expected.lease);
    assert_int_equal(events[0].previous.version, 2);
}

static void it_ends_between_revisions(void **state) {
    struct applier *r = *state;
    assert_string_equal(history(r, 2, 0, false), "2:a=1 next 3"); /* one at least */
    assert_string_equal(history(r, 2, 3, false), "2:a=1 next 3");
    assert_string_equal(history(r, 2, 4, false), "2:a=1 3:c=2 next 4");
    assert_string_equal(history(r, 2, 8, false), "2:a=1 3:c=2 next 4");
    assert_string_equal(history(r, 2, 9, false), "2:a=1 3:c=2 4:b=3 4:a=4 4:-c next 5");
    assert_string_equal(history(r, 4, 1, false), "4:b=3 4:a=4 4:-c next 5");
    assert_string_equal(history(r, 6, 0, false), "6:a=5 next 7");
}

static void many_small_changes_are_read_in_parts(void **state) {
    struct applier *r = *state;
    const struct kv_event *events;
    size_t count, parts = 0;
    int64_t from = 7, next;
    for (int i = 0; i < 40000; i++)
        applier_put(r, "a", "");
    for (; from < 40007; from = next, parts++) {
        assert_int_equal(kv_machine_history(r->machine, from, SIZE_MAX, false, &events, &count,
                                            &next),
                         STATUS_OK);
        assert_true(count > 0 && count < 20000);
        assert_int_equal(events[0].item.mod_revision, from);
        assert_int_equal(events[count - 1].item.mod_revision, next - 1);
    }
    assert_int_equal(from, 40007);
    assert_int_equal(parts, 3);
}

static void what_is_to_come_is_waited_for(void **state) {
    struct applier *r = *state;
    assert_string_equal(history(r, 7, SIZE_MAX, false), "next 7");
    assert_string_equal(history(r, 100, SIZE_MAX, false), "next 100");
}

/* The compacted revision itself is there, but not what it replaced. */
static void it_begins_at_the_compacted_revision(void **state) {
    struct applier *r = *state;
    applier_compact(r, 4);
    for (int pass = 0; pass < 2; pass++) {
        assert_string_equal(history(r, 3, SIZE_MAX, true), "stale");
        assert_string_equal(history(r, 0, SIZE_MAX, true), "stale");
        assert_string_equal(history(r, 4, SIZE_MAX, true), "4:b=3 4:a=4 4:-c 5:-a(4) 6:a=5 next 7");
        struct kv_request sweep = {.operation = KV_SWEEP};
        (void)applier_write(r, &sweep);
        assert_int_equal(applier_meta(r)->sweep_revision, 0);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, applier_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(it_has_each_change_in_order),
        TEST(it_has_the_versions_before_when_asked_for),
        TEST(a_delete_has_only_its_key_and_revision),
        TEST(it_ends_between_revisions),
        TEST(many_small_changes_are_read_in_parts),
        TEST(what_is_to_come_is_waited_for),
        TEST(it_begins_at_the_compacted_revision),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
