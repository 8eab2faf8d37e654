/* The state on a node's disk: the real store's, held to the one in memory. */
#include "sim/sim.h"

#include <inttypes.h>

/* One that is full is not asked: the stores' own bounds have tests of their own. */
enum status sim_disk_write_flush(struct sim_disk *disk, struct replica_flush *flush) {
    struct sim_files *files = &disk->store.files;
    flush->is_done = false;
    if (disk->is_full)
        return STATUS_DISK_FULL;
    files->is_failing = disk->is_broken;
    disk->halfway = flush->flush;
    enum status status = sim_store_flush(&disk->store, flush->flush, &flush->is_done);
    disk->is_broken = files->is_failing;
    files->is_failing = false;
    if (status == STATUS_OK && flush->is_done) {
        memory_base_flush(disk->base, flush->flush);
        disk->halfway = NULL;
    }
    return status;
}

void sim_disk_flush_halfway(struct sim_disk *disk) {
    enum status status = STATUS_OK;
    bool is_done = false;
    const struct kv_flush *flush = disk->flush ? disk->flush->flush : disk->halfway;
    disk->halfway = NULL;
    if (!flush)
        return;
    disk->doubt.base = memory_base_copy(disk->base);
    memory_base_flush(disk->doubt.base, flush);
    if (!disk->flush || disk->is_full)
        return;
    sim_files_kill(&disk->store.files, sim_random_below(&disk->random, 20));
    while (status == STATUS_OK && !is_done)
        status = sim_store_flush(&disk->store, flush, &is_done);
    sim_trace(disk->sim, "node %zu is killed while it flushes: %s", disk->node->number,
              status_name(status));
    sim_files_revive(&disk->store.files);
}

static bool is_of(const struct kv_meta *found, struct memory_base *base) {
    struct kv_meta meta = memory_base_reopen(base);
    return found->applied_index == meta.applied_index && found->applied_term == meta.applied_term &&
           found->record_count == meta.record_count && found->hash == meta.hash &&
           found->is_partial == meta.is_partial;
}

void sim_disk_find_state(struct sim_disk *disk, uint64_t generation) {
    struct kv_meta found;
    enum status status = sim_store_open_state(&disk->store, generation, &found);
    if (status != STATUS_OK)
        sim_fail(disk->sim, "node %zu cannot open its state: %s", disk->node->number,
                 sim_store_problem(&disk->store));
    if (!sim_store_is_sound(&disk->store))
        sim_fail(disk->sim, "node %zu has a state that is not whole", disk->node->number);
    bool is_flushed = disk->doubt.base && is_of(&found, disk->doubt.base);
    if (!is_flushed && !is_of(&found, disk->base))
        sim_fail(disk->sim, "node %zu finds a state of %" PRIu64 " that nobody wrote",
                 disk->node->number, found.applied_index);
    memory_base_free(is_flushed ? disk->base : disk->doubt.base);
    disk->base = is_flushed ? disk->doubt.base : disk->base;
    disk->doubt.base = NULL;
}
