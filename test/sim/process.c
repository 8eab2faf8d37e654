#include "sim/process.h"

#include "raft/tolerance.h"
#include "sim/sim.h"

enum outcome { GOES_ON, ENDS, NEEDS_OPERATOR };

static struct lifecycle_config config_of(const struct sim_node *node) {
    return (struct lifecycle_config){.expect = node->sim->weather.voter_count, .retry_ms = 200};
}

static void step(struct sim_node *node, struct lifecycle_event event) {
    event.now_ms = sim_node_clock_ms(node);
    enum status status = lifecycle_step(node->lifecycle, &event);
    CHECK(status == STATUS_OK || status == STATUS_STALE);
}

/* ---- Actions --------------------------------------------------------------------------------- */

static const struct raft_configuration *members_on(const struct sim_disk *disk) {
    static const struct raft_configuration none;
    size_t count = disk->configuration_count;
    return count > 0 ? &disk->configurations[count - 1] : &none;
}

static void open_log(struct sim_node *node, struct store_log_summary *found) {
    struct lifecycle_log log = {.status = STATUS_CORRUPT,
                                .self = node->id,
                                .members = members_on(&node->disk)};
    if (sim_disk_start(&node->disk, found))
        log = (struct lifecycle_log){.self = node->id,
                                     .name = "node",
                                     .cluster_id = found->identity.cluster_id,
                                     .seed = found->identity.start_nonce,
                                     .first_index = found->first_index,
                                     .last_index = found->last_index,
                                     .members = &found->configuration};
    step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_LOG_OPENED, .log = log});
}

static void open_state(struct sim_node *node) {
    const struct kv_meta meta = memory_base_reopen(node->disk.base);
    const struct lifecycle_state state = {.status = node->disk.has_corrupt_state ? STATUS_CORRUPT
                                                                                 : STATUS_OK,
                                          .applied_index = meta.applied_index,
                                          .is_partial = meta.is_partial};
    step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_STATE_OPENED, .state = state});
}

static void replay_state(struct sim_node *node, struct store_log_summary *found) {
    if (!node->disk.has_corrupt_state || node->disk.first_index != 1)
        sim_fail(node->sim, "node %zu empties a state that it needs", node->number);
    sim_disk_empty_state(&node->disk);
    node->is_doomed = false;
    CHECK(sim_disk_start(&node->disk, found));
}

static void read_notes(struct sim_node *node) {
    const struct lifecycle_config config = config_of(node);
    const struct sim_lifecycle_note *notes = node->disk.lifecycle_notes;
    struct lifecycle_event event = {.kind = LIFECYCLE_EVENT_NOTES_READ, .notes.config = &config};
    for (size_t i = 0; i < LIFECYCLE_NOTE_COUNT; i++)
        event.notes.values[i] = bytes_of(notes[i].data, notes[i].len);
    step(node, event);
}

static void write_note(struct sim_node *node, enum lifecycle_note which, struct bytes value) {
    struct sim_lifecycle_note *note = &node->disk.lifecycle_notes[which];
    note->len = value.len;
    if (value.len > 0)
        memcpy(note->data, value.data, value.len);
    step(node,
         (struct lifecycle_event){.kind = LIFECYCLE_EVENT_NOTE_WRITTEN, .written = {which, true}});
}

static bool is_other(const void *node, raft_id id) {
    return id != ((const struct sim_node *)node)->id;
}

static void check_give_up(const struct sim_node *node) {
    struct tolerance others = tolerance_of(members_on(&node->disk), is_other, node);
    if (others.in_reach < others.quorum)
        sim_fail(node->sim, "node %zu gives up its log, and the others are no quorum",
                 node->number);
}

/* `found` is used only by the actions of a start. */
static enum outcome perform(struct sim_node *node, const struct lifecycle_action *action,
                            struct store_log_summary *found) {
    switch (action->kind) {
    case LIFECYCLE_ACTION_OPEN_LOG: open_log(node, found); break;
    case LIFECYCLE_ACTION_OPEN_STATE: open_state(node); break;
    case LIFECYCLE_ACTION_REPLAY_STATE: replay_state(node, found); break;
    case LIFECYCLE_ACTION_READ_NOTES: read_notes(node); break;
    case LIFECYCLE_ACTION_WRITE_NOTE:
        write_note(node, action->write.note, action->write.value);
        break;
    case LIFECYCLE_ACTION_STOP:
        step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_CLOSED});
        break;
    case LIFECYCLE_ACTION_NONE:
    case LIFECYCLE_ACTION_WRITE_RECORD: /* test/bootstrap simulates the record */
    case LIFECYCLE_ACTION_KEEP_ETCD_OUT:
    case LIFECYCLE_ACTION_ADVERTISE:
    case LIFECYCLE_ACTION_START_REPLICA: break;
    case LIFECYCLE_ACTION_GIVE_UP: check_give_up(node); return NEEDS_OPERATOR;
    case LIFECYCLE_ACTION_DISCARD_STATE: return NEEDS_OPERATOR;
    case LIFECYCLE_ACTION_RESTART:
    case LIFECYCLE_ACTION_EXIT: return ENDS;
    case LIFECYCLE_ACTION_CONVERT:
    case LIFECYCLE_ACTION_FORCE:
    case LIFECYCLE_ACTION_SET_ASIDE:
    case LIFECYCLE_ACTION_DETACH:
    case LIFECYCLE_ACTION_INSTALL_BACKUP:
    case LIFECYCLE_ACTION_STORE_CLUSTER:
    case LIFECYCLE_ACTION_FETCH_STATE:
    case LIFECYCLE_ACTION_DISCARD_BACKUP:
    case LIFECYCLE_ACTION_VISIT:
    case LIFECYCLE_ACTION_REPLAY_BACKUP:
        sim_fail(node->sim, "node %zu leaves its cluster with action %d", node->number,
                 action->kind);
    }
    return GOES_ON;
}

static enum outcome perform_all(struct sim_node *node, struct store_log_summary *found) {
    struct lifecycle_ready ready;
    enum outcome outcome = GOES_ON;
    while (outcome == GOES_ON && lifecycle_ready(node->lifecycle, &ready)) {
        lifecycle_advance(node->lifecycle);
        outcome = perform(node, &ready.action, found);
    }
    return outcome;
}

/* ---- Events ---------------------------------------------------------------------------------- */

bool sim_process_start(struct sim_node *node, struct store_log_summary *ret_log) {
    const struct lifecycle_config config = config_of(node);
    node->lifecycle = lifecycle_new(&config);
    CHECK(node->lifecycle);
    const struct lifecycle_status *status = lifecycle_status(node->lifecycle);
    const struct node_directory directory = {.has_stores = true};
    step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_DIRECTORY_OPENED,
                                        .directory = {&directory, &config}});
    if (perform_all(node, ret_log) == GOES_ON) {
        step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_STARTED});
        CHECK(perform_all(node, ret_log) == GOES_ON);
        CHECK(status->phase == LIFECYCLE_SERVING || status->phase == LIFECYCLE_REMOVED);
        return true;
    }
    if (!node->is_doomed)
        sim_fail(node->sim, "node %zu is healthy and does not start: phase %d, reason %d",
                 node->number, status->phase, status->reason);
    sim_store_close(&node->disk.store);
    sim_process_close(node);
    sim_lose(node->sim, node);
    return false;
}

void sim_process_close(struct sim_node *node) {
    lifecycle_free(node->lifecycle);
    node->lifecycle = NULL;
}

void sim_process_configure(struct sim_node *node, const struct raft_configuration *applied) {
    const struct raft_configuration *newest = replica_configuration(node->replica);
    const struct lifecycle_status *status = lifecycle_status(node->lifecycle);
    bool was_running = status->phase != LIFECYCLE_STOPPING;
    step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_CONFIGURATION,
                                        .members = {.applied = applied, .newest = newest}});
    if (was_running && status->phase == LIFECYCLE_STOPPING &&
        raft_configuration_find(newest, node->id))
        sim_fail(node->sim, "node %zu is a member, and leaves", node->number);
}

void sim_process_tend(struct sim_node *node) {
    struct store_log_summary unused;
    if (perform_all(node, &unused) == GOES_ON)
        return;
    sim_trace(node->sim, "node %zu ends for reason %d", node->number,
              lifecycle_status(node->lifecycle)->reason);
    sim_node_crash(node);
    sim_node_boot(node);
}

/* The next start finds it too. */
void sim_process_meet_corruption(struct sim_node *node) {
    node->disk.has_rotten_meta |= node->disk.is_log_rotten;
    node->disk.has_corrupt_state = !node->disk.is_log_rotten;
    step(node, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_STOP,
                                        .reason = LIFECYCLE_REASON_CORRUPT_ENTRY});
    sim_process_tend(node);
}
