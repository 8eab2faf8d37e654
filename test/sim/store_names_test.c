/* Each operation that creates, replaces or removes files is interrupted at each of its writes,
 * syncs and unlinks. A simulated cluster rarely or never crashes inside these operations. */
#include "os/logger.h"
#include "sim/store.h"
#include "store/defragment.h"
#include "store/internal.h"
#include "support/memory_base.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#define SNAPSHOT_INDEX 5

enum ending {
    KILL,
    IO_ERROR,   /* the calls fail, but the process can still close its stores */
    TOTAL_LOSS, /* the power fails, and all that is unsynced is lost */
    PARTIAL_LOSS,
};

/* Each partial loss selects other sectors and names. */
static const enum ending endings[] = {KILL,         IO_ERROR,     TOTAL_LOSS,
                                      PARTIAL_LOSS, PARTIAL_LOSS, PARTIAL_LOSS};

static struct sim_store store;
static struct sim_saved snapshot;

/* The stores must have at least this much after a start. */
static struct progress {
    raft_index logged;
    raft_index applied;
} acknowledged;

static const struct raft_configuration members = {
    .count = 1, .members = {{.id = 1, .rights = RAFT_VOTER_NEW, .name = "node"}}};

/* ---- Operations ------------------------------------------------------------------------------ */

typedef enum status operation(void);

static enum status start(void) {
    struct store_log_summary log;
    struct kv_meta meta;
    enum status status = sim_store_open(&store, 1, &log);
    if (status == STATUS_OK)
        status = sim_store_open_state(&store, log.state_generation, &meta);
    if (status != STATUS_OK)
        return status;
    assert_in_range(log.last_index, acknowledged.logged, UINT64_MAX);
    assert_in_range(meta.applied_index, acknowledged.applied, log.last_index);
    assert_true(log.first_index <= meta.applied_index + 1);
    acknowledged = (struct progress){log.last_index, meta.applied_index};
    return STATUS_OK;
}

/* Logs one more entry, and flushes a state that has applied it. */
static enum status advance(void) {
    const struct raft_entry entry = {.index = acknowledged.logged + 1,
                                     .term = 1,
                                     .type = RAFT_ENTRY_NOOP};
    const struct kv_log_batch batch = {.hard = &(struct raft_hard_state){.term = 1},
                                       .entries = &entry,
                                       .entry_count = 1};
    struct memory_base *base = memory_base_new();
    const struct kv_machine_config config = {.base = memory_base_view(base),
                                             .meta.applied_index = acknowledged.logged,
                                             .memtable_bytes = MIB};
    struct kv_machine *machine;
    assert_int_equal(kv_machine_new(&config, &machine), STATUS_OK);
    assert_int_equal(kv_machine_apply(machine, &entry, &(struct kv_response){0}), STATUS_OK);
    const struct kv_flush *flush = kv_machine_freeze(machine);
    enum status status = sim_store_write(&store, &(const struct kv_log_batch *){&batch}, 1);
    for (bool is_done = false; status == STATUS_OK && !is_done;)
        status = sim_store_flush(&store, flush, &is_done);
    if (status == STATUS_OK)
        acknowledged = (struct progress){entry.index, entry.index};
    kv_machine_free(machine);
    memory_base_free(base);
    return status;
}

static enum status replace_segment(void) {
    raft_index through = acknowledged.applied, first;
    sim_files_use(&store.files);
    enum status status = store__log_segments_rotate(store.log);
    sim_files_use(NULL);
    if (status == STATUS_OK)
        status = advance();
    return status == STATUS_OK ? sim_store_cut(&store, through, &first) : status;
}

static enum status install_snapshot(void) {
    const struct store_log_install install = {.index = SNAPSHOT_INDEX,
                                              .term = 1,
                                              .configuration = &members,
                                              .state_generation = 1};
    enum status status = sim_store_build(&store, 1, &snapshot);
    if (status == STATUS_OK)
        status = sim_store_install(&store, &install, &(struct store_log_installed){0});
    if (status != STATUS_OK)
        return status;
    acknowledged = (struct progress){SNAPSHOT_INDEX, SNAPSHOT_INDEX};
    return sim_store_open_state(&store, 1, &(struct kv_meta){0});
}

static enum status defragment(void) {
    struct store_defragment *copy = NULL;
    struct store_state *old = store.state;
    sim_files_use(&store.files);
    enum status status = store_defragment_new(store.directory, old, 0, &copy);
    while (status == STATUS_OK && store.state == old)
        status = store_defragment_step(copy, &store.state);
    store_defragment_free(copy);
    if (store.state != old)
        store_state_close(old);
    sim_files_use(NULL);
    return status;
}

/* ---- Crashes --------------------------------------------------------------------------------- */

/* Without entries, the node has never started. */
static void given_a_node(raft_index entries, uint64_t seed) {
    sim_store_new(&store, 0, seed);
    acknowledged = (struct progress){0};
    if (entries > 0)
        assert_int_equal(start(), STATUS_OK);
    while (acknowledged.logged < entries)
        assert_int_equal(advance(), STATUS_OK);
}

static void restart(enum ending ending) {
    if (ending == IO_ERROR)
        sim_files_revive(&store.files);
    sim_store_close(&store);
    sim_files_revive(&store.files);
    if (ending == TOTAL_LOSS || ending == PARTIAL_LOSS)
        sim_files_lose_power(&store.files, ending == TOTAL_LOSS ? SIM_LOSES_ALL : SIM_LOSES_SOME);
    if (start() != STATUS_OK)
        fail_msg("the node does not start: %s", sim_store_problem(&store));
}

/* The second restart shows whether the first one synced the names that it found. */
static void crash_at_each_call(raft_index entries, operation *operate) {
    bool is_complete = false;
    for (uint64_t calls = 0; !is_complete; calls++) {
        assert_true(calls < 200);
        for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
            given_a_node(entries, sim_mix(calls, i));
            sim_files_kill(&store.files, calls);
            is_complete = operate() == STATUS_OK && advance() == STATUS_OK;
            restart(endings[i]);
            assert_int_equal(advance(), STATUS_OK);
            restart(TOTAL_LOSS);
            sim_store_free(&store);
        }
    }
}

static void the_first_start_survives_any_crash(void **state) {
    (void)state;
    crash_at_each_call(0, start);
}

static void a_change_of_segments_survives_any_crash(void **state) {
    (void)state;
    crash_at_each_call(1, replace_segment);
}

static void the_installation_of_a_snapshot_survives_any_crash(void **state) {
    (void)state;
    given_a_node(SNAPSHOT_INDEX, 1);
    assert_int_equal(sim_store_save(&store, &snapshot), STATUS_OK);
    sim_store_free(&store);
    crash_at_each_call(1, install_snapshot);
    free(snapshot.data);
}

static void a_defragmentation_survives_any_crash(void **state) {
    (void)state;
    crash_at_each_call(1, defragment);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_start_survives_any_crash),
        cmocka_unit_test(a_change_of_segments_survives_any_crash),
        cmocka_unit_test(the_installation_of_a_snapshot_survives_any_crash),
        cmocka_unit_test(a_defragmentation_survives_any_crash),
    };
    log_configure(LOG_LEVEL_ERROR, LOG_FORMAT_LOGFMT); /* each interrupted cleanup would warn */
    return cmocka_run_group_tests(tests, NULL, NULL);
}
