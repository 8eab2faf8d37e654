/* One machine: its process, and the events of its lifecycle. */
#include "bootstrap/startup.h"

struct identity *machine_identity(struct world *w, const struct machine *m) {
    return &w->identities[m->identity];
}

struct machine *machine_of(struct world *w, raft_id id) {
    for (size_t i = 0; i < w->machine_count; i++)
        if (machine_identity(w, &w->machines[i])->id == id)
            return &w->machines[i];
    return NULL;
}

static size_t index_of(const struct world *w, const struct machine *m) {
    return (size_t)(m - w->machines);
}

uint64_t machine_unix_ms(const struct world *w, const struct machine *m) {
    return w->now_ms + (w->seed + 7 * index_of(w, m)) % 10 * w->retry_ms;
}

void machine_later(struct world *w, struct machine *m, enum event_kind kind, uint64_t delay_ms,
                   uint64_t number) {
    events_add(
        w, delay_ms,
        (struct event){.kind = kind, .machine = index_of(w, m), .life = m->life, .number = number});
}

/* ---- Down ------------------------------------------------------------------------------------ */

static void go_down(struct world *w, struct machine *m) {
    lifecycle_free(m->l);
    m->l = NULL;
    m->life++;
    w->fault_count++;
    machine_later(w, m, EVENT_START, sim_random_between(&w->random, 1, 60 * w->retry_ms), 0);
}

void machine_crash(struct world *w, struct machine *m) {
    if (!m->l)
        return;
    LOG(w, "%s ends", m->name);
    while (m->write_count > 0 && sim_random_percent(&w->random, 50))
        actions_apply_write(m, true);
    go_down(w, m);
}

bool machine_crashes_here(struct world *w, struct machine *m) {
    if (w->has_faults && sim_random_ppm(&w->random, w->crash_ppm))
        machine_crash(w, m);
    return !m->l;
}

void machine_take_identity(struct world *w, struct machine *m) {
    CHECK(w->identity_count < IDENTITIES_MAX);
    machine_identity(w, m)->is_wiped = true;
    m->identity = w->identity_count++;
    *machine_identity(w, m) =
        (struct identity){.id = sim_random_next(&w->random) | 1, .machine = index_of(w, m)};
}

void machine_renew(struct world *w, struct machine *m) {
    m->disk = (struct disk){0};
    m->write_count = 0;
    machine_take_identity(w, m);
}

void machine_wipe(struct world *w, struct machine *m) {
    LOG(w, "%s is wiped", m->name);
    w->has_wiped = true;
    go_down(w, m);
    machine_renew(w, m);
}

void machine_reset(struct world *w, struct machine *m) {
    machine_crash(w, m);
    m->resets = !(m->disk.files.record.obeyed_flags & NODE_FLAG_RESET_BOOTSTRAP);
    machine_start(w, m);
    m->resets = false;
}

/* ---- Running --------------------------------------------------------------------------------- */

/* The process may end before each message and each action. */
static void take_ready(struct world *w, struct machine *m) {
    struct lifecycle_ready ready;
    while (m->l && lifecycle_ready(m->l, &ready)) {
        for (size_t i = 0; i < ready.message_count; i++) {
            if (machine_crashes_here(w, m))
                return;
            network_send(w, m, &ready.messages[i]);
        }
        lifecycle_advance(m->l);
        if (ready.action.kind != LIFECYCLE_ACTION_NONE && !machine_crashes_here(w, m))
            actions_perform(w, m, &ready.action);
    }
}

static void wake_in_time(struct world *w, struct machine *m) {
    uint64_t deadline_ms = lifecycle_deadline_ms(m->l);
    if (deadline_ms == UINT64_MAX || (m->waking_ms > w->now_ms && m->waking_ms <= deadline_ms))
        return;
    m->waking_ms = deadline_ms > w->now_ms ? deadline_ms : w->now_ms + 1;
    machine_later(w, m, EVENT_WAKE, m->waking_ms - w->now_ms, 0);
}

static void note_reset(struct world *w, struct machine *m) {
    if (lifecycle_status(m->l)->phase == LIFECYCLE_STOPPING)
        return;
    LOG(w, "%s is reset", m->name);
    machine_identity(w, m)->was_reset = true;
    machine_identity(w, m)->found = 0;
}

void machine_step(struct world *w, struct machine *m, struct lifecycle_event event) {
    event.now_ms = w->now_ms;
    event.unix_ms = machine_unix_ms(w, m);
    enum status status = lifecycle_step(m->l, &event);
    w->digest = sim_mix(w->digest, status); /* refusals are part of the game */
    if (event.kind == LIFECYCLE_EVENT_STARTED && m->resets)
        note_reset(w, m);
    if (m->is_performing)
        return;
    m->is_performing = true;
    take_ready(w, m);
    m->is_performing = false;
    if (m->l) {
        check_reason(w, m);
        wake_in_time(w, m);
    }
}

static void step_kind(struct world *w, struct machine *m, enum lifecycle_event_kind kind) {
    machine_step(w, m, (struct lifecycle_event){.kind = kind});
}

struct lifecycle_config machine_config(const struct world *w, const struct machine *m) {
    bool has_backup = w->past >= PAST_LOST && m->setup.view != VIEW_NO_BACKUP;
    struct lifecycle_config config = {.name_count = w->has_names ? w->machine_count : 0,
                                      .expect = w->expect,
                                      .is_etcd = w->has_runbooks,
                                      .flags =
                                          m->flags | (m->resets ? NODE_FLAG_RESET_BOOTSTRAP : 0U),
                                      .has_backup = has_backup,
                                      .restores_backup = has_backup && w->past >= PAST_LOST_AUTO &&
                                                         !m->setup.lacks_auto,
                                      .joins_existing = m->setup.joins_existing,
                                      .heartbeat_ms = HEARTBEAT_RETRIES * w->retry_ms,
                                      .has_set_label = w->has_set_label,
                                      .retry_ms = w->retry_ms};
    memcpy(config.names, w->names, sizeof w->names);
    if (!w->story && !w->etcd)
        return config;
    if (w->etcd) {
        config.has_backup = config.restores_backup = false;
        config.joins_existing = true;
        config.is_alone = m->setup.name_count == 1;
    }
    config.expect = m->setup.expect;
    config.name_count = m->setup.name_count;
    for (size_t i = 0; i < config.name_count; i++)
        config.names[i] = m->setup.names[i];
    return config;
}

void machine_start(struct world *w, struct machine *m) {
    if (m->l || m->is_lost)
        return;
    const struct lifecycle_config config = machine_config(w, m);
    m->life++;
    m->waking_ms = m->stored_ms = m->paused_until_ms = m->write_count = 0;
    memset(m->connected, 0, sizeof m->connected);
    m->has_started = true;
    m->resumed_ms = w->now_ms;
    m->write_count_of_clients = 0;
    const struct node_directory found = directory_survey(w, m);
    m->used_flags &= m->flags;
    m->l = lifecycle_new(&config);
    CHECK(m->l);
    LOG(w, "%s starts as %016llx", m->name, (unsigned long long)machine_identity(w, m)->id);
    machine_step(w, m,
                 (struct lifecycle_event){.kind = LIFECYCLE_EVENT_DIRECTORY_OPENED,
                                          .directory = {&found, &config}});
    if (m->l && lifecycle_status(m->l)->phase != LIFECYCLE_STOPPING)
        machine_step(w, m,
                     (struct lifecycle_event){.kind = LIFECYCLE_EVENT_STARTED,
                                              .self = machine_identity(w, m)->id});
    if (m->l && lifecycle_status(m->l)->phase != LIFECYCLE_STOPPING)
        m->used_flags = m->flags;
    if (m->l)
        machine_later(w, m, EVENT_LOOK, sim_random_below(&w->random, w->retry_ms), 0);
}

static void written(struct world *w, struct machine *m) {
    if (m->write_count == 0)
        return;
    bool is_note = m->writes[0].kind == LIFECYCLE_ACTION_WRITE_NOTE;
    bool is_done = !w->has_faults || !sim_random_percent(&w->random, 3); /* else the disk is full */
    struct lifecycle_event event = {.kind = is_note ? LIFECYCLE_EVENT_NOTE_WRITTEN
                                                    : LIFECYCLE_EVENT_CLUSTER_STORED,
                                    .written.is_done = is_done};
    if (is_note)
        event.written.note = m->writes[0].write.note;
    actions_apply_write(m, is_done);
    machine_step(w, m, event);
}

static void close_stores(struct world *w, struct machine *m) {
    while (m->write_count > 0)
        actions_apply_write(m, true);
    step_kind(w, m, LIFECYCLE_EVENT_CLOSED);
}

void machine_handle(struct world *w, struct machine *m, const struct event *event) {
    switch (event->kind) {
    case EVENT_START: machine_start(w, m); break;
    case EVENT_WAKE:
        m->waking_ms = 0;
        step_kind(w, m, LIFECYCLE_EVENT_TIMEOUT);
        break;
    case EVENT_LOOK: network_look(w, m); break;
    case EVENT_MESSAGE:
        machine_step(w, m,
                     (struct lifecycle_event){.kind = LIFECYCLE_EVENT_RECEIVE,
                                              .receive = {event->from,
                                                          bytes_of(event->bytes, event->len)}});
        break;
    case EVENT_WRITTEN: written(w, m); break;
    case EVENT_VISIT_WRITES: archive_write(w, m); break;
    case EVENT_VISIT_READS: archive_read(w, m); break;
    case EVENT_REPLAYED: archive_replay(w, m, event->number); break;
    case EVENT_CLOSED: close_stores(w, m); break;
    case EVENT_INVITE:
        machine_step(w, m,
                     (struct lifecycle_event){.kind = LIFECYCLE_EVENT_INVITED,
                                              .cluster_id = event->number});
        break;
    case EVENT_FAULT:
    case EVENT_RAFT: CHECK(false);
    }
}
