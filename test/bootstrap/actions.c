/* Performs the actions of a machine's lifecycle on its disk, as the server does. */
#include "base/plant.h"
#include "bootstrap/startup.h"
#include "bootstrap/story.h"

static void copy(struct note *note, struct bytes value) {
    note->len = value.len;
    if (value.len > 0)
        memcpy(note->data, value.data, value.len);
}

/* ---- Opening --------------------------------------------------------------------------------- */

static raft_index applied_index(const struct disk *disk) {
    return disk->data.digest != 0 ? disk->data.index : disk->has_committed;
}

static void open_log(struct world *w, struct machine *m) {
    struct disk *disk = &m->disk;
    disk->has_log = true;
    raft_index last_index =
        disk->members.index > disk->data.index ? disk->members.index : disk->data.index;
    const struct lifecycle_log log = {.status = disk->is_log_corrupt ? STATUS_CORRUPT : STATUS_OK,
                                      .self = machine_identity(w, m)->id,
                                      .name = m->name,
                                      .cluster_id = disk->cluster_id,
                                      .seed = sim_random_next(&w->random),
                                      .first_index = disk->data.index + 1,
                                      .last_index = last_index + disk->has_committed,
                                      .members = &disk->members};
    machine_step(w, m, (struct lifecycle_event){.kind = LIFECYCLE_EVENT_LOG_OPENED, .log = log});
}

static void open_state(struct world *w, struct machine *m) {
    machine_step(w, m,
                 (struct lifecycle_event){.kind = LIFECYCLE_EVENT_STATE_OPENED,
                                          .state.applied_index = applied_index(&m->disk)});
}

static void read_notes(struct world *w, struct machine *m) {
    const struct lifecycle_config config = machine_config(w, m);
    struct lifecycle_event event = {.kind = LIFECYCLE_EVENT_NOTES_READ, .notes.config = &config};
    event.notes.aside =
        m->disk.files.aside.digest != 0 && m->disk.files.record.founding != NODE_FOUNDS_ANY;
    for (size_t i = 0; i < LIFECYCLE_NOTE_COUNT; i++)
        event.notes.values[i] = bytes_of(m->disk.notes[i].data, m->disk.notes[i].len);
    machine_step(w, m, event);
}

static void give_up(struct world *w, struct machine *m) {
    check_give_up(w, m);
    directory_set_aside(w, m);
}

static void set_aside(struct world *w, struct machine *m) {
    if (lifecycle_status(m->l)->phase == LIFECYCLE_OPENING)
        directory_check_flag(w, m, NODE_FLAG_REJOIN);
    directory_set_aside(w, m);
}

/* ---- Writes ---------------------------------------------------------------------------------- */

static void begin_write(struct world *w, struct machine *m, const struct lifecycle_action *action) {
    CHECK(m->write_count < WRITES_MAX);
    m->writes[m->write_count++] = *action;
    uint64_t begin_ms = m->stored_ms > w->now_ms ? m->stored_ms : w->now_ms;
    m->stored_ms = begin_ms + sim_random_latency(&w->random, w->sync_ms);
    machine_later(w, m, EVENT_WRITTEN, m->stored_ms - w->now_ms, 0);
}

void actions_apply_write(struct machine *m, bool is_done) {
    const struct lifecycle_action write = m->writes[0];
    memmove(m->writes, m->writes + 1, --m->write_count * sizeof *m->writes);
    if (!is_done)
        return;
    if (write.kind == LIFECYCLE_ACTION_WRITE_NOTE) {
        copy(&m->disk.notes[write.write.note], write.write.value);
        return;
    }
    m->disk.cluster_id = write.store.cluster_id;
    if (write.store.members) {
        m->disk.members = *write.store.members;
        m->disk.members.index = m->disk.data.index + 1;
    }
}

static void store_cluster(struct world *w, struct machine *m,
                          const struct lifecycle_action *action) {
    LOG(w, "%s %s %016llx", m->name, action->store.members ? "founds" : "joins",
        (unsigned long long)action->store.cluster_id);
    if (action->store.members)
        check_found(w, m, action->store.cluster_id, action->store.members);
    else
        check_join(w, m, action->store.cluster_id);
    begin_write(w, m, action);
}

/* ---- The replica, and the end ---------------------------------------------------------------- */

/* An unknown cluster is the one that a restore made. */
static void start_replica(struct world *w, struct machine *m) {
    struct disk *disk = &m->disk;
    uint64_t cluster_id = disk->cluster_id;
    if (!check_cluster(w, cluster_id)) {
        disk->cluster_id = 0;
        check_found(w, m, cluster_id, &disk->members);
        disk->cluster_id = cluster_id;
    }
    raft_replay(w, m);
}

static void install_backup(struct world *w, struct machine *m,
                           const struct lifecycle_action *action) {
    m->replayed.source.seal = action->install.seal;
    m->replayed.voter_count = action->install.voter_count;
    if (w->story)
        story_check_restore(w, m);
    else
        check_restore(w, m);
    directory_set_aside(w, m);
    operator_install(w, m, &m->replayed);
}

static void detach(struct world *w, struct machine *m) {
    m->disk.cluster_id = 0;
    m->disk.members = (struct raft_configuration){0};
    if (!PLANTED(copy_keeps_its_identity))
        machine_take_identity(w, m);
}

/* The operator puts back a log that the node could not do without. */
static void end(struct world *w, struct machine *m) {
    m->disk.is_log_corrupt = false;
    machine_crash(w, m);
}

void actions_perform(struct world *w, struct machine *m, const struct lifecycle_action *action) {
    w->digest = sim_mix(w->digest, action->kind);
    switch (action->kind) {
    case LIFECYCLE_ACTION_OPEN_LOG: open_log(w, m); break;
    case LIFECYCLE_ACTION_OPEN_STATE: open_state(w, m); break;
    case LIFECYCLE_ACTION_READ_NOTES: read_notes(w, m); break;
    case LIFECYCLE_ACTION_GIVE_UP: give_up(w, m); break;
    case LIFECYCLE_ACTION_WRITE_RECORD: m->disk.files.record = action->record.value; break;
    case LIFECYCLE_ACTION_CONVERT: directory_convert(w, m, action->is_forced); break;
    case LIFECYCLE_ACTION_FORCE: directory_force(w, m, action->is_converted); break;
    case LIFECYCLE_ACTION_KEEP_ETCD_OUT: m->disk.files.has_guard = true; break;
    case LIFECYCLE_ACTION_SET_ASIDE: set_aside(w, m); break;
    case LIFECYCLE_ACTION_DETACH: detach(w, m); break;
    case LIFECYCLE_ACTION_INSTALL_BACKUP: install_backup(w, m, action); break;
    case LIFECYCLE_ACTION_DISCARD_BACKUP: LOG(w, "%s discards its replay", m->name); break;
    case LIFECYCLE_ACTION_ADVERTISE:
        copy(&m->digest, action->profile.digest);
        copy(&m->standing, action->profile.standing);
        break;
    case LIFECYCLE_ACTION_START_REPLICA: start_replica(w, m); break;
    case LIFECYCLE_ACTION_WRITE_NOTE: begin_write(w, m, action); break;
    case LIFECYCLE_ACTION_STORE_CLUSTER: store_cluster(w, m, action); break;
    case LIFECYCLE_ACTION_VISIT:
        m->visit = *action->visit;
        machine_later(w, m, EVENT_VISIT_WRITES, sim_random_below(&w->random, 2 * w->retry_ms), 0);
        break;
    case LIFECYCLE_ACTION_REPLAY_BACKUP:
        machine_later(w, m, EVENT_REPLAYED, sim_random_below(&w->random, 40 * w->retry_ms),
                      action->cluster_id);
        break;
    case LIFECYCLE_ACTION_STOP:
        check_stop(w, m);
        machine_later(w, m, EVENT_CLOSED, sim_random_below(&w->random, 2 * w->retry_ms), 0);
        break;
    case LIFECYCLE_ACTION_RESTART:
    case LIFECYCLE_ACTION_EXIT: end(w, m); break;
    case LIFECYCLE_ACTION_NONE:
    case LIFECYCLE_ACTION_REPLAY_STATE:
    case LIFECYCLE_ACTION_DISCARD_STATE:
    case LIFECYCLE_ACTION_FETCH_STATE: CHECK(!"no state is corrupt here");
    }
}
