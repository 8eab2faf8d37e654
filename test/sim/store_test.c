/* The log's store on a disk that loses what was not synced: one rule a test. The simulation looks
 * for what nobody thought of. */
#include "sim/store.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static int set_up(void **state) {
    static struct sim_store store;
    sim_store_new(&store, 0, 1);
    *state = &store;
    return 0;
}

static int tear_down(void **state) {
    sim_store_free(*state);
    return 0;
}

static struct store_log_summary starts(struct sim_store *store) {
    struct store_log_summary summary;
    assert_int_equal(sim_store_open(store, 1, &summary), STATUS_OK);
    return summary;
}

static void loses_power(struct sim_store *store) {
    sim_store_close(store);
    sim_files_lose_power(&store->files, SIM_LOSES_ALL);
}

static enum status votes(struct sim_store *store, raft_term term, raft_id vote) {
    struct raft_hard_state hard = {.term = term, .vote = vote};
    const struct kv_log_batch batch = {.hard = &hard, .is_essential = true};
    const struct kv_log_batch *batches[] = {&batch};
    return sim_store_write(store, batches, 1);
}

static void what_was_synced_outlives_the_power(void **state) {
    struct sim_store *store = *state;
    (void)starts(store);
    assert_int_equal(votes(store, 4, 2), STATUS_OK);
    loses_power(store);
    assert_int_equal(starts(store).hard.vote, 2);
}

/* After a failed sync the page cache shows, clean, what the disk never got: only another write
 * brings it there. */
static void a_vote_whose_sync_failed_is_written_again_by_the_start_that_finds_it(void **state) {
    struct sim_store *store = *state;
    (void)starts(store);
    store->files.is_failing = true;
    assert_int_equal(votes(store, 4, 2), STATUS_IO);
    sim_store_close(store);
    assert_int_equal(starts(store).hard.vote, 2);
    loses_power(store);
    assert_int_equal(starts(store).hard.vote, 2);
}

static void a_vote_that_was_not_synced_is_synced_by_the_start_that_finds_it(void **state) {
    struct sim_store *store = *state;
    (void)starts(store);
    sim_files_kill(&store->files, 1);
    assert_int_equal(votes(store, 4, 2), STATUS_IO);
    sim_files_revive(&store->files);
    sim_store_close(store);
    assert_int_equal(starts(store).hard.vote, 2);
    loses_power(store);
    assert_int_equal(starts(store).hard.vote, 2);
}

static void a_vote_that_nobody_found_goes_with_the_power(void **state) {
    struct sim_store *store = *state;
    (void)starts(store);
    assert_int_equal(votes(store, 4, 2), STATUS_OK);
    sim_files_kill(&store->files, 1);
    assert_int_equal(votes(store, 5, 3), STATUS_IO);
    sim_files_revive(&store->files);
    loses_power(store);
    assert_int_equal(starts(store).hard.vote, 2);
}

/* Killed at each of its calls, whatever the disk got of it. */
static void a_start_that_is_cut_short_loses_nothing(void **state) {
    struct sim_store *store = *state;
    struct store_log_summary summary;
    enum status status = STATUS_IO;
    (void)starts(store);
    assert_int_equal(votes(store, 4, 2), STATUS_OK);
    sim_store_close(store);
    for (uint64_t calls = 0; status != STATUS_OK; calls++) {
        sim_files_kill(&store->files, calls);
        status = sim_store_open(store, 1, &summary);
        sim_files_revive(&store->files);
        sim_store_close(store);
        sim_files_lose_power(&store->files, calls % 2 == 0 ? SIM_LOSES_ALL : SIM_LOSES_SOME);
        assert_int_equal(starts(store).hard.vote, 2);
        sim_store_close(store);
        assert_true(calls < 1000);
    }
}

/* ---- Random histories ------------------------------------------------------------------------ */

#define ROUNDS 200
#define GROUP_MAX 3

struct model {
    struct sim_random random;
    raft_term term;
    raft_index first;
    raft_index last;
    raft_term terms[ROUNDS * GROUP_MAX + 1]; /* by index */
};

/* Each batch may replace entries, also those of an earlier batch in the same frame. */
static void writes_a_group(struct sim_store *store, struct model *model) {
    struct raft_entry entries[GROUP_MAX];
    struct raft_hard_state hard[GROUP_MAX];
    struct kv_log_batch batches[GROUP_MAX];
    const struct kv_log_batch *group[GROUP_MAX];
    size_t count = sim_random_between(&model->random, 1, GROUP_MAX);
    for (size_t i = 0; i < count; i++) {
        raft_index index = model->last + 1;
        if (sim_random_percent(&model->random, 30))
            index = sim_random_between(&model->random, model->first, index);
        bool truncates = index <= model->last;
        model->term += truncates;
        model->terms[model->last = index] = model->term;
        hard[i] = (struct raft_hard_state){.term = model->term};
        entries[i] = (struct raft_entry){.index = index,
                                         .term = model->term,
                                         .type = RAFT_ENTRY_COMMAND,
                                         .payload = bytes_of_text("entry")};
        batches[i] = (struct kv_log_batch){.hard = &hard[i],
                                           .truncate_from = truncates ? index : 0,
                                           .entries = &entries[i],
                                           .entry_count = 1};
        group[i] = &batches[i];
    }
    assert_int_equal(sim_store_write(store, group, count), STATUS_OK);
}

static enum status expect_entry(void *context, const struct raft_entry *entry) {
    const struct model *model = context;
    assert_int_equal(entry->term, model->terms[entry->index]);
    return STATUS_OK;
}

/* A whole cluster needs thousands of seeds to cut its log at a frame that rewrites itself. */
static void any_history_of_truncations_and_cuts_outlives_the_power(void **state) {
    struct sim_store *store = *state;
    struct model model = {.random.state = 1, .term = 1, .first = 1};
    (void)starts(store);
    for (size_t round = 1; round <= ROUNDS; round++) {
        writes_a_group(store, &model);
        if (round % 2 != 0)
            continue;
        raft_index through = sim_random_between(&model.random, model.first, model.last) - 1;
        if (through >= model.first)
            assert_int_equal(sim_store_cut(store, through, &model.first), STATUS_OK);
        loses_power(store);
        struct store_log_summary summary = starts(store);
        assert_int_equal(summary.first_index, model.first);
        assert_int_equal(summary.last_index, model.last);
        assert_int_equal(store_log_read(store->log, model.first, model.last, expect_entry, &model),
                         STATUS_OK);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_was_synced_outlives_the_power),
        TEST(a_vote_whose_sync_failed_is_written_again_by_the_start_that_finds_it),
        TEST(a_vote_that_was_not_synced_is_synced_by_the_start_that_finds_it),
        TEST(a_vote_that_nobody_found_goes_with_the_power),
        TEST(a_start_that_is_cut_short_loses_nothing),
        TEST(any_history_of_truncations_and_cuts_outlives_the_power),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
