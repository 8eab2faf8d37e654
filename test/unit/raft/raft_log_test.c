/* The log's terms and sizes, against an array. */
#include "raft/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

static struct raft_log given(const struct raft_term_run *runs, size_t count, raft_index cut,
                             raft_term cut_term, raft_index last) {
    struct raft_log log;
    struct raft_config config = {.runs = runs,
                                 .run_count = count,
                                 .cut_index = cut,
                                 .cut_term = cut_term,
                                 .last_index = last};
    assert_int_equal(raft__log_init(&log, &config), STATUS_OK);
    return log;
}

static const struct raft_term_run three_runs[] = {{11, 2}, {13, 4}, {20, 7}};

static void knows_the_term_of_every_entry_kept(void **state) {
    (void)state;
    struct raft_log log = given(three_runs, 3, 10, 1, 25);
    assert_int_equal(raft__log_term(&log, 9), 0);
    assert_int_equal(raft__log_term(&log, 10), 1);
    assert_int_equal(raft__log_term(&log, 11), 2);
    assert_int_equal(raft__log_term(&log, 12), 2);
    assert_int_equal(raft__log_term(&log, 19), 4);
    assert_int_equal(raft__log_term(&log, 25), 7);
    assert_int_equal(raft__log_term(&log, 26), 0);
    assert_int_equal(raft__log_last_term(&log), 7);
    raft__log_close(&log);
}

static void finds_the_last_entry_of_a_term_at_most(void **state) {
    (void)state;
    struct raft_log log = given(three_runs, 3, 10, 1, 25);
    assert_int_equal(raft__log_find_term(&log, 100, 9), 25);
    assert_int_equal(raft__log_find_term(&log, 22, 7), 22);
    assert_int_equal(raft__log_find_term(&log, 22, 6), 19);
    assert_int_equal(raft__log_find_term(&log, 22, 3), 12);
    assert_int_equal(raft__log_find_term(&log, 22, 1), 10);
    assert_int_equal(raft__log_find_term(&log, 22, 0), 10);
    assert_int_equal(raft__log_find_term(&log, 5, 9), 10);
    raft__log_close(&log);
}

static void a_cut_through_the_middle_of_a_run_keeps_the_rest(void **state) {
    (void)state;
    struct raft_log log = given(three_runs, 3, 10, 1, 25);
    raft__log_cut(&log, 15);
    assert_int_equal(raft__log_term(&log, 14), 0);
    assert_int_equal(raft__log_term(&log, 15), 4);
    assert_int_equal(raft__log_term(&log, 16), 4);
    assert_int_equal(log.run_count, 2);
    raft__log_cut(&log, 12); /* cut already */
    assert_int_equal(log.cut_index, 15);
    raft__log_cut(&log, 25);
    assert_int_equal(log.run_count, 0);
    assert_int_equal(raft__log_last_term(&log), 7);
    raft__log_close(&log);
}

static void sizes_are_guessed_of_what_was_there_before(void **state) {
    (void)state;
    struct raft_log log = given(three_runs, 3, 10, 1, 25);
    assert_true(raft__log_append(&log, 7, 77, RAFT_SETS_ALL));
    assert_int_equal(raft__log_size(&log, 25), LOG_SIZE_GUESS);
    assert_int_equal(raft__log_size(&log, 26), 77);
    raft__log_truncate(&log, 20);
    assert_true(raft__log_append(&log, 8, 5, RAFT_SETS_ALL));
    assert_int_equal(raft__log_size(&log, 20), 5);
    assert_int_equal(raft__log_term(&log, 20), 8);
    raft__log_close(&log);
}

static void refuses_a_run_too_many_and_nothing_changes(void **state) {
    (void)state;
    struct raft_log log = given(NULL, 0, 0, 0, 0);
    for (raft_term term = 1; term <= RAFT_RUNS_MAX; term++)
        assert_true(raft__log_append(&log, term, 0, RAFT_SETS_ALL));
    assert_false(raft__log_append(&log, RAFT_RUNS_MAX + 1, 0, RAFT_SETS_ALL));
    assert_int_equal(log.last_index, RAFT_RUNS_MAX);
    assert_true(raft__log_append(&log, RAFT_RUNS_MAX, 0, RAFT_SETS_ALL));
    raft__log_cut(&log, 1);
    assert_true(raft__log_append(&log, RAFT_RUNS_MAX + 1, 0, RAFT_SETS_ALL));
    raft__log_close(&log);
}

/* ---- Against an array ------------------------------------------------------------------------ */

#define ENTRIES_MAX 512

struct dumb {
    raft_term terms[ENTRIES_MAX]; /* by index */
    raft_index cut;
    raft_index last;
};

static raft_index dumb_find(const struct dumb *d, raft_index index, raft_term term) {
    raft_index at = index < d->last ? index : d->last;
    while (at > d->cut && d->terms[at] > term)
        at--;
    return at < d->cut ? d->cut : at;
}

static void compare(const struct raft_log *log, const struct dumb *d) {
    assert_int_equal(log->cut_index, d->cut);
    assert_int_equal(log->last_index, d->last);
    for (raft_index i = d->cut; i <= d->last; i++)
        assert_int_equal(raft__log_term(log, i), d->terms[i]);
    raft_index index = (raft_index)rand() % ENTRIES_MAX;
    raft_term term = (raft_term)rand() % 40;
    assert_int_equal(raft__log_find_term(log, index, term), dumb_find(d, index, term));
}

static void random_change(struct raft_log *log, struct dumb *d) {
    raft_term last_term = d->terms[d->last];
    raft_index kept = d->last - d->cut;
    if (rand() % 8 == 0 && kept > 0) {
        raft_index from = d->cut + 1 + (raft_index)rand() % kept;
        raft__log_truncate(log, from);
        d->last = from - 1;
    } else if (rand() % 12 == 0 && kept > 0) {
        d->cut += 1 + (raft_index)rand() % kept;
        raft__log_cut(log, d->cut);
    } else if (d->last + 1 < ENTRIES_MAX) {
        raft_term term = last_term + (rand() % 4 == 0);
        assert_true(raft__log_append(log, term, 0, RAFT_SETS_ALL));
        d->terms[++d->last] = term;
    }
}

static void behaves_like_an_array_of_terms(void **state) {
    (void)state;
    for (unsigned seed = 1; seed <= 50; seed++) {
        srand(seed);
        struct dumb d = {.terms = {0}};
        struct raft_log log = given(NULL, 0, 0, 0, 0);
        for (int i = 0; i < 500; i++) {
            random_change(&log, &d);
            compare(&log, &d);
        }
        raft__log_close(&log);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(knows_the_term_of_every_entry_kept),
        cmocka_unit_test(finds_the_last_entry_of_a_term_at_most),
        cmocka_unit_test(a_cut_through_the_middle_of_a_run_keeps_the_rest),
        cmocka_unit_test(sizes_are_guessed_of_what_was_there_before),
        cmocka_unit_test(refuses_a_run_too_many_and_nothing_changes),
        cmocka_unit_test(behaves_like_an_array_of_terms),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
