#include "sim/disk.h"

#include "replica/write_group.h"
#include "sim/checks.h"
#include "sim/sim.h"

#include <inttypes.h>
#include <stdlib.h>

static void free_entries(struct sim_disk *disk, raft_index first, raft_index last) {
    for (raft_index index = first; index <= last; index++)
        free((void *)(uintptr_t)disk->entries[index].entry.payload.data);
}

void sim_disk_close(struct sim_disk *disk) {
    free_entries(disk, disk->first_index, disk->last_index);
    free(disk->entries);
    free(disk->configurations);
    memory_base_free(disk->base);
    memory_base_free(disk->old_base);
    memory_base_free(disk->doubt.base);
    sim_store_free(&disk->store);
}

const struct sim_entry *sim_disk_entry(const struct sim_disk *disk, raft_index index) {
    bool is_there = index >= disk->first_index && index <= disk->last_index;
    return is_there ? &disk->entries[index] : NULL;
}

uint64_t sim_disk_chain(const struct sim_disk *disk, raft_index index) {
    return index <= disk->last_index ? disk->entries[index].chain : 0;
}

bool sim_disk_holds(const struct sim_disk *disk, raft_index index) {
    raft_index at = index < disk->installed_index ? disk->installed_index : index;
    const struct sim_checks *checks = disk->sim->checks;
    return at <= checks->commit_count && sim_disk_chain(disk, at) == checks->commits[at].chain;
}

/* ---- Writing --------------------------------------------------------------------------------- */

static void truncate(struct sim_disk *disk, raft_index from) {
    if (from == 0 || from > disk->last_index)
        return;
    sim_check_truncated(disk->sim, disk->node, from);
    free_entries(disk, from, disk->last_index);
    disk->last_index = from - 1;
    while (disk->configuration_count > 0 &&
           disk->configurations[disk->configuration_count - 1].index >= from)
        disk->configuration_count--;
}

static uint64_t chain_of(uint64_t before, const struct raft_entry *entry) {
    uint64_t chain = sim_mix(sim_mix(before, entry->term), entry->type);
    for (size_t i = 0; i < entry->payload.len; i++)
        chain = (chain ^ entry->payload.data[i]) * 0x100000001b3;
    return sim_mix(chain, entry->payload.len);
}

static void note_configuration(struct sim_disk *disk, const struct raft_entry *entry) {
    if (disk->configuration_count == disk->configuration_capacity) {
        disk->configuration_capacity *= 2;
        disk->configurations = realloc(disk->configurations,
                                       disk->configuration_capacity * sizeof *disk->configurations);
        CHECK(disk->configurations);
    }
    struct raft_configuration *next = &disk->configurations[disk->configuration_count++];
    CHECK(raft_configuration_decode(entry->payload, next) == STATUS_OK);
    next->index = entry->index;
}

static void make_place(struct sim_disk *disk, raft_index index) {
    size_t capacity = disk->capacity;
    while (index >= capacity)
        capacity *= 2;
    if (capacity == disk->capacity)
        return;
    disk->entries = realloc(disk->entries, capacity * sizeof *disk->entries);
    CHECK(disk->entries);
    memset(disk->entries + disk->capacity, 0, (capacity - disk->capacity) * sizeof *disk->entries);
    disk->capacity = capacity;
}

static void append(struct sim_disk *disk, const struct raft_entry *entry) {
    CHECK(entry->index == disk->last_index + 1);
    make_place(disk, entry->index);
    struct sim_entry *copy = &disk->entries[entry->index];
    *copy = (struct sim_entry){.entry = *entry};
    if (entry->payload.len > 0) {
        uint8_t *payload = malloc(entry->payload.len);
        CHECK(payload);
        memcpy(payload, entry->payload.data, entry->payload.len);
        copy->entry.payload.data = payload;
    } else {
        copy->entry.payload.data = NULL;
    }
    copy->chain = chain_of(disk->entries[entry->index - 1].chain, entry);
    disk->last_index = entry->index;
    if (entry->type == RAFT_ENTRY_CONFIGURATION)
        note_configuration(disk, entry);
    sim_check_appended(disk->sim, disk->node, copy);
}

static void write_batch(struct sim_disk *disk, const struct kv_log_batch *batch) {
    truncate(disk, batch->truncate_from);
    if (batch->hard) {
        sim_check_hard(disk->sim, disk->node, batch->hard);
        disk->hard = *batch->hard;
    }
    for (size_t i = 0; i < batch->entry_count; i++)
        append(disk, &batch->entries[i]);
}

/* The reserve is for votes and single entries, as long as it lasts. */
static bool has_room(struct sim_disk *disk, const struct kv_log_batch *batch) {
    if (!disk->is_full)
        return true;
    bool may_use_reserve = batch->is_essential && batch->entry_count <= 1;
    return may_use_reserve && !(disk->is_exhausted && sim_random_percent(&disk->random, 50));
}

/* ---- Making one ------------------------------------------------------------------------------ */

/* The first entry of every first member (facts of the bootstrap protocol are elsewhere). */
static void found(struct sim_disk *disk, const struct raft_configuration *bootstrap) {
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    size_t len = raft_configuration_encode(bootstrap, payload, sizeof payload);
    append(disk, &(struct raft_entry){.index = 1,
                                      .term = 1,
                                      .type = RAFT_ENTRY_CONFIGURATION,
                                      .payload = bytes_of(payload, len)});
    disk->hard.term = 1;
}

static void make_log(struct sim_disk *disk, const struct raft_configuration *bootstrap) {
    struct store_log_summary summary;
    uint64_t seed = sim_mix(disk->sim->options.seed, disk->node->id);
    sim_store_new(&disk->store, disk->sim->store_count++, seed);
    CHECK(sim_store_open(&disk->store, disk->node->id, &summary) == STATUS_OK);
    sim_disk_note_start(disk, (struct handshake_pair){.counter = summary.identity.start_counter,
                                                      .nonce = summary.identity.start_nonce});
    if (bootstrap->count > 0)
        CHECK(sim_store_found(&disk->store, bootstrap) == STATUS_OK);
    else
        CHECK(sim_store_join(&disk->store) == STATUS_OK);
    sim_store_close(&disk->store);
}

void sim_disk_open(struct sim_disk *disk, struct sim *sim, struct sim_node *node,
                   const struct raft_configuration *bootstrap) {
    *disk = (struct sim_disk){
        .sim = sim,
        .node = node,
        .random = sim_random_of(sim_mix(sim->options.seed, node->id), SIM_STREAM_DISK),
        .first_index = 1,
        .capacity = 256,
        .entries = calloc(256, sizeof *disk->entries),
        .configuration_capacity = 8,
        .configurations = calloc(8, sizeof *disk->configurations),
        .base = memory_base_new(),
        .slow_factor = 1,
    };
    CHECK(disk->entries && disk->configurations);
    make_log(disk, bootstrap);
    if (bootstrap->count > 0)
        found(disk, bootstrap);
}

/* ---- The log writer -------------------------------------------------------------------------- */

static void log_written(void *context, void *data, uint64_t tag);

static void write_begin(struct sim_disk *disk) {
    bool has_work = disk->batch_count > 0 || disk->cut || disk->room || disk->asked_note_count > 0;
    if (disk->is_writing || !has_work)
        return;
    disk->is_waiting = disk->is_hung;
    if (disk->is_hung)
        return;
    disk->is_writing = true;
    disk->group_count = disk->batch_count;
    uint64_t sync_us = disk->sim->weather.sync_us * disk->slow_factor;
    sim_plan(disk->sim, sim_random_latency(&disk->random, sync_us), log_written, disk, NULL,
             disk->life);
}

static void trace_batch(const struct sim_disk *disk, const struct replica_batch *batch) {
    sim_trace(disk->sim,
              "node %zu batch %" PRIu64 ": from %" PRIu64 " truncated, %" PRIu64 "..%" PRIu64
              " (%zu), hard %" PRIu64 "/%" PRIu64 ": %s; disk up to %" PRIu64,
              disk->node->number, batch->raft.number, batch->log.truncate_from, batch->raft.first,
              batch->raft.last, batch->log.entry_count, batch->log.hard ? batch->log.hard->term : 0,
              batch->log.hard ? batch->log.hard->vote : 0, status_name(batch->status),
              disk->last_index);
}

/* ---- What a killed process leaves ------------------------------------------------------------ */

static void doubt_group(struct sim_disk *disk) {
    struct sim_doubt *doubt = &disk->doubt;
    if (doubt->from == 0)
        doubt->from = disk->last_index + 1;
    for (size_t i = 0; i < disk->group_count; i++) {
        const struct kv_log_batch *batch = &disk->batches[i]->log;
        if (batch->truncate_from != 0 && batch->truncate_from < doubt->from)
            doubt->from = batch->truncate_from;
        if (batch->hard && doubt->hard_count < BATCHES_IN_FLIGHT_MAX)
            doubt->hard[doubt->hard_count++] = *batch->hard;
    }
}

/* ---- Batches --------------------------------------------------------------------------------- */

static enum status write_group(void *context, const struct kv_log_batch *const *batches,
                               size_t count) {
    struct sim_disk *disk = context;
    for (size_t i = 0; i < count; i++)
        if (!has_room(disk, batches[i]))
            return STATUS_DISK_FULL;
    return sim_store_write(&disk->store, batches, count);
}

static void give_back(void *context, struct replica_batch *batch, enum status status) {
    struct sim_disk *disk = context;
    if (status == STATUS_OK)
        write_batch(disk, &batch->log);
    if (status == STATUS_OK && batch->log.entry_count > 0)
        disk->synced_commit_index = disk->commit_index;
    batch->status = status;
    batch->has_room = !disk->is_full;
    batch->free_bytes = disk->is_full ? 0 : disk->sim->weather.free_bytes;
    trace_batch(disk, batch);
    sim_node_post(disk->node, &batch->event);
}

static enum status write_batches(struct sim_disk *disk) {
    const struct log_group_port port = {disk, write_group, give_back};
    enum status status = log_group_write(&disk->order, &port, disk->batches, disk->group_count);
    if (status != STATUS_OK) {
        doubt_group(disk);
        return status;
    }
    disk->batch_count -= disk->group_count;
    for (size_t i = 0; i < disk->batch_count; i++)
        disk->batches[i] = disk->batches[i + disk->group_count];
    disk->group_count = 0;
    return STATUS_OK;
}

static void follow_cut(struct sim_disk *disk, raft_index first) {
    free_entries(disk, disk->first_index, first - 1);
    disk->first_index = first;
}

static enum status cut_log(struct sim_disk *disk) {
    struct replica_cut *cut = disk->cut;
    if (!cut)
        return STATUS_OK;
    CHECK(cut->through <= disk->last_index);
    enum status status = sim_store_cut(&disk->store, cut->through, &cut->first_index);
    if (status == STATUS_OK)
        follow_cut(disk, cut->first_index);
    else if (status != STATUS_DISK_FULL) {
        disk->doubt.through = cut->through;
        return status;
    }
    disk->cut = NULL;
    sim_node_post(disk->node, &cut->event);
    return STATUS_OK;
}

/* False: what it leads to ends the process. */
static bool give_back_notes(struct sim_disk *disk) {
    uint64_t life = disk->life;
    while (disk->life == life && disk->asked_note_count > 0) {
        struct sim_note note = disk->asked_notes[--disk->asked_note_count];
        sim_disk_write_note(disk, &note);
        sim_links_noted(disk->node, note.id, note.pair);
    }
    return disk->life == life;
}

/* What is on the disk now, nobody knows, and the process ends. Damage that is met ends the
 * identity. */
static void end_process(struct sim_disk *disk, enum status status) {
    sim_trace(disk->sim, "node %zu: a write fails: %s", disk->node->number, status_name(status));
    if (status == STATUS_CORRUPT && disk->is_log_rotten)
        sim_lose(disk->sim, disk->node);
    else if (status == STATUS_IO)
        sim_end_process(disk->sim, disk->node);
    else
        sim_fail(disk->sim, "node %zu cannot write its log: %s", disk->node->number,
                 status_name(status));
}

static enum status write_log(struct sim_disk *disk) {
    struct sim_files *files = &disk->store.files;
    files->is_failing = disk->is_broken;
    files->is_full = disk->is_full;
    enum status status = write_batches(disk);
    if (status == STATUS_OK)
        status = cut_log(disk);
    disk->is_broken = files->is_failing; /* nothing was synced */
    files->is_failing = false;
    files->is_full = false; /* starts, flushes and snapshots are refused as a whole, or have room */
    return status;
}

static void publish_commit(struct sim_disk *disk) {
    sim_store_publish_commit(&disk->store);
    if (disk->commit_index >= disk->first_index) /* otherwise the state has it */
        disk->written_commit_index = disk->commit_index;
}

void sim_disk_commit(struct sim_disk *disk, raft_index index) {
    disk->commit_index = index;
    store_log_commit(disk->store.log, index);
    if (!disk->is_writing && !disk->is_hung)
        publish_commit(disk);
}

static void log_written(void *context, void *data, uint64_t tag) {
    struct sim_disk *disk = context;
    (void)data;
    if (tag != disk->life)
        return;
    disk->is_writing = false;
    enum status status = write_log(disk);
    if (status != STATUS_OK) {
        end_process(disk, status);
        return;
    }
    publish_commit(disk);
    if (!give_back_notes(disk))
        return;
    if (disk->room) {
        disk->room->log_has_room = !disk->is_full;
        disk->room->state_has_room = !disk->is_full;
        sim_node_post(disk->node, &disk->room->event);
        disk->room = NULL;
    }
    write_begin(disk);
}

void sim_disk_submit(struct sim_disk *disk, struct replica_batch *batch) {
    CHECK(disk->batch_count < BATCHES_IN_FLIGHT_MAX);
    disk->batches[disk->batch_count++] = batch;
    write_begin(disk);
}

void sim_disk_cut(struct sim_disk *disk, struct replica_cut *cut) {
    CHECK(!disk->cut);
    disk->cut = cut;
    write_begin(disk);
}

void sim_disk_note(struct sim_disk *disk, raft_id id, struct handshake_pair pair) {
    size_t at = 0;
    while (at < disk->asked_note_count && disk->asked_notes[at].id != id)
        at++;
    CHECK(at < SIM_NOTES_MAX);
    disk->asked_notes[at] = (struct sim_note){.id = id, .pair = pair};
    if (at == disk->asked_note_count)
        disk->asked_note_count++;
    write_begin(disk);
}

void sim_disk_check_room(struct sim_disk *disk, struct replica_room *room) {
    CHECK(!disk->room);
    disk->room = room;
    write_begin(disk);
}

void sim_disk_hang(struct sim_disk *disk, bool is_hung) {
    disk->is_hung = is_hung;
    if (!is_hung && disk->is_waiting)
        write_begin(disk);
}

/* ---- Installing a snapshot ------------------------------------------------------------------- */

static void drop_configurations(struct sim_disk *disk, raft_index through) {
    size_t kept = 0;
    for (size_t i = 0; i < disk->configuration_count; i++)
        if (disk->configurations[i].index > through)
            disk->configurations[kept++] = disk->configurations[i];
    disk->configuration_count = kept;
}

static void put_configuration_first(struct sim_disk *disk,
                                    const struct raft_configuration *configuration) {
    CHECK(disk->configuration_count < disk->configuration_capacity);
    for (size_t i = disk->configuration_count; i > 0; i--)
        disk->configurations[i] = disk->configurations[i - 1];
    disk->configurations[0] = *configuration;
    disk->configuration_count++;
}

static bool is_held(const struct sim_disk *disk, raft_index index, raft_term term) {
    return index <= disk->last_index && index + 1 >= disk->first_index &&
           disk->entries[index].entry.term == term;
}

static void reset_log(struct sim_disk *disk, const struct sim_snapshot *snapshot) {
    raft_index index = snapshot->install.index;
    if (disk->last_index > index)
        sim_check_truncated(disk->sim, disk->node, index + 1);
    free_entries(disk, disk->first_index, disk->last_index);
    make_place(disk, index);
    disk->entries[index] =
        (struct sim_entry){.entry = {.index = index, .term = snapshot->install.term},
                           .chain = snapshot->chain};
    disk->configuration_count = 0;
    disk->last_index = index;
    disk->first_index = index + 1;
}

static void install_in_log(struct sim_disk *disk, struct sim_snapshot *snapshot) {
    struct store_log_installed installed;
    struct store_log_install install = {.index = snapshot->install.index,
                                        .term = snapshot->install.term,
                                        .configuration = &snapshot->install.configuration,
                                        .state_generation = snapshot->install.generation};
    struct kv_meta meta;
    disk->store.files.is_full = disk->is_full; /* as of the last batch until now */
    enum status status = sim_store_build(&disk->store, install.state_generation, &snapshot->saved);
    if (status == STATUS_OK)
        status = sim_store_install(&disk->store, &install, &installed);
    if (status == STATUS_OK)
        status = sim_store_open_state(&disk->store, install.state_generation, &meta);
    if (status != STATUS_OK)
        sim_fail(disk->sim, "node %zu cannot install a snapshot: %s", disk->node->number,
                 status_name(status));
    snapshot->install.is_log_kept = installed.is_kept;
    if (installed.is_kept != is_held(disk, install.index, install.term))
        sim_fail(disk->sim, "node %zu %s what follows a snapshot", disk->node->number,
                 installed.is_kept ? "keeps" : "drops");
}

/* Figure 5.3, and one synced transaction for all of it. */
static void install(struct sim_disk *disk, struct sim_snapshot *snapshot) {
    raft_index index = snapshot->install.index;
    install_in_log(disk, snapshot);
    if (snapshot->install.is_log_kept) {
        free_entries(disk, disk->first_index, index);
        disk->first_index = index + 1;
        drop_configurations(disk, index);
    } else {
        reset_log(disk, snapshot);
    }
    put_configuration_first(disk, &snapshot->install.configuration);
    if (disk->hard.term < snapshot->install.term)
        disk->hard = (struct raft_hard_state){.term = snapshot->install.term};
    disk->installed_index = index;
    disk->order.next = disk->last_index + 1;
    disk->old_base = disk->base;
    disk->base = snapshot->base;
    snapshot->base = NULL;
    memory_base_free(disk->doubt.base);
    disk->doubt.base = NULL;
    disk->halfway = NULL;
}

static void installed(void *context, void *data, uint64_t tag) {
    struct sim_disk *disk = context;
    (void)data;
    if (tag != disk->life)
        return;
    struct sim_snapshot *snapshot = disk->snapshot;
    disk->snapshot = NULL;
    snapshot->install.status = disk->is_full ? STATUS_DISK_FULL : STATUS_OK;
    if (!disk->is_full)
        install(disk, snapshot);
    sim_node_post(disk->node, &snapshot->install.event);
}

void sim_disk_install(struct sim_disk *disk, struct sim_snapshot *snapshot) {
    CHECK(!disk->snapshot && disk->batch_count == 0 && !disk->cut && !disk->flush);
    disk->snapshot = snapshot;
    uint64_t sync_us = disk->sim->weather.sync_us * disk->slow_factor;
    sim_plan(disk->sim, sim_random_latency(&disk->random, sync_us), installed, disk, NULL,
             disk->life);
}

void sim_disk_forget_old(struct sim_disk *disk) {
    memory_base_free(disk->old_base);
    disk->old_base = NULL;
}

/* ---- The state writer ------------------------------------------------------------------------ */

static void flush_written(void *context, void *data, uint64_t tag) {
    struct sim_disk *disk = context;
    (void)data;
    if (tag != disk->life)
        return;
    struct replica_flush *flush = disk->flush;
    enum status status = sim_disk_write_flush(disk, flush);
    if (status != STATUS_OK && status != STATUS_DISK_FULL) {
        end_process(disk, status);
        return;
    }
    disk->flush = NULL;
    flush->status = status;
    sim_trace(disk->sim, "node %zu flush up to %" PRIu64 ": %s%s", disk->node->number,
              flush->flush->meta.applied_index, status_name(status),
              flush->is_done ? "" : ", a part of it");
    flush->has_room = !disk->is_full;
    sim_node_post(disk->node, &flush->event);
}

void sim_disk_flush(struct sim_disk *disk, struct replica_flush *flush) {
    CHECK(!disk->flush);
    disk->flush = flush;
    /* Its slices are far smaller than a real one's, and so are their shares of the time. */
    uint64_t share = disk->halfway == flush->flush ? 16 : 1;
    uint64_t sync_us = 4 * disk->sim->weather.sync_us * disk->slow_factor / share;
    sim_plan(disk->sim, sim_random_latency(&disk->random, sync_us), flush_written, disk, NULL,
             disk->life);
}

/* ---- Starts ---------------------------------------------------------------------------------- */

static void forget_entries(struct sim_disk *disk, raft_index from) {
    if (disk->doubt.from == 0 || from < disk->doubt.from)
        sim_fail(disk->sim, "node %zu finds its log without entry %" PRIu64 ", which was synced",
                 disk->node->number, from);
    truncate(disk, from);
}

/* An entry that a start finds: the one that was written, or one that was being written. */
static enum status find_entry(void *context, const struct raft_entry *entry) {
    struct sim_disk *disk = context;
    const struct sim_entry *known = sim_disk_entry(disk, entry->index);
    if (known && known->chain == chain_of(known[-1].chain, entry))
        return STATUS_OK;
    forget_entries(disk, entry->index);
    append(disk, entry);
    return STATUS_OK;
}

static void find_hard(struct sim_disk *disk, const struct raft_hard_state *hard) {
    bool is_known = hard->term == disk->hard.term && hard->vote == disk->hard.vote;
    for (size_t i = 0; i < disk->doubt.hard_count; i++)
        is_known = is_known || (hard->term == disk->doubt.hard[i].term &&
                                hard->vote == disk->doubt.hard[i].vote);
    if (!is_known)
        sim_fail(disk->sim,
                 "node %zu finds term %" PRIu64 " and a vote for %" PRIu64 ", not %" PRIu64
                 " and %" PRIu64,
                 disk->node->number, hard->term, hard->vote, disk->hard.term, disk->hard.vote);
    sim_check_hard(disk->sim, disk->node, hard);
    disk->hard = *hard;
}

static void find_configuration(const struct sim_disk *disk,
                               const struct raft_configuration *configuration) {
    size_t count = disk->configuration_count;
    raft_index newest = count > 0 ? disk->configurations[count - 1].index : 0;
    if (configuration->index != newest)
        sim_fail(disk->sim, "node %zu finds the members of %" PRIu64 ", not of %" PRIu64,
                 disk->node->number, configuration->index, newest);
}

static void find_all(struct sim_disk *disk, const struct store_log_summary *found) {
    if (found->first_index == disk->doubt.through + 1)
        follow_cut(disk, found->first_index);
    if (found->first_index != disk->first_index)
        sim_fail(disk->sim, "node %zu finds its log from %" PRIu64 " on, not from %" PRIu64,
                 disk->node->number, found->first_index, disk->first_index);
    enum status status =
        store_log_read(disk->store.log, found->first_index, found->last_index, find_entry, disk);
    if (status != STATUS_OK)
        sim_fail(disk->sim, "node %zu cannot read its log: %s", disk->node->number,
                 status_name(status));
    if (found->last_index < disk->last_index)
        forget_entries(disk, found->last_index + 1);
    find_hard(disk, &found->hard);
    find_configuration(disk, &found->configuration);
    sim_disk_note_start(disk, (struct handshake_pair){.counter = found->identity.start_counter,
                                                      .nonce = found->identity.start_nonce});
}

bool sim_disk_start(struct sim_disk *disk, struct store_log_summary *ret_summary) {
    enum status status = sim_store_open(&disk->store, disk->node->id, ret_summary);
    bool is_rotten = disk->has_rotten_meta || (status == STATUS_CORRUPT && disk->is_log_rotten);
    if (status != STATUS_OK && !is_rotten)
        sim_fail(disk->sim, "node %zu cannot open its log: %s", disk->node->number,
                 sim_store_problem(&disk->store));
    if (is_rotten) {
        sim_store_close(&disk->store);
        return false;
    }
    find_all(disk, ret_summary);
    sim_disk_find_state(disk, ret_summary->state_generation);
    if (!sim_files_are_durable(&disk->store.files))
        sim_fail(disk->sim, "node %zu relies on what its disk does not have", disk->node->number);
    disk->doubt = (struct sim_doubt){0};
    disk->order = (struct write_order){.next = disk->last_index + 1};
    return true;
}

/* ---- Crashes --------------------------------------------------------------------------------- */

static void take_no_notice(void *context, struct replica_batch *batch, enum status status) {
    (void)context, (void)batch, (void)status;
}

/* It is killed at one of its writes or syncs, or just after them. */
static void write_halfway(struct sim_disk *disk) {
    const struct log_group_port port = {disk, write_group, take_no_notice};
    enum status status = STATUS_OK; /* nobody is told how it went */
    raft_index first;
    sim_files_kill(&disk->store.files, sim_random_below(&disk->random, 5));
    if (disk->group_count > 0) {
        doubt_group(disk);
        status = log_group_write(&disk->order, &port, disk->batches, disk->group_count);
    } else if (disk->cut) {
        disk->doubt.through = disk->cut->through;
        status = sim_store_cut(&disk->store, disk->cut->through, &first);
    }
    sim_trace(disk->sim, "node %zu is killed while it writes: %s", disk->node->number,
              status_name(status));
    sim_files_revive(&disk->store.files);
}

static void end_writes(struct sim_disk *disk) {
    if (disk->is_writing && sim_random_percent(&disk->random, 80))
        write_halfway(disk);
    for (size_t i = 0; i < disk->asked_note_count && sim_random_percent(&disk->random, 50); i++)
        sim_disk_write_note(disk, &disk->asked_notes[i]);
    sim_disk_flush_halfway(disk);
    if (disk->snapshot && !disk->is_full && sim_random_percent(&disk->random, 50))
        install(disk, disk->snapshot);
}

/* What a process wrote and did not sync outlives its end, for the next start to see, but not the
 * loss of power. */
static void lose_power(struct sim_disk *disk) {
    uint64_t chance = sim_random_below(&disk->random, 5);
    if (chance <= 2)
        disk->written_commit_index = disk->synced_commit_index;
    if (chance < 2)
        sim_files_lose_power(&disk->store.files, SIM_LOSES_SOME);
    else if (chance == 2)
        sim_files_lose_power(&disk->store.files, SIM_LOSES_ALL);
}

void sim_disk_fail_start(struct sim_disk *disk) {
    struct store_log_summary found;
    if (!sim_disk_start(disk, &found))
        return;
    sim_store_close(&disk->store);
    lose_power(disk);
}

void sim_disk_crash(struct sim_disk *disk) {
    end_writes(disk);
    sim_store_close(&disk->store);
    lose_power(disk);
    disk->snapshot = NULL;
    sim_disk_forget_old(disk);
    disk->life++;
    disk->commit_index = 0;
    disk->batch_count = 0;
    disk->group_count = 0;
    disk->cut = NULL;
    disk->room = NULL;
    disk->asked_note_count = 0;
    disk->flush = NULL;
    disk->is_writing = false;
    disk->is_waiting = false;
}

/* ---- Damage ---------------------------------------------------------------------------------- */

void sim_disk_erase(struct sim_disk *disk) {
    struct raft_configuration blank = {0};
    struct sim_disk old = *disk;
    sim_disk_close(disk);
    sim_disk_open(disk, old.sim, old.node, &blank);
    disk->life = old.life + 1;
    disk->slow_factor = old.slow_factor;
    disk->is_hung = old.is_hung;
    disk->is_full = old.is_full;
    disk->is_exhausted = old.is_exhausted;
}

static void rot_record(struct sim_disk *disk, uint64_t pick) {
    struct kv_base view = memory_base_view(disk->base);
    uint8_t place[] = {(uint8_t)(1 + (pick >> 8) % 3), (uint8_t)pick};
    struct bytes key, record;
    if (view.ops->seek(view.context, bytes_of(place, sizeof place), &key, &record) == STATUS_OK)
        memory_base_damage(disk->base, key);
}

void sim_disk_rot(struct sim_disk *disk, uint64_t pick) {
    if (pick % 4 == 0) {
        disk->has_rotten_meta = true;
    } else if (pick % 4 == 1) {
        disk->is_log_rotten = true;
        sim_store_rot(&disk->store, pick >> 8);
    } else {
        rot_record(disk, pick >> 8);
    }
}

void sim_disk_empty_state(struct sim_disk *disk) {
    sim_store_close(&disk->store);
    memory_base_free(disk->base);
    memory_base_free(disk->doubt.base);
    disk->doubt.base = NULL;
    disk->base = memory_base_new();
    sim_store_forget_state(&disk->store);
    disk->has_corrupt_state = false;
}

/* ---- A planted bug --------------------------------------------------------------------------- */

/* Internal keys of answers: a table's byte, the client's id, a slot. */
#define SESSION_TABLE 2
#define ANSWER_KEY_BYTES (1 + 8 + 1)

void sim_disk_forget_answers(struct memory_base *base) {
    struct kv_base view = memory_base_view(base);
    uint8_t place[16] = {SESSION_TABLE};
    struct bytes next = bytes_of(place, 1);
    struct bytes key, record;
    (void)memory_base_reopen(base);
    while (view.ops->seek(view.context, next, &key, &record) == STATUS_OK &&
           key.data[0] == SESSION_TABLE) {
        memcpy(place, key.data, key.len);
        place[key.len] = 0;
        next = bytes_of(place, key.len + 1);
        if (key.len == ANSWER_KEY_BYTES)
            memory_base_write(base, key, (struct bytes){0});
    }
}
