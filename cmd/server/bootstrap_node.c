/* A blank node's way into a cluster: connects bootstrap to the peers and to the log's store.
 * Bootstrap goes on once there is a replica, since other nodes may still ask how it ended. */
#include "os/logger.h"
#include "server/internal.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The note that holds bootstrap's record. */
#define RECORD_KEY "bootstrap"

/* How long a message and its answer take, with a synced write at the other node. */
#define RETRY_MS 200

/* ---- Decisions ------------------------------------------------------------------------------- */

static enum status write_label(struct log_job *job, struct store_log *log) {
    struct bootstrap_node_write *write = CONTAINER_OF(job, struct bootstrap_node_write, job);
    return store_log_note_write(log, bytes_of_text(LABEL_KEY), bytes_of_text(write->label));
}

static void label_written(struct callback *event) {
    struct bootstrap_node_write *write = CONTAINER_OF(event, struct bootstrap_node_write, done);
    write->server->has_stored_label = write->job.status == STATUS_OK;
}

/* A cluster of one follows its settings, so that it can be given others to look for. Once it has
 * met one, its label is final. */
static void keep_label(struct server *s) {
    struct bootstrap_node_write *write = &s->label_write;
    s->has_stored_label = true;
    *write = (struct bootstrap_node_write){.server = s, .job.write = write_label};
    snprintf(write->label, sizeof write->label, "%s", peers_label(s->peers));
    write->job.done = callback_of(&write->done, label_written);
    log_writer_do(s->log_writer, &write->job);
}

static enum status write_decision(struct log_job *job, struct store_log *log) {
    struct bootstrap_node_write *write = CONTAINER_OF(job, struct bootstrap_node_write, job);
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    enum status status = write_label(job, log);
    if (status != STATUS_OK)
        return status;
    if (write->decision.kind == BOOTSTRAP_JOIN)
        return store_log_join(log, write->decision.cluster_id);
    size_t len = raft_configuration_encode(&write->decision.configuration, payload, sizeof payload);
    status = store_log_found(log, write->decision.cluster_id, bytes_of(payload, len));
    if (status == STATUS_OK)
        log_writer_restart(write->server->log_writer, write->server->summary.first_index + 1);
    return status;
}

/* Make the summary what a start would now read from the log's store. */
static void take_summary(struct server *s, const struct bootstrap_decision *decision) {
    s->summary.identity.cluster_id = decision->cluster_id;
    if (decision->kind == BOOTSTRAP_JOIN)
        return;
    s->summary.last_index = s->summary.first_index;
    s->summary.last_term = s->summary.cut_term + 1;
    if (s->summary.hard.term < s->summary.last_term)
        s->summary.hard = (struct raft_hard_state){.term = s->summary.last_term};
    s->summary.configuration = decision->configuration;
    s->summary.configuration.index = s->summary.last_index;
    s->summary.configuration_term = s->summary.last_term;
}

static void decided(struct callback *event) {
    struct bootstrap_node_write *write = CONTAINER_OF(event, struct bootstrap_node_write, done);
    struct server *s = write->server;
    s->is_decision_stuck = write->job.status != STATUS_OK; /* a full disk */
    if (s->is_decision_stuck || s->is_stopping) /* else the next start finds it in the store */
        return;
    s->is_deciding = false;
    s->has_stored_label = write->label[0] != '\0';
    take_summary(s, &write->decision);
    log_info(write->decision.kind == BOOTSTRAP_JOIN ? "joining a cluster"
                                                    : "bootstrapped a cluster",
             log_hex("cluster_id", write->decision.cluster_id),
             log_u64("members", write->decision.configuration.count));
    peers_join(s->peers, write->decision.cluster_id);
    snapshots_join(s->snapshots, write->decision.cluster_id);
    enum status status = server__make_replica(s);
    if (status == STATUS_OK)
        return;
    log_error("cannot start the replica", log_status("status", status));
    _exit(server_exit_of(status));
}

static void carry_out(struct server *s, const struct bootstrap_decision *decision) {
    struct bootstrap_node_write *write = &s->decision_write;
    CHECK(!s->is_deciding);
    s->is_deciding = true;
    *write = (struct bootstrap_node_write){.server = s, .decision = *decision};
    snprintf(write->label, sizeof write->label, "%s", peers_label(s->peers));
    write->job.write = write_decision;
    write->job.done = callback_of(&write->done, decided);
    log_writer_do(s->log_writer, &write->job);
}

/* The cluster can never start, so this node keeps nothing of it, not even its identity. If the
 * process ends before the directory has been set aside, bootstrap decides the same after the next
 * start. */
static void drop(struct server *s, uint64_t cluster_id) {
    log_warn("the cluster that this node helped to bootstrap never started",
             log_hex("cluster_id", cluster_id));
    s->is_dropping = true;
    CHECK(kill(getpid(), SIGTERM) == 0); /* stops as on any SIGTERM */
}

static void decide(struct server *s, const struct bootstrap_decision *decision) {
    s->join_id = 0;
    switch (decision->kind) {
    case BOOTSTRAP_WAIT: return;
    case BOOTSTRAP_JOIN: s->join_id = decision->cluster_id; return;
    case BOOTSTRAP_FOUND:
        if (!s->replica)
            carry_out(s, decision);
        return;
    case BOOTSTRAP_DROP: drop(s, decision->cluster_id); return;
    }
}

/* ---- Bootstrap's outputs -------------------------------------------------------------------- */

static void pump(struct server *s);

static enum status write_record(struct log_job *job, struct store_log *log) {
    struct bootstrap_node_write *write = CONTAINER_OF(job, struct bootstrap_node_write, job);
    return store_log_note_write(log, bytes_of_text(RECORD_KEY),
                                bytes_of(write->record, write->len));
}

static void step(struct server *s, const struct bootstrap_event *event) {
    enum status status = bootstrap_step(s->bootstrap, event);
    if (status != STATUS_OK && status != STATUS_STALE)
        log_every(10000, LOG_LEVEL_WARN, "bootstrap", log_status("status", status));
    pump(s);
}

static void recorded(struct callback *event) {
    struct bootstrap_node_write *write = CONTAINER_OF(event, struct bootstrap_node_write, done);
    struct server *s = write->server;
    struct bootstrap_event durable = {.kind = BOOTSTRAP_EVENT_DURABLE, .now_ms = clock_ms()};
    s->is_record_stuck = write->job.status != STATUS_OK; /* a full disk */
    if (s->is_record_stuck)
        return;
    durable.durable = write->number;
    if (s->bootstrap) /* else the server has stopped */
        step(s, &durable);
}

static void record(struct server *s, const struct bootstrap_record *given) {
    struct bootstrap_node_write *write = &s->record_write;
    *write = (struct bootstrap_node_write){.server = s,
                                           .number = given->number,
                                           .len = given->bytes.len};
    CHECK(given->bytes.len <= sizeof write->record);
    memcpy(write->record, given->bytes.data, given->bytes.len);
    write->job.write = write_record;
    write->job.done = callback_of(&write->done, recorded);
    log_writer_do(s->log_writer, &write->job);
}

static void pump(struct server *s) {
    struct bootstrap_ready ready;
    bootstrap_ready(s->bootstrap, &ready);
    for (size_t i = 0; i < ready.message_count; i++)
        peers_send_bootstrap(s->peers, ready.messages[i].to, ready.messages[i].bytes);
    if (ready.has_record)
        record(s, &ready.record);
    bool has_decision = ready.has_decision;
    struct bootstrap_decision decision = ready.decision;
    bootstrap_advance(s->bootstrap);
    if (has_decision)
        decide(s, &decision);
}

/* ---- Its inputs ------------------------------------------------------------------------------ */

void bootstrap_node_connected(struct server *s, raft_id id, const char *name, uint64_t cluster_id) {
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_CONNECTED, .now_ms = clock_ms()};
    event.connected = (struct bootstrap_node){.id = id, .name = name, .cluster_id = cluster_id};
    bool is_of_use = restored_node_is_waiting(s) ? peers_is_restored_alike(s->peers, id)
                                                 : !s->joins_only || cluster_id != 0;
    if (!s->has_stored_label && cluster_id != 0 && cluster_id == s->summary.identity.cluster_id)
        keep_label(s);
    if (s->bootstrap && is_of_use)
        step(s, &event);
}

void bootstrap_node_disconnected(struct server *s, raft_id id) {
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_DISCONNECTED, .now_ms = clock_ms()};
    event.disconnected = id;
    if (s->bootstrap)
        step(s, &event);
}

/* Only nodes with equal states may start a cluster together. A node in a cluster proposes nothing,
 * and may know the outcome of a proposal. */
static bool listens_to(const struct server *s, raft_id id) {
    if (!restored_node_is_waiting(s))
        return !s->joins_only;
    return peers_is_restored_alike(s->peers, id) || peers_cluster_of(s->peers, id) != 0;
}

/* A node's digest arrives after it has connected. */
static void tick_restored(struct server *s) {
    raft_id ids[BOOTSTRAP_NODES_MAX];
    size_t count = peers_connected(s->peers, ids, BOOTSTRAP_NODES_MAX);
    for (size_t i = 0; i < count; i++)
        bootstrap_node_connected(s, ids[i], peers_name(s->peers, ids[i]),
                                 peers_cluster_of(s->peers, ids[i]));
    if (restored_node_starts_alone(s))
        step(s, &(struct bootstrap_event){.kind = BOOTSTRAP_EVENT_ALONE, .now_ms = clock_ms()});
}

void bootstrap_node_receive(void *server, raft_id from, struct bytes bytes) {
    struct server *s = server;
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_RECEIVE, .now_ms = clock_ms()};
    event.receive.from = from;
    event.receive.bytes = bytes;
    if (s->bootstrap && listens_to(s, from))
        step(s, &event);
}

/* Only members that know of a committed entry invite: their cluster is alive. */
void bootstrap_node_invited(void *server, uint64_t cluster_id) {
    struct server *s = server;
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_JOINED, .now_ms = clock_ms()};
    struct bootstrap_decision join = {.kind = BOOTSTRAP_JOIN, .cluster_id = cluster_id};
    event.cluster_id = s->invited_id = cluster_id;
    bool is_welcome = s->bootstrap && !s->replica && !s->is_deciding && s->join_id == cluster_id;
    if (is_welcome && bootstrap_step(s->bootstrap, &event) == STATUS_OK)
        carry_out(s, &join);
}

void bootstrap_node_committed(struct server *s) {
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_COMMITTED, .now_ms = clock_ms()};
    if (!s->bootstrap || s->has_committed)
        return;
    s->has_committed = true;
    step(s, &event);
}

/* A node that knows its cluster's members, and has another label, would wait for ever. */
static void add_stranger(const struct server *s, char text[static BOOTSTRAP_TEXT_BYTES_MAX]) {
    char stranger[PEERS_STRANGER_BYTES_MAX];
    size_t len = strlen(text);
    bool is_heard =
        peers_stranger(s->peers, stranger) || discovery_stranger(s->discovery, stranger);
    if (len > 0 && !s->replica && is_heard)
        (void)snprintf(text + len, BOOTSTRAP_TEXT_BYTES_MAX - len,
                       "; %s, this one has CLUSTER=%s: only nodes with the same one meet", stranger,
                       peers_label(s->peers));
}

static void say_what_it_waits_for(struct server *s) {
    char text[BOOTSTRAP_TEXT_BYTES_MAX];
    (void)bootstrap_waiting(s->bootstrap, text);
    add_stranger(s, text);
    if (rebuild_waiting(s))
        (void)snprintf(text, sizeof text, "%s", rebuild_waiting(s));
    else if (restored_node_is_waiting(s) && s->restored.waiting[0] != '\0')
        memcpy(text, s->restored.waiting, sizeof text);
    else if (s->joins_only && !s->replica)
        (void)snprintf(
            text, sizeof text, "%s",
            s->settings->joins_existing
                ? "waiting for a member of the existing cluster"
                : "its log was damaged: it waits for its cluster to take it in as a new node");
    if (strcmp(text, s->waiting) == 0)
        return;
    if (text[0] != '\0')
        log_info("not serving yet", log_text("waiting", text));
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    memcpy(s->waiting, text, sizeof text);
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
}

static void retry(struct server *s, bool *is_stuck, struct bootstrap_node_write *write) {
    if (*is_stuck)
        log_writer_do(s->log_writer, &write->job);
    *is_stuck = false;
}

void bootstrap_node_tend(struct server *s) {
    retry(s, &s->is_record_stuck, &s->record_write);
    retry(s, &s->is_decision_stuck, &s->decision_write);
}

void bootstrap_node_tick(struct server *s) {
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_TIMEOUT, .now_ms = clock_ms()};
    if (!s->bootstrap)
        return;
    if (restored_node_is_waiting(s))
        tick_restored(s);
    if (!s->replica && s->invited_id != 0) /* it may have been unable to accept until now */
        bootstrap_node_invited(s, s->invited_id);
    if (bootstrap_deadline_ms(s->bootstrap) <= event.now_ms)
        step(s, &event);
    say_what_it_waits_for(s);
}

uint64_t bootstrap_node_deadline_ms(const struct server *s) {
    return s->bootstrap ? bootstrap_deadline_ms(s->bootstrap) : UINT64_MAX;
}

/* ---- Start ----------------------------------------------------------------------------------- */

static enum status read_record(struct server *s, uint8_t *memory, struct bytes *ret_record) {
    size_t len = 0;
    enum status status = store_log_note_read(s->log, bytes_of_text(RECORD_KEY), memory,
                                             BOOTSTRAP_RECORD_BYTES_MAX, &len);
    *ret_record = bytes_of(memory, status == STATUS_OK ? len : 0);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static enum status reset(struct server *s) {
    struct bootstrap_event event = {.kind = BOOTSTRAP_EVENT_RESET, .now_ms = clock_ms()};
    enum status status = bootstrap_step(s->bootstrap, &event);
    if (status == STATUS_OK)
        pump(s);
    else
        log_error("--reset-bootstrap is refused: this node belongs to a living cluster",
                  log_status("status", status));
    if (status != STATUS_OK)
        s->exit_status = SERVER_EXIT_SETTINGS;
    return status;
}

/* These settings matter to a blank node only. */
static enum status check_settings(struct server *s) {
    const char *problem = s->settings->bootstrap_problem;
    if (problem[0] == '\0' && s->joins_only && settings_is_alone(s->settings))
        problem = "this node has no data and has to join an existing cluster, but no other member "
                  "is named in --initial-cluster, PEERS or SEEDS";
    if (problem[0] == '\0' || s->summary.identity.cluster_id != 0)
        return STATUS_OK;
    log_error("cannot join or create a cluster", log_text("problem", problem));
    s->exit_status = SERVER_EXIT_SETTINGS;
    return STATUS_INVALID;
}

/* PEERS names the first members; without it, the nodes that are found first become them. */
enum status bootstrap_node_new(struct server *s) {
    const struct settings *settings = s->settings;
    uint8_t memory[BOOTSTRAP_RECORD_BYTES_MAX];
    const char *names[MEMBERS_MAX];
    enum status status = check_settings(s);
    if (status != STATUS_OK || (settings_is_alone(settings) && s->summary.identity.cluster_id != 0))
        return status;
    for (size_t i = 0; i < settings->peer_count; i++)
        names[i] = settings->peers_list[i].name;
    struct bytes stored;
    status = read_record(s, memory, &stored);
    s->joins_only &= stored.len == 0; /* the others may depend on what it has accepted */
    struct bootstrap_config config = {
        .self = s->summary.identity.id,
        .name = s->summary.identity.name,
        .names = settings->peer_count > 0 && !s->joins_only ? names : NULL,
        .name_count = settings->peer_count,
        /* One that only joins never sees another blank node. */
        .expect = s->joins_only ? MEMBERS_MAX : settings->bootstrap_expect,
        .record = stored,
        .cluster_id = s->summary.identity.cluster_id,
        .has_committed = !restored_node_is_waiting(s) &&
                         (s->meta.applied_index > 0 || s->summary.first_index > 1),
        .retry_ms = RETRY_MS,
        .seed = s->summary.identity.start_nonce,
        .now_ms = clock_ms(),
    };
    s->has_committed = config.has_committed;
    if (status == STATUS_OK)
        status = bootstrap_new(&config, &s->bootstrap);
    if (status == STATUS_OK && settings->is_resetting_bootstrap)
        status = reset(s);
    if (status != STATUS_OK)
        log_error("cannot take part in bootstrapping a cluster", log_status("status", status));
    return status;
}
