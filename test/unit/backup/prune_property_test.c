/* After any sequence of uploads, corruptions, merges and prunings, every point that could be
 * restored and is within the retention still can. Real restores are the oracle. */
#include "support/assertions.h"
#include "support/backed_up.h"
#include "support/chance.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define HISTORIES 30
#define ENTRIES 24
#define RETAINED_ENTRIES_MAX 5
#define WRITER 7

static struct backed_up *const cluster = &backup.clusters[0];
static struct chance chance;
static raft_index uploaded_index;

/* These show that the histories exercise the property. */
static size_t deleted_count, restored_count;

static struct backup_archive *listed(void) {
    assert_ok(backup_list(backup.archive, cluster->id));
    return backup.archive;
}

/* ---- Uploads and corruption ------------------------------------------------------------------ */

/* A segment may span a base. After a failover, it may also repeat entries. */
static void upload_segment(raft_index last) {
    raft_index repeated = chance_one_in(&chance, 4) ? chance_below(&chance, 4) : 0;
    backed_up_segment(cluster, uploaded_index + 1 - least(repeated, uploaded_index), last);
    uploaded_index = last;
}

static void corrupt_or_delete(struct backup_object object) {
    if (chance_one_in(&chance, 3))
        backup_delete(object);
    else
        backup_corrupt(object);
}

static void upload_base(void) {
    const struct backup_object base = backed_up_base(cluster);
    if (chance_one_in(&chance, 3))
        corrupt_or_delete(chance_one_in(&chance, 4) ? base : backup__part_of(&base, 0));
}

/* A pruning that is retried relies on its earlier check of the kept base for some hours. It then
 * deletes only what the first attempt could have deleted. A restart ends that period. */
static void corrupt_any_object(void) {
    const struct backup_archive *archive = listed();
    if (archive->count == 0)
        return;
    const struct backup_object object = archive->objects[chance_below(&chance, archive->count)];
    corrupt_or_delete(object);
    if (object.id == archive->kept_base_id)
        backup_use_keys(NULL);
}

/* ---- Deleting -------------------------------------------------------------------------------- */

static enum status (*remove_object)(struct backup_storage *, const char *);
static uint64_t deletes_left;

static enum status remove_until_outage(struct backup_storage *storage, const char *name) {
    if (deletes_left == 0)
        return STATUS_IO;
    deletes_left--;
    deleted_count++;
    return remove_object(storage, name);
}

static void prune_or_merge(uint64_t expired_ms) {
    struct backup_storage *storage = backup.archive->storage;
    remove_object = storage->remove;
    storage->remove = remove_until_outage;
    deletes_left = chance_one_in(&chance, 3) ? chance_below(&chance, 5) : UINT64_MAX;
    enum status status = chance_one_in(&chance, 4) ? backup__merge(listed(), WRITER)
                                                   : backup__prune(listed(), expired_ms, WRITER);
    assert_true(status == STATUS_OK || backup__is_fault(status) || deletes_left == 0);
    storage->remove = remove_object;
}

/* ---- The property ---------------------------------------------------------------------------- */

static bool is_restorable(raft_index index) {
    const struct backup_mark *mark = &cluster->marks[index];
    const struct backup_target target = {.cluster_id = cluster->id,
                                         .revision = mark->point.revision};
    struct store_restore *restore;
    uint64_t at_ms;
    enum status status = backup_replay(listed(), &target, &restore, &at_ms);
    if (backup__is_fault(status))
        return false;
    assert_ok(status);
    assert_int_equal(kv_machine_meta(store_restore_machine(restore))->hash, mark->hash);
    store_restore_free(restore);
    restored_count++;
    return true;
}

static void expect_upkeep_to_retain(raft_index first, raft_index last) {
    bool was_restorable[ENTRIES + 1];
    for (raft_index index = first; index <= last; index++)
        was_restorable[index] = is_restorable(index);
    /* Entry `first` is the one in effect when the retention begins. */
    for (uint64_t runs = 1 + chance_below(&chance, 3); runs > 0; runs--)
        prune_or_merge(cluster->marks[first].point.at_ms + chance_below(&chance, 2));
    for (raft_index index = first; index <= last; index++)
        if (was_restorable[index] && !is_restorable(index))
            fail_msg("entry %" PRIu64 " can no longer be restored: %s", index,
                     backup.archive->failure.text);
}

static void run_history(void) {
    uploaded_index = 0;
    for (raft_index last = 1; last <= ENTRIES; last++) {
        backed_up_fill(cluster, last);
        if (!chance_one_in(&chance, 3))
            upload_segment(last);
        if (last == 1 || chance_one_in(&chance, 4))
            upload_base();
        if (chance_one_in(&chance, 10))
            corrupt_any_object();
        if (last > RETAINED_ENTRIES_MAX && chance_one_in(&chance, 5))
            expect_upkeep_to_retain(last - chance_below(&chance, RETAINED_ENTRIES_MAX), last);
    }
}

static void every_restorable_point_within_the_retention_stays_restorable(void **state) {
    chance = chance_new();
    for (size_t history = 0; history < HISTORIES; history++) {
        run_history();
        backup_teardown(state);
        backup_setup(state);
    }
    assert_true(deleted_count > HISTORIES && restored_count > HISTORIES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            every_restorable_point_within_the_retention_stays_restorable, backup_setup,
            backup_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
