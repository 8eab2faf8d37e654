/* Opens the data directory, checks what it holds, and makes a replica of it. */
#include "base/wire.h"
#include "os/logger.h"
#include "os/process.h"
#include "recovery/recovery.h"
#include "server/internal.h"
#include "store/restart.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A note: how often this node has found its data damaged, u64. */
#define DAMAGE_KEY "damage"

/* How long a leader may wait for the next append before it tells the followers the commit index.
 * Stale reads may be older by so much; in return each write costs two messages less where another
 * write follows in that time. */
#define COMMIT_TELL_MS 4

static bool open_failed(struct server *s, const char *what, enum status status) {
    if (status == STATUS_OK)
        return false;
    log_error(what, log_status("status", status), log_text("data_dir", s->settings->data_dir),
              log_text("problem", s->directory ? store_directory_problem(s->directory) : ""));
    return true;
}

static enum status open_directory(struct server *s) {
    enum status status = store_directory_open(s->settings->data_dir, &s->directory);
    if (status == STATUS_BUSY)
        log_error("the data directory is in use by another server",
                  log_text("data_dir", s->settings->data_dir));
    else if (status != STATUS_OK)
        log_error("cannot open the data directory", log_text("data_dir", s->settings->data_dir),
                  log_errno("error", errno));
    return status;
}

static enum status set_aside(struct server *s) {
    char name[STORE_ASIDE_NAME_BYTES] = "";
    if (!s->settings->is_rejoining)
        return STATUS_OK;
    enum status status = store_directory_set_aside(s->directory, name);
    if (!open_failed(s, "cannot set aside what the data directory holds", status) && *name)
        log_warn("set aside what the data directory held: start without --rejoin from now on",
                 log_text("data_dir", s->settings->data_dir), log_text("folder", name));
    return status;
}

/* Only the operator can know whether there is another copy of the directory. */
static void log_other_name(const struct server *s) {
    log_error("NODE_ID differs from the name in the data directory",
              log_text("node_id", s->settings->node_id),
              log_text("directory_name", s->summary.identity.name),
              log_text("if_moved", "there is no other copy: start once with --adopt"),
              log_text("if_copied", "or restored: start once with --rejoin, which sets identity, "
                                    "log and state aside and joins as new"));
}

/* The others have all that was committed if they are a majority without this node. The members are
 * those in the state; if it cannot be read, the settings decide. */
static bool others_have_it_all(struct server *s) {
    struct raft_configuration members;
    size_t voters = s->settings->bootstrap_expect;
    size_t others = voters > 0 ? voters - 1 : 0;
    if (settings_is_alone(s->settings)) /* it could not find them again */
        return false;
    if (store_directory_members(s->directory, &members) == STATUS_OK) {
        const struct raft_member *self =
            raft_configuration_find(&members, s->summary.identity.id); /* 0: it cannot be read */
        bool is_learner = self && self->rights == RAFT_LEARNER;
        voters = 0;
        for (size_t i = 0; i < members.count; i++)
            voters += members.members[i].rights != RAFT_LEARNER;
        others = voters - (!is_learner && voters > 0);
    }
    return others > voters / 2;
}

/* "A node that may have forgotten an ack may return only as a new identity." It is then added as a
 * learner like any other, which takes a majority of the others. Without one it waits, and what it
 * held is not lost. */
static enum status give_up_log(struct server *s) {
    char name[STORE_ASIDE_NAME_BYTES] = "";
    enum status status = store_directory_give_up(s->directory, name);
    if (!open_failed(s, "cannot set aside what the data directory holds", status))
        log_warn("what this node held was set aside, and it joins its cluster again as a new node",
                 log_text("folder", name));
    return status;
}

static bool may_create_cluster(const struct server *s) {
    return !s->settings->joins_existing && s->settings->bootstrap_problem[0] == '\0' &&
           !store_directory_is_given_up(s->directory);
}

static enum status try_log(struct server *s, const char *default_name) {
    struct store_log_options options = {
        .name = s->settings->has_node_id ? s->settings->node_id : NULL,
        .default_name = default_name,
        .adopts_name = s->settings->is_adopting,
        .is_sole_voter = settings_is_alone(s->settings) && may_create_cluster(s),
        .reserve_bytes = (size_t)s->settings->log_reserve_bytes,
    };
    return store_log_open(s->directory, &options, &s->log, &s->summary);
}

/* The new node keeps the old one's name, where that can be read. */
static enum status replace_log(struct server *s) {
    char name[NAME_BYTES_MAX];
    bool has_name = s->summary.identity.name[0] != '\0';
    s->damage_found++;
    (void)snprintf(name, sizeof name, "%s",
                   has_name ? s->summary.identity.name : s->settings->node_id);
    log_error("the log is damaged: this node may have forgotten what it promised to others",
              log_text("problem", store_directory_problem(s->directory)));
    if (!others_have_it_all(s)) {
        log_error("no majority is left without this node, so its data is not touched: restore a "
                  "backup into another directory, with phalanx snapshot restore");
        return STATUS_CORRUPT;
    }
    enum status status = give_up_log(s);
    return status == STATUS_OK ? try_log(s, name) : status;
}

static enum status open_log(struct server *s) {
    enum status status = try_log(s, s->settings->node_id);
    if (status == STATUS_BUSY && store_directory_is_given_up(s->directory)) {
        status = give_up_log(s); /* giving it up was interrupted */
        if (status == STATUS_OK)
            status = try_log(s, s->settings->node_id);
    }
    if (status == STATUS_CORRUPT)
        return replace_log(s);
    if (status == STATUS_INVALID) {
        s->exit_status = SERVER_EXIT_OTHER_NAME;
        log_other_name(s);
    } else if (status == STATUS_BUSY) {
        s->exit_status = SERVER_EXIT_CUT_SHORT;
        (void)open_failed(s, "work on the data directory was cut short and has to be repeated",
                          status);
    } else {
        (void)open_failed(s, "cannot open the log", status);
    }
    return status;
}

/* A smaller state is read completely at each start, in a few tenths of a second. */
#define KNOWN_BYTES (64 * MIB)

/* The largest redo journal holds a memtable at its budget, and the entry that brought it there. A
 * process that started again may have found damage, so it reads all. */
struct store_state_options server__state_options(const struct settings *settings) {
    return (struct store_state_options){
        .reserve_bytes = (size_t)settings->state_reserve_bytes,
        .journal_bytes = (size_t)settings->state_overlay_bytes + USUAL_ENTRY_BYTES_MAX +
                         (settings->request_bytes_max > REQUEST_BYTES_MAX ? ENTRY_BYTES_MAX
                                                                          : USUAL_ENTRY_BYTES_MAX),
        .bytes_max = (size_t)settings->state_bytes_max,
        .slice_bytes = (size_t)settings->state_dirty_bytes,
        .known_bytes = KNOWN_BYTES,
        .is_doubted = process_is_started_again(),
    };
}

static bool has_others(const struct server *s) {
    const struct raft_configuration *members = &s->summary.configuration;
    return members->count > 1 ||
           (members->count == 1 && members->members[0].id != s->summary.identity.id);
}

/* If the log reaches back to the first entry, the state is made anew from it. Otherwise another
 * member has to send its own. If there is no other member, nothing is touched. */
static enum status replace_state(struct server *s, const struct store_state_options *options,
                                 const char *problem, struct store_state **ret_state) {
    s->damage_found++;
    if (s->summary.first_index == 1) {
        log_error("the state is damaged; it is made anew from the log",
                  log_text("problem", problem));
        enum status status =
            store_log_restart_state(s->log, s->directory, &s->summary.state_generation);
        return status == STATUS_OK ? store_state_open(s->directory, s->summary.state_generation,
                                                      options, ret_state, &s->meta)
                                   : status;
    }
    s->is_rebuilding = has_others(s);
    if (s->is_rebuilding)
        log_error("the state is damaged; this node serves nothing until another member has sent "
                  "its own",
                  log_text("problem", problem));
    else
        log_error("the state is damaged, and no other node has a copy: restore a backup into "
                  "another directory, with phalanx snapshot restore",
                  log_text("problem", problem));
    return s->is_rebuilding ? STATUS_OK : STATUS_CORRUPT;
}

static enum status open_state(struct server *s) {
    struct store_state_options options = server__state_options(s->settings);
    struct store_state *state = NULL;
    enum status status =
        store_state_open(s->directory, s->summary.state_generation, &options, &state, &s->meta);
    const char *problem = store_directory_problem(s->directory);
    if (status == STATUS_STALE) {
        log_error("the log is older than the state: put the matching log back, start once with "
                  "--rejoin, or use phalanx recover",
                  log_text("problem", problem));
        return STATUS_CORRUPT;
    }
    if (status == STATUS_OK && s->meta.applied_index + 1 < s->summary.first_index) {
        store_state_close(state); /* undamaged, but as useless as a damaged one */
        problem = "it ends before the log begins";
        status = STATUS_CORRUPT;
    }
    if (status == STATUS_CORRUPT) {
        s->meta = (struct kv_meta){0};
        status = replace_state(s, &options, problem, &state);
        if (status == STATUS_CORRUPT || s->is_rebuilding)
            return status;
    }
    if (open_failed(s, "cannot open the state", status))
        return status;
    if (*store_directory_problem(s->directory) != '\0')
        log_info("removed what is not used any more",
                 log_text("what", store_directory_problem(s->directory)));
    s->states = state_refs_new(state, s->summary.state_generation);
    if (s->states)
        return STATUS_OK;
    store_state_close(state);
    return STATUS_NO_MEMORY;
}

/* --rejoin sets aside a directory of any version, so the format is checked after it. */
static enum status prepare_directory(struct server *s) {
    struct failure failure = {0};
    enum recovery_wish wish = s->settings->is_forcing_new_cluster ? RECOVERY_FORCE : RECOVERY_SERVE;
    if (wish == RECOVERY_FORCE && s->settings->backup_url[0] != '\0')
        log_warn("--force-new-cluster does not read the backup, which may have newer writes; "
                 "`phalanx recover` does");
    enum status status =
        recovery_at_start(s->directory, s->settings->is_rejoining ? RECOVERY_REJOIN : wish,
                          &failure);
    if (status == STATUS_OK)
        status = set_aside(s);
    if (status == STATUS_OK)
        status = recovery_check_format(s->directory, &failure);
    if (status == STATUS_PRECONDITION)
        s->exit_status = SERVER_EXIT_SETTINGS;
    if (status != STATUS_OK)
        log_error("cannot use the data directory", log_status("status", status),
                  log_text("problem", failure.text));
    return status;
}

static enum status open_both(struct server *s) {
    enum status status = open_directory(s);
    if (status == STATUS_OK)
        status = prepare_directory(s);
    if (status == STATUS_OK)
        status = open_log(s);
    return status == STATUS_OK ? open_state(s) : status;
}

static enum status check_stores(const struct server *s) {
    if (s->is_rebuilding || restart_stores_fit(&s->summary, &s->meta))
        return STATUS_OK;
    log_error("the log is shorter than the state: entries were lost",
              log_u64("applied_index", s->meta.applied_index),
              log_u64("last_index", s->summary.last_index));
    return STATUS_CORRUPT;
}

/* A node that belongs to a cluster keeps its label, whatever CLUSTER says now. */
static enum status find_label(struct server *s) {
    uint8_t memory[sizeof s->label];
    size_t len = 0;
    enum status status =
        store_log_note_read(s->log, bytes_of_text(LABEL_KEY), memory, sizeof memory - 1, &len);
    bool is_kept = status == STATUS_OK && s->summary.identity.cluster_id != 0;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    s->has_stored_label = is_kept;
    memory[is_kept ? len : 0] = '\0';
    snprintf(s->label, sizeof s->label, "%s",
             is_kept ? (const char *)memory : s->settings->cluster);
    if (s->settings->has_cluster && strcmp(s->label, s->settings->cluster) != 0)
        log_warn("this node keeps the label of the cluster it belongs to",
                 log_text("label", s->label), log_text("cluster", s->settings->cluster));
    return STATUS_OK;
}

/* A node that gave up its log must not bootstrap a cluster. The mark stays until it has been a
 * member again. */
static enum status find_mark(struct server *s) {
    bool is_blank = s->summary.identity.cluster_id == 0;
    s->joins_only = is_blank && !s->profile.is_restored && !may_create_cluster(s);
    return s->has_been_member ? store_directory_regain(s->directory) : STATUS_OK;
}

/* Counted over all starts, since damage makes the process start again. */
static enum status count_damage(struct server *s) {
    uint8_t memory[8];
    size_t len = 0;
    struct bytes key = bytes_of_text(DAMAGE_KEY);
    enum status status = store_log_note_read(s->log, key, memory, sizeof memory, &len);
    struct wire_reader r = wire_reader_of(bytes_of(memory, len));
    uint64_t before = status == STATUS_OK ? wire_get_u64(&r) : 0;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND)
        return status;
    s->damage_found += before;
    if (s->damage_found == before)
        return STATUS_OK;
    struct wire_writer w = wire_writer_of(memory, sizeof memory);
    wire_put_u64(&w, s->damage_found);
    status = store_log_note_write(s->log, key, bytes_of(memory, w.len));
    return status == STATUS_DISK_FULL ? STATUS_OK : status; /* losing the count does no harm */
}

static void log_outside(const struct server *s) {
    log_warn("this node was removed from its cluster, and waits",
             log_u64("index", s->outside_index), log_text("to_bring_it_back", "phalanx member add"),
             log_text("to_join_as_new", "start once with --rejoin"));
}

static enum status find_membership(struct server *s) {
    uint8_t memory[8];
    size_t len;
    enum status status =
        store_log_note_read(s->log, bytes_of_text(MEMBER_KEY), memory, sizeof memory, &len);
    s->has_been_member = status == STATUS_OK;
    struct wire_reader r = wire_reader_of(bytes_of(memory, status == STATUS_OK ? len : 0));
    if (r.len == sizeof memory)
        s->outside_index = wire_get_u64(&r);
    if (s->outside_index != 0)
        log_outside(s);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

enum status server__open_stores(struct server *s) {
    enum status status = open_both(s);
    if (status == STATUS_OK)
        status = check_stores(s);
    if (status != STATUS_OK)
        return status;
    status = restored_node_open(s);
    if (status == STATUS_OK)
        status = restart_declare(s->log, &s->summary.identity, settings_election_ms(s->settings),
                                 &s->silence_ms);
    if (status == STATUS_OK)
        status = find_label(s);
    if (status == STATUS_OK)
        status = find_membership(s);
    if (status == STATUS_OK)
        status = find_mark(s);
    if (status == STATUS_OK)
        status = common_format_load(&s->reporter.format, s->log);
    if (status == STATUS_OK)
        status = count_damage(s);
    (void)open_failed(s, "cannot read or write the notes", status);
    return status;
}

/* ---- The replica ----------------------------------------------------------------------------- */

static struct raft_config engine_config(const struct server *s, const struct raft_term_run *runs,
                                        size_t run_count) {
    const struct settings *settings = s->settings;
    struct restart_timing timing = {
        .election_timeout_ms = settings_election_ms(settings),
        .heartbeat_ms = settings_heartbeat_ms(settings),
        .commit_tell_ms = COMMIT_TELL_MS,
        .has_lease_reads = settings->uses_lease_reads,
        .now_ms = clock_ms(),
    };
    return restart_config(&s->summary, &s->meta, runs, run_count, s->silence_ms, &timing);
}

/* Two memtables of this size may exist: one that is written, and an immutable one being flushed. */
static size_t table_bytes(const struct settings *settings) {
    uint64_t part = settings->memory_bytes / 16;
    return (size_t)(settings->state_overlay_bytes < part ? settings->state_overlay_bytes : part);
}

/* Budget for entries that are not yet applied; while they are written to the log, they are in
 * memory twice too. It is larger than the budget for unanswered requests (rpc.h), so that clients
 * wait before entries are refused. */
static size_t unapplied_bytes(const struct settings *settings) {
    size_t part = (size_t)(settings->memory_bytes / 12);
    if (part < UNAPPLIED_BYTES_MIN)
        return UNAPPLIED_BYTES_MIN;
    return part < UNAPPLIED_BYTES_MAX ? part : UNAPPLIED_BYTES_MAX;
}

/* One pin can keep two memtables, and must not hold up other reads by that alone. */
static enum status make_readers(struct server *s) {
    const struct readers_config config = {.event_queue = &s->event_queue,
                                          .states = s->states,
                                          .call_of = server__call_of,
                                          .retained_bytes_max =
                                              2 * table_bytes(s->settings) + 16 * MIB};
    return readers_new(&config, &s->readers);
}

static struct replica_config replica_config(struct server *s, const struct raft_term_run *runs,
                                            size_t run_count) {
    const struct settings *settings = s->settings;
    return (struct replica_config){
        .ports = server__ports(s),
        .raft = engine_config(s, runs, run_count),
        .machine = {.base = store_state_base(s->replica_state->store),
                    .meta = s->meta,
                    .generation = s->summary.state_generation,
                    .memtable_bytes = table_bytes(settings),
                    .flush_seed = s->summary.identity.id},
        .unapplied_bytes = unapplied_bytes(settings),
        .identity = s->summary.identity,
        .address = s->address,
        .flush_ms = settings->state_flush_ms,
        .history_ms = settings->history_ms,
        .history_revisions = settings->history_revisions,
        .is_history_fixed = settings->is_history_fixed,
        .keep_entries = settings->log_keep_entries,
        .keep_bytes = settings->log_keep_bytes,
        .hold_bytes = settings->log_hold_bytes,
        .alone_ms = 3 * settings_election_ms(s->settings),
        .stop_ms = STOP_MS,
        .log_file_bytes = store_log_file_bytes(s->log),
        .state_file_bytes = store_state_file_bytes(s->replica_state->store),
        .applies = &s->applies,
        .commits = &s->commits,
    };
}

enum status server__make_replica(struct server *s) {
    struct raft_term_run *runs = calloc(RAFT_RUNS_MAX, sizeof *runs);
    size_t count = 0;
    if (!runs)
        return STATUS_NO_MEMORY;
    s->replica_state = state_hold(s->states);
    enum status status = store_log_runs(s->log, s->summary.first_index, s->summary.last_index, runs,
                                        RAFT_RUNS_MAX - 1, &count);
    if (status == STATUS_OK)
        status = make_readers(s);
    if (status == STATUS_OK) {
        struct replica_config config = replica_config(s, runs, count);
        status = replica_new(&config, &s->replica);
    }
    if (status == STATUS_OK) {
        peers_follow(s->peers, replica_configuration(s->replica));
        members_follow(s->members, s->replica);
    }
    free(runs);
    return status;
}

bool server__is_rebuilding(const struct server *s) {
    return s->is_rebuilding;
}

enum status server__enter_cluster(struct server *s) {
    enum status status = bootstrap_node_new(s);
    /* A cluster that --reset-bootstrap gives up gets no replica. */
    bool is_reset = s->bootstrap && s->settings->is_resetting_bootstrap;
    bool has_cluster = s->summary.identity.cluster_id != 0 && !is_reset;
    return status == STATUS_OK && has_cluster && !s->is_rebuilding ? server__make_replica(s)
                                                                   : status;
}

void server__read_lifecycle(const struct server *s, struct node_status *status) {
    memcpy(status->waiting, s->waiting, sizeof status->waiting);
    if (status->waiting[0] == '\0' && s->outside_index != 0)
        snprintf(status->waiting, sizeof status->waiting,
                 "member add: this node was removed from its cluster");
    status->damaged_records += s->damage_found;
}
