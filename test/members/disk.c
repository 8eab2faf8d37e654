/* A node's log and state. A crash loses the writes that are in flight. */
#include "world.h"

#include "support/memory_base.h"

#include <stdlib.h>

#define ENTRIES_MAX ((size_t)16384)
#define RUNS_MAX ((size_t)256)

void disk_create(struct disk *disk) {
    *disk = (struct disk){.entries = malloc(ENTRIES_MAX * sizeof *disk->entries),
                          .state = memory_base_new(),
                          .sync_us = world_chance(30) ? 15000 : 1000};
    CHECK(disk->entries);
}

void disk_destroy(struct disk *disk) {
    free(disk->entries);
    memory_base_free(disk->state);
    *disk = (struct disk){0};
}

static void append(struct disk *disk, struct raft_entry entry) {
    CHECK(entry.index == disk->last_index + 1 && entry.index < ENTRIES_MAX);
    entry.payload.data = world_copy(entry.payload.data, entry.payload.len);
    disk->entries[++disk->last_index] = entry;
}

void disk_bootstrap(struct disk *disk, const struct raft_configuration *members) {
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    size_t len = raft_configuration_encode(members, payload, sizeof payload);
    append(disk, (struct raft_entry){1, 1, RAFT_ENTRY_CONFIGURATION, bytes_of(payload, len)});
    disk->hard.term = 1;
}

/* ---- Ports ----------------------------------------------------------------------------------- */

static void write_batch(void *context, void *data, uint64_t life) {
    struct node *node = context;
    struct replica_batch *batch = data;
    if (life != node->life)
        return;
    if (batch->log.truncate_from != 0)
        node->disk.last_index = least(node->disk.last_index, batch->log.truncate_from - 1);
    if (batch->log.hard)
        node->disk.hard = *batch->log.hard;
    for (size_t i = 0; i < batch->log.entry_count; i++)
        append(&node->disk, batch->log.entries[i]);
    batch->status = STATUS_OK;
    batch->has_room = true;
    node_post(node, &batch->event);
}

static void submit(void *context, struct replica_batch *batch) {
    struct node *node = context;
    uint64_t at_us = world.now_us + sim_random_latency(&world.random, node->disk.sync_us);
    if (at_us > node->disk.idle_at_us)
        node->disk.idle_at_us = at_us;
    world_plan(node->disk.idle_at_us - world.now_us, write_batch, node, batch, node->life);
}

/* A full node asks for a cut, which fails here. */
static void keep_log(void *node, struct replica_cut *cut) {
    node_post(node, &cut->event);
}

static void record_commit(void *context, raft_index index) {
    struct node *node = context;
    node->disk.commit_index = index;
}

static enum status read_entries(void *context, raft_index first, raft_index last,
                                kv_entry_visit *visit, void *visitor) {
    const struct node *node = context;
    enum status status = STATUS_OK;
    CHECK(last <= node->disk.last_index);
    for (raft_index index = first; index <= last && status == STATUS_OK; index++)
        status = visit(visitor, &node->disk.entries[index]);
    return status;
}

static struct kv_room measure(const struct node *node) {
    return (struct kv_room){.used_bytes = memory_base_bytes(node->disk.state),
                            .quota_bytes = node->quota_bytes};
}

static void write_flush(void *context, void *data, uint64_t life) {
    struct node *node = context;
    struct replica_flush *flush = data;
    if (life != node->life)
        return;
    memory_base_flush(node->disk.state, flush->flush);
    flush->status = STATUS_OK;
    flush->is_done = true;
    flush->has_room = true;
    flush->room = measure(node);
    flush->file_bytes = flush->room.used_bytes;
    node_post(node, &flush->event);
}

static void flush_state(void *context, struct replica_flush *flush) {
    struct node *node = context;
    uint64_t hung_us = node->disk.flushes_at_us - least(node->disk.flushes_at_us, world.now_us);
    world_plan(hung_us + node->disk.flush_us, write_flush, node, flush, node->life);
}

static void check_space(void *node, struct replica_room *room) {
    room->log_has_room = true;
    room->state_has_room = true;
    room->state_room = measure(node);
    node_post(node, &room->event);
}

/* ---- Start ----------------------------------------------------------------------------------- */

static void read_log(const struct disk *disk, struct raft_config *raft) {
    struct raft_term_run runs[RUNS_MAX];
    for (raft_index index = 1; index <= disk->last_index; index++) {
        const struct raft_entry *entry = &disk->entries[index];
        CHECK(raft->run_count < RUNS_MAX);
        if (index == 1 || entry->term != entry[-1].term)
            runs[raft->run_count++] = (struct raft_term_run){index, entry->term};
        if (entry->type != RAFT_ENTRY_CONFIGURATION)
            continue;
        raft->configuration_before = raft->configuration;
        CHECK(raft_configuration_decode(entry->payload, &raft->configuration) == STATUS_OK);
        raft->configuration.index = index;
    }
    raft->runs = world_copy(runs, raft->run_count * sizeof *runs);
    raft->hard = disk->hard;
    raft->last_index = disk->last_index;
    raft->commit_index = world_chance(20) ? 0 : disk->commit_index; /* it is not synced */
}

void disk_open(struct node *node, struct replica_config *config) {
    config->ports.log = (struct replica_log_ports){.context = node,
                                                   .submit = submit,
                                                   .cut = keep_log,
                                                   .commit = record_commit,
                                                   .read = read_entries};
    config->ports.state = (struct replica_state_ports){node, flush_state, check_space};
    config->keep_entries = ENTRIES_MAX;
    config->keep_bytes = UINT64_MAX / 2;
    config->machine = (struct kv_machine_config){.base = memory_base_view(node->disk.state),
                                                 .meta = memory_base_reopen(node->disk.state),
                                                 .generation = 1,
                                                 .memtable_bytes = 256 * KIB};
    config->raft.applied_index = config->machine.meta.applied_index;
    read_log(&node->disk, &config->raft);
}
