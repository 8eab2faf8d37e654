#include "bootstrap/restored.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define NODES 5U
#define ALL ((1U << NODES) - 1)

/* Bit i of `restored` and of `seen` stands for the node with the i-th name. */
static enum restored_action decide(unsigned self, unsigned restored, unsigned seen,
                                   uint64_t waited_ms) {
    static const char *const names[NODES] = {"a", "b", "c", "d", "e"};
    struct restored_node others[NODES];
    struct restored_view view = {.name = names[self],
                                 .others = others,
                                 .has_names = true,
                                 .expect = NODES,
                                 .waited_ms = waited_ms};
    for (unsigned i = 0; i < NODES; i++) {
        enum restored_kind kind = (restored >> i & 1) ? RESTORED_SAME : RESTORED_BLANK;
        if (i != self)
            others[view.other_count++] =
                (struct restored_node){names[i], (seen >> i & 1) ? kind : RESTORED_UNSEEN};
    }
    return restored_decide(&view).action;
}

static void a_later_name_starts_alone_only_among_blank_nodes(void **state) {
    (void)state;
    for (unsigned restored = 1; restored <= ALL; restored++) {
        unsigned first = (unsigned)__builtin_ctz(restored);
        assert_int_equal(decide(first, restored, ALL, 0),
                         restored == ALL ? RESTORED_WAIT : RESTORED_START_ALONE);
        for (unsigned self = first + 1; self < NODES; self++)
            for (unsigned seen = 0; seen <= ALL; seen++) {
                unsigned others = seen & ~(1U << self);
                bool sees_only_blank = others != 0 && (others & restored) == 0;
                assert_int_equal(decide(self, restored, seen, RESTORED_WAIT_MS - 1), RESTORED_WAIT);
                assert_int_equal(decide(self, restored, seen, UINT64_MAX),
                                 sees_only_blank ? RESTORED_START_ALONE : RESTORED_WAIT);
            }
    }
}

static void waits_for_a_seed_without_a_time_limit(void **state) {
    (void)state;
    struct restored_view view = {.name = "a", .expect = 3, .waited_ms = UINT64_MAX};
    assert_int_equal(restored_decide(&view).action, RESTORED_START_ALONE);
    view.needs_seed = true;
    assert_int_equal(restored_decide(&view).action, RESTORED_WAIT);
}

static void the_first_name_waits_for_unseen_nodes_for_a_while(void **state) {
    (void)state;
    assert_int_equal(decide(0, ALL, 0, RESTORED_WAIT_MS - 1), RESTORED_WAIT);
    assert_int_equal(decide(0, ALL, 0, RESTORED_WAIT_MS), RESTORED_START_ALONE);
}

static void refuses_beside_another_snapshot_or_a_running_majority(void **state) {
    (void)state;
    struct restored_node others[] = {{"b", RESTORED_BLANK}, {"c", RESTORED_FOREIGN}};
    struct restored_view view = {.name = "a", .others = others, .other_count = 2, .expect = 3};
    assert_int_equal(restored_decide(&view).action, RESTORED_START_ALONE);
    others[0].kind = RESTORED_FOREIGN;
    assert_int_equal(restored_decide(&view).action, RESTORED_REFUSE);
    others[0].kind = RESTORED_DIFFERENT;
    assert_int_equal(restored_decide(&view).action, RESTORED_REFUSE);
    assert_ptr_equal(restored_decide(&view).cause, &others[0]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_later_name_starts_alone_only_among_blank_nodes),
        cmocka_unit_test(waits_for_a_seed_without_a_time_limit),
        cmocka_unit_test(the_first_name_waits_for_unseen_nodes_for_a_while),
        cmocka_unit_test(refuses_beside_another_snapshot_or_a_running_majority),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
