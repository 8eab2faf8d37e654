/* Which changes `undo -all-changes` reverts, for every choice among six changes of a key. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "phalanx/changes/timeline.h"

#define REVISIONS 6

static void check_choice(unsigned chosen) {
    struct cli_timeline timeline = {0};
    int64_t first = -1, last = -1;
    for (int64_t revision = REVISIONS - 1; revision >= 0; revision--) {
        bool is_chosen = chosen >> revision & 1;
        if (is_chosen && last < 0)
            first = last = revision;
        else if (is_chosen && first == revision + 1)
            first = revision;
        for (uint64_t copy = 0; copy < 6; copy++) /* three keys, and each change twice */
            cli_timeline_add(&timeline,
                             (struct cli_moment){copy % 3, revision, is_chosen, .is_put = true});
    }
    cli_timeline_sort(&timeline);
    for (int64_t revision = 0; revision < REVISIONS; revision++) {
        const struct cli_moment moment = {.key_hash = 1, .revision = revision};
        const struct cli_moment *end = cli_timeline_run_end(&timeline, moment);
        assert_true((end ? end->revision : -1) == (revision == first ? last : -1));
        assert_true((cli_timeline_next(&timeline, moment) == NULL) == (revision == REVISIONS - 1));
    }
    free(timeline.moments);
}

static void only_the_last_unbroken_run_of_chosen_changes_is_reverted(void **state) {
    (void)state;
    for (unsigned chosen = 0; chosen < 1U << REVISIONS; chosen++)
        check_choice(chosen);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_last_unbroken_run_of_chosen_changes_is_reverted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
