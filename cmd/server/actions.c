/* Performs the actions of the lifecycle, and logs them. It decides nothing. */
#include "os/logger.h"
#include "os/process.h"
#include "runtime/damage.h"
#include "server/internal.h"
#include "store/etcd_guard.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- The data directory ---------------------------------------------------------------------- */

static enum status give_up(struct server *s, bool removes_older) {
    char name[STORE_ASIDE_NAME_BYTES] = "";
    store_directory_trim(s->directory);
    enum status status = store_directory_give_up(s->directory, removes_older, name);
    if (status == STATUS_OK)
        log_warn("this node's data was set aside; it rejoins its cluster as a new node",
                 log_text("folder", name));
    return status;
}

static enum status set_aside(struct server *s) {
    char name[STORE_ASIDE_NAME_BYTES] = "";
    store_directory_trim(s->directory);
    enum status status = store_directory_set_aside(s->directory, name);
    if (status == STATUS_OK && *name)
        log_warn("set aside the contents of the data directory: this is a new node now",
                 log_text("data_dir", s->settings->data_dir), log_text("folder", name));
    return status;
}

static enum status detach(struct server *s) {
    const struct store_log_options options = {.reserve_bytes = s->settings->log_reserve_bytes};
    enum status status = store_log_detach(s->log);
    store_log_close(s->log);
    s->log = NULL;
    return status == STATUS_OK ? store_log_open(s->directory, &options, &s->log, &s->summary)
                               : status;
}

/* ---- The state ------------------------------------------------------------------------------- */

/* A state that opened successfully is refused only if it ends before the log begins. */
static struct log_field state_problem(const struct server *s) {
    return log_text("problem", s->states ? "it ends before the log begins"
                                         : store_directory_problem(s->directory));
}

static void close_state(struct server *s, const char *why) {
    log_error(why, state_problem(s));
    state_refs_free(s->states);
    s->states = NULL;
    s->meta = (struct kv_meta){0};
}

static enum status replay_state(struct server *s) {
    close_state(s, "the state is corrupt; rebuilding it from the log");
    return store_log_restart_state(s->log, s->directory, &s->summary.state_generation);
}

/* The discarded state stays on the disk until the snapshot is installed, but needs no reserve. */
static void discard_state(struct server *s) {
    if (s->states) {
        struct state_ref *held = state_hold(s->states);
        store_state_lend_space(held->store);
        state_release(s->states, held);
    }
    close_state(s, "the state is corrupt; this node serves no requests until another member has "
                   "sent a snapshot");
}

static void fetch_state(struct server *s, const struct raft_member *member, raft_index index) {
    if (peers_ask_state(s->peers, member->id, index))
        log_info("requesting a snapshot from another node", log_text("node", member->name));
}

/* ---- Writes to the log's store --------------------------------------------------------------- */

static void submit(struct server *s, struct server_write *write,
                   enum status (*run)(struct log_job *job, struct store_log *log),
                   void (*done)(struct callback *event)) {
    write->server = s;
    (void)snprintf(write->label, sizeof write->label, "%s", peers_label(s->peers));
    write->job = (struct log_job){.write = run, .done = callback_of(&write->done, done)};
    log_writer_do(s->log_writer, &write->job);
}

static enum status run_note(struct log_job *job, struct store_log *log) {
    const struct lifecycle_action *action = &CONTAINER_OF(job, struct server_write, job)->action;
    return store_log_note_write(log, bytes_of_text(lifecycle_note_key(action->write.note)),
                                action->write.value);
}

static void note_written(struct callback *event) {
    const struct server_write *write = CONTAINER_OF(event, struct server_write, done);
    server__step(write->server,
                 (struct lifecycle_event){.kind = LIFECYCLE_EVENT_NOTE_WRITTEN,
                                          .written = {write->action.write.note,
                                                      write->job.status == STATUS_OK}});
}

static void write_note(struct server *s, const struct lifecycle_action *action) {
    struct server_write *write = &s->actions.notes[action->write.note];
    write->action = *action;
    submit(s, write, run_note, note_written);
}

static enum status run_label(struct log_job *job, struct store_log *log) {
    const struct server_write *write = CONTAINER_OF(job, struct server_write, job);
    return store_log_note_write(log, bytes_of_text(LABEL_KEY), bytes_of_text(write->label));
}

static void label_written(struct callback *event) {
    const struct server_write *write = CONTAINER_OF(event, struct server_write, done);
    write->server->has_stored_label = write->job.status == STATUS_OK;
}

/* Stores the label permanently, once the node has met another member. Until then the label
 * follows the settings, so that a single node can be reconfigured to grow. */
void server__keep_label(struct server *s) {
    s->has_stored_label = true;
    submit(s, &s->actions.label, run_label, label_written);
}

static enum status run_cluster(struct log_job *job, struct store_log *log) {
    const struct server_write *write = CONTAINER_OF(job, struct server_write, job);
    const struct raft_configuration *members = write->action.store.members;
    uint8_t payload[RAFT_CONFIGURATION_BYTES_MAX];
    enum status status = run_label(job, log);
    if (status != STATUS_OK)
        return status;
    if (!members)
        return store_log_join(log, write->action.store.cluster_id);
    size_t len = raft_configuration_encode(members, payload, sizeof payload);
    status = store_log_found(log, write->action.store.cluster_id, bytes_of(payload, len));
    if (status == STATUS_OK)
        log_writer_restart(write->server->log_writer, write->server->summary.first_index + 1);
    return status;
}

static void cluster_stored(struct callback *event) {
    const struct server_write *write = CONTAINER_OF(event, struct server_write, done);
    server__step(write->server,
                 (struct lifecycle_event){.kind = LIFECYCLE_EVENT_CLUSTER_STORED,
                                          .written.is_done = write->job.status == STATUS_OK});
}

static void store_cluster(struct server *s, const struct lifecycle_action *action) {
    s->actions.cluster.action = *action;
    submit(s, &s->actions.cluster, run_cluster, cluster_stored);
}

/* ---- Peers and the replica ------------------------------------------------------------------- */

static void advertise(struct server *s, const struct lifecycle_profile *profile) {
    s->profile.is_restored = profile->digest.len > 0;
    memcpy(s->profile.restored_digest, profile->digest.data, profile->digest.len);
    s->profile.standing_len = profile->standing.len;
    memcpy(s->profile.standing, profile->standing.data, profile->standing.len);
    if (s->peers)
        peers_send_profile(s->peers);
}

/* Updates the summary to what a restart would now read from the log. */
static void take_first_entry(struct store_log_summary *summary,
                             const struct raft_configuration *members) {
    summary->last_index = summary->first_index;
    summary->last_term = summary->cut_term + 1;
    if (summary->hard.term < summary->last_term)
        summary->hard = (struct raft_hard_state){.term = summary->last_term};
    summary->configuration = *members;
    summary->configuration.index = summary->last_index;
    summary->configuration_term = summary->last_term;
}

static void take_stored_cluster(struct server *s) {
    const struct server_write *write = &s->actions.cluster;
    const struct raft_configuration *members = write->action.store.members;
    uint64_t cluster_id = write->action.store.cluster_id;
    s->has_stored_label = write->label[0] != '\0';
    memcpy(s->label, write->label, sizeof s->label);
    s->summary.identity.cluster_id = cluster_id;
    if (members)
        take_first_entry(&s->summary, members);
    log_info(members ? "bootstrapped a cluster" : "joining a cluster",
             log_hex("cluster_id", cluster_id), log_u64("members", members ? members->count : 0));
    peers_join(s->peers, cluster_id);
    snapshots_join(s->snapshots, cluster_id);
}

static enum status start_replica(struct server *s) {
    if (s->summary.identity.cluster_id == 0)
        take_stored_cluster(s);
    return server__make_replica(s);
}

/* ---- The end of the process ------------------------------------------------------------------ */

/* Only the operator can know whether there is another copy of the directory. */
static void log_other_name(const struct server *s) {
    log_error("NODE_ID differs from the name in the data directory",
              log_text("node_id", s->settings->node_id),
              log_text("directory_name", s->summary.identity.name),
              log_text("if_moved", "there is no other copy: start once with --adopt"),
              log_text("if_copied", "or restored: start once with --rejoin, which sets identity, "
                                    "log and state aside and joins as new"));
}

static void log_cannot_join(const struct server *s) {
    const char *problem = s->settings->bootstrap_problem;
    log_error("cannot join or create a cluster",
              log_text("problem", *problem ? problem
                                           : "this node has no data and has to join an existing "
                                             "cluster, but no other member is named in "
                                             "--initial-cluster, PEERS or SEEDS"));
}

static void log_refusal(const struct server *s, const char *problem) {
    log_error("cannot use the data directory", log_text("data_dir", s->settings->data_dir),
              log_text("problem", problem));
}

/* The other reasons are logged where they are reported. */
static void log_reason(const struct server *s, const struct lifecycle_status *life) {
    switch ((int)life->reason) {
    case LIFECYCLE_REASON_OTHER_NAME: log_other_name(s); break;
    case LIFECYCLE_REASON_CANNOT_JOIN: log_cannot_join(s); break;
    case LIFECYCLE_REASON_REJOIN_REFUSED:
        log_refusal(s,
                    "--rejoin would start an empty cluster, because the settings name no other "
                    "member: set PEERS, SEEDS or --initial-cluster, or use a new data directory");
        break;
    case LIFECYCLE_REASON_TWO_STORES:
        log_refusal(s, "it holds data of Phalanx, and other data of etcd in member/. Move member/ "
                       "away to serve the former, or everything else to convert the latter");
        break;
    case LIFECYCLE_REASON_OTHER_CLUSTER:
        log_refusal(s, "member/ was deleted and --initial-cluster names another cluster, but "
                       "Phalanx keeps its data beside member/. To discard that data, empty the "
                       "whole data directory. To keep it, start once without --initial-cluster");
        break;
    case LIFECYCLE_REASON_ADDED_AGAIN:
        log_warn("this node was removed and its member/ deleted: it restarts as a new member");
        break;
    case LIFECYCLE_REASON_INTERRUPTED:
        log_error("an operation on the data directory was interrupted and must be repeated",
                  log_text("data_dir", s->settings->data_dir),
                  log_text("problem", store_directory_problem(s->directory)));
        break;
    case LIFECYCLE_REASON_LOG_NEEDED:
        log_error("there is no quorum without this node, so its data is not touched: restore a "
                  "backup into another directory, with phalanx snapshot restore");
        break;
    case LIFECYCLE_REASON_LOG_OLDER:
        log_error("the log is older than the state: put the matching log back, start once with "
                  "--rejoin, or use phalanx recover",
                  state_problem(s));
        break;
    case LIFECYCLE_REASON_LOG_SHORTER:
        log_error("the log is shorter than the state: entries were lost",
                  log_u64("applied_index", s->meta.applied_index),
                  log_u64("last_index", s->summary.last_index));
        break;
    case LIFECYCLE_REASON_STATE_LOST:
        log_error("the state is corrupt, and no other node has a copy: restore a backup into "
                  "another directory, with phalanx snapshot restore",
                  state_problem(s));
        break;
    case LIFECYCLE_REASON_RESET_REFUSED:
        log_error("--reset-bootstrap is refused: this node belongs to a running cluster");
        break;
    case LIFECYCLE_REASON_NEVER_STARTED:
        log_warn("the cluster that this node helped to bootstrap never started",
                 log_hex("cluster_id", life->cluster_id));
        break;
    case LIFECYCLE_REASON_SUPERSEDED:
        log_warn("the cluster has started from another member's restore, which has every write of "
                 "this one: this node restarts and fetches that data");
        break;
    case LIFECYCLE_REASON_RESTORED:
        log_warn("all members were blank, so the backup is restored: this node restarts with it");
        break;
    case LIFECYCLE_REASON_ALL_EMPTY:
        log_warn("no node of this cluster has any data: this node restarts blank, so that the "
                 "backup can be restored");
        break;
    case LIFECYCLE_REASON_REMOVED:
        log_info("this node was removed from its cluster, and stops",
                 log_u64("index", life->outside_index),
                 log_text("if_nobody_removed_it", LIFECYCLE_REPLACED_ADVICE));
        break;
    default: break;
    }
}

static void stop(struct server *s) {
    log_reason(s, lifecycle_status(s->lifecycle));
    signals_stop();
}

static void restart(const struct server *s) {
    if (lifecycle_status(s->lifecycle)->reason == LIFECYCLE_REASON_CORRUPT_ENTRY)
        damage_start_again();
    process_start_again();
}

static void exit_with(struct server *s, enum server_exit exit_status) {
    if (s->actions.stage != ACTIONS_CLOSED || !archive_job_close(&s->actions.replay) ||
        !archive_job_close(&s->actions.visit))
        _exit((int)exit_status);
    s->exit_status = exit_status;
}

/* ---- Dispatch -------------------------------------------------------------------------------- */

static void check(struct server *s, const char *what, enum status status) {
    if (status == STATUS_OK)
        return;
    log_error(what, log_status("status", status), log_text("data_dir", s->settings->data_dir),
              log_text("problem", store_directory_problem(s->directory)));
    server__fail(s, server_exit_of(status));
}

static void perform(struct server *s, const struct lifecycle_action *action) {
    const char *cannot_set_aside = "cannot set aside the contents of the data directory";
    const char *cannot_note = "cannot read or write the notes in the data directory";
    switch (action->kind) {
    case LIFECYCLE_ACTION_NONE: break;
    case LIFECYCLE_ACTION_WRITE_RECORD:
        check(s, "cannot write the start-up record", server__write_record(s, action));
        break;
    case LIFECYCLE_ACTION_CONVERT: server__convert(s, action->is_forced); break;
    case LIFECYCLE_ACTION_FORCE: server__force(s, action->is_converted); break;
    case LIFECYCLE_ACTION_KEEP_ETCD_OUT:
        check(s, "cannot create the file `proxy`",
              store_keep_etcd_out(s->directory, s->settings->is_etcd));
        break;
    case LIFECYCLE_ACTION_OPEN_LOG: server__open_log(s, action); break;
    case LIFECYCLE_ACTION_OPEN_STATE: server__open_state(s); break;
    case LIFECYCLE_ACTION_READ_NOTES: check(s, cannot_note, server__read_notes(s)); break;
    case LIFECYCLE_ACTION_GIVE_UP:
        check(s, cannot_set_aside, give_up(s, action->removes_older));
        break;
    case LIFECYCLE_ACTION_SET_ASIDE: check(s, cannot_set_aside, set_aside(s)); break;
    case LIFECYCLE_ACTION_DETACH: check(s, cannot_note, detach(s)); break;
    case LIFECYCLE_ACTION_REPLAY_STATE: check(s, "cannot open the state", replay_state(s)); break;
    case LIFECYCLE_ACTION_DISCARD_STATE: discard_state(s); break;
    case LIFECYCLE_ACTION_INSTALL_BACKUP:
        check(s, "cannot install the restored backup",
              archive_job_install(&s->actions.replay, action->install.seal,
                                  action->install.voter_count));
        break;
    case LIFECYCLE_ACTION_DISCARD_BACKUP: archive_job_discard(&s->actions.replay); break;
    case LIFECYCLE_ACTION_ADVERTISE: advertise(s, &action->profile); break;
    case LIFECYCLE_ACTION_START_REPLICA:
        check(s, "cannot start the replica", start_replica(s));
        break;
    case LIFECYCLE_ACTION_WRITE_NOTE: write_note(s, action); break;
    case LIFECYCLE_ACTION_STORE_CLUSTER: store_cluster(s, action); break;
    case LIFECYCLE_ACTION_FETCH_STATE:
        fetch_state(s, action->fetch.member, action->fetch.index);
        break;
    case LIFECYCLE_ACTION_VISIT: archive_job_visit(&s->actions.visit, s, action->visit); break;
    case LIFECYCLE_ACTION_REPLAY_BACKUP:
        archive_job_replay(&s->actions.replay, s, action->cluster_id);
        break;
    case LIFECYCLE_ACTION_STOP: stop(s); break;
    case LIFECYCLE_ACTION_RESTART: restart(s); break;
    case LIFECYCLE_ACTION_EXIT: exit_with(s, action->exit_status); break;
    }
}

void server__perform_actions(struct server *s) {
    struct lifecycle_ready ready;
    if (s->actions.is_performing)
        return;
    s->actions.is_performing = true;
    while (lifecycle_ready(s->lifecycle, &ready)) {
        for (size_t i = 0; i < ready.message_count; i++)
            peers_send_bootstrap(s->peers, ready.messages[i].to, ready.messages[i].bytes);
        lifecycle_advance(s->lifecycle);
        perform(s, &ready.action);
    }
    s->actions.is_performing = false;
}
