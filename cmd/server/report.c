#include "server/report.h"

#include "base/excess.h"
#include "os/process.h"
#include "raft/tolerance.h"
#include "server/internal.h"
#include "server/protections.h"
#include "version.h"

#include <stdio.h>
#include <string.h>

/* A report that is made early, sooner than this after the last one, leaves the rates as they
 * are. */
#define RATE_MS_MIN 500

void reporter_init(struct reporter *reporter) {
    CHECK(pthread_mutex_init(&reporter->mutex, NULL) == 0);
}

void reporter_close(struct reporter *reporter) {
    CHECK(pthread_mutex_destroy(&reporter->mutex) == 0);
}

void reporter_read(struct reporter *reporter, struct node_report *ret_report) {
    CHECK(pthread_mutex_lock(&reporter->mutex) == 0);
    *ret_report = reporter->published;
    CHECK(pthread_mutex_unlock(&reporter->mutex) == 0);
}

/* ---- Figures --------------------------------------------------------------------------------- */

/* The durations that were added within the window. */
static void slide(struct reporter *reporter, struct report_window *window,
                  const struct durations *durations, struct durations_copy *ret_recent) {
    struct durations_copy *oldest = &window->past[reporter->reports % REPORT_WINDOW];
    durations_read(durations, &window->now);
    durations_since(&window->now, oldest, ret_recent);
    *oldest = window->now;
}

/* On a disk that hangs, no synced write comes to its end. */
static uint64_t at_least(uint64_t known_us, uint64_t present_us) {
    bool is_longer = present_us > 0 && (known_us == NODE_UNKNOWN || present_us > known_us);
    return is_longer ? present_us : known_us;
}

static void fill_latencies(struct server *s, struct node_digest *self) {
    struct reporter *reporter = &s->reporter;
    struct node_report *report = &reporter->report;
    struct durations_copy recent;
    slide(reporter, &reporter->commits, &s->commits, &recent);
    report->commit_p50_us = durations_quantile_us(&recent, 50);
    report->commit_mean_us = durations_mean_us(&recent);
    self->commit_p99_us = durations_quantile_us(&recent, 99);
    slide(reporter, &reporter->syncs, log_writer_syncs(s->log_writer), &recent);
    uint64_t present_us = log_writer_present_us(s->log_writer);
    report->sync_mean_us = at_least(durations_mean_us(&recent), present_us);
    self->sync_p99_us = at_least(durations_quantile_us(&recent, 99), present_us);
    slide(reporter, &reporter->applies, &s->applies, &recent);
    report->apply_p99_us = durations_quantile_us(&recent, 99);
    report->latency_window_ms = REPORT_WINDOW * REPORT_MS;
    report->commits = reporter->commits.now;
    report->syncs = reporter->syncs.now;
    report->applies = reporter->applies.now;
    durations_read(state_writer_syncs(s->state_writer), &report->flushes);
}

static void fill_demand(struct server *s, uint64_t elapsed_ms, struct node_digest *self) {
    const struct rpc_demand was = s->reporter.demand;
    struct rpc_demand is;
    rpc_server_read_demand(s->rpc, &is);
    self->demand = (struct node_demand){
        .writes_per_1000s = (is.writes - was.writes) * 1000000 / elapsed_ms,
        .reads_per_1000s = (is.reads - was.reads) * 1000000 / elapsed_ms,
        .writes_under_way = (is.writes_us - was.writes_us) / elapsed_ms,
        .reads_under_way = (is.reads_us - was.reads_us) / elapsed_ms,
    };
    s->reporter.demand = is;
}

/* The codes by which a node says that it could not serve a call, whatever the call asked for. */
static bool is_error(unsigned code) {
    switch (code) {
    case RPC_DEADLINE_EXCEEDED:
    case RPC_RESOURCE_EXHAUSTED:
    case RPC_ABORTED:
    case RPC_INTERNAL:
    case RPC_UNAVAILABLE:
    case RPC_DATA_LOSS: return true;
    default: return false;
    }
}

static uint64_t count_errors(const struct node_report *report) {
    uint64_t count = 0;
    for (size_t i = 0; i < report->method_count; i++)
        for (unsigned code = 0; code < NODE_CODES; code++)
            count += is_error(code) ? report->methods[i].codes[code] : 0;
    return count;
}

static void fill_rates(struct server *s, const struct node_status *status, uint64_t now_ms,
                       struct node_digest *self) {
    struct reporter *reporter = &s->reporter;
    uint64_t elapsed_ms = now_ms - reporter->counted_ms;
    if (elapsed_ms < RATE_MS_MIN)
        return;
    self->writes_per_1000s = (status->proposals_total - reporter->writes) * 1000000 / elapsed_ms;
    self->reads_per_1000s = (status->reads_total - reporter->reads) * 1000000 / elapsed_ms;
    fill_demand(s, elapsed_ms, self);
    uint64_t cpu_ms = process_cpu_ms();
    self->resources.cpu_millicores = (cpu_ms - reporter->cpu_ms) * 1000 / elapsed_ms;
    reporter->cpu_ms = cpu_ms;
    uint64_t errors = count_errors(&reporter->report);
    self->errors_per_1000s = (errors - reporter->errors) * 1000000 / elapsed_ms;
    reporter->errors = errors;
    reporter->report.rate_window_ms = elapsed_ms;
    reporter->counted_ms = now_ms;
    reporter->writes = status->proposals_total;
    reporter->reads = status->reads_total;
}

static void fill_calls(struct server *s, uint64_t now_ms) {
    struct node_report *report = &s->reporter.report;
    report->etcd_version = RPC_ETCD_VERSION;
    report->method_count = rpc_server_read_use(s->rpc, report->methods, NODE_METHODS_MAX);
    call_rates_fill(&s->reporter.call_rates, now_ms, report);
    rpc_server_read_load(s->rpc, &report->load);
    admission_read(rpc_server_admission(s->rpc), report->admission);
}

/* With the default retention, all but the live data gives way before the disk or quota is full. */
static void fill_reclaimable(struct server *s, const struct node_status *status) {
    struct node_report *report = &s->reporter.report;
    bool gives_way = s->replica && replica_compacts_early(s->replica);
    uint64_t file_bytes = status->log_file_bytes + status->state_file_bytes;
    report->reclaimable_bytes = gives_way ? excess(file_bytes, health_live_bytes_min(status)) : 0;
    report->expendable_bytes = gives_way ? health_expendable_bytes(status) : 0;
}

static void fill_disk_trend(struct server *s, uint64_t now_ms, struct node_resources *resources) {
    const struct disk_sample sample = {.at_ms = now_ms,
                                       .free_bytes = resources->disk_free_bytes,
                                       .reclaimable_bytes = s->reporter.report.reclaimable_bytes};
    if (sample.free_bytes != NODE_UNKNOWN)
        disk_trend_add(&s->reporter.disk_trend, sample);
    resources->disk_full_in_ms = disk_trend_full_in_ms(&s->reporter.disk_trend);
}

/* ---- Members --------------------------------------------------------------------------------- */

static void fill_self(struct server *s, const struct node_status *status,
                      struct node_digest *self) {
    snprintf(self->version, sizeof self->version, "%s", PHALANX_VERSION);
    snprintf(self->region, sizeof self->region, "%s", s->settings->node_region);
    snprintf(self->http_address, sizeof self->http_address, "%s", s->http_address);
    self->role = status->role;
    self->is_ready = health_passes(HEALTH_PROBE_READY, status);
    self->disk_is_full = status->disk_is_full;
    self->needs_compaction = status->needs_compaction;
    self->can_defragment = status->can_defragment;
    self->state_disk_bytes = status->state_disk_bytes;
    self->term = status->term;
    self->leader = status->leader;
    self->log = (struct node_log){.first = status->first_index,
                                  .snapshot = status->flushed_index,
                                  .applied = status->applied_index,
                                  .commit = status->commit_index,
                                  .last = status->last_index};
    self->key_count = status->key_count;
    self->log_file_bytes = status->log_file_bytes;
    self->state_file_bytes = status->state_file_bytes;
    self->memory_bytes = process_memory_bytes();
    self->uptime_ms = clock_ms() - s->started_ms; /* the status may be from before a suspension */
    caretaker_read(s->caretaker, &self->resources);
}

static struct node_member *add_member(struct node_report *report, raft_id id, const char *name) {
    CHECK(report->member_count <= MEMBERS_MAX);
    struct node_member *member = &report->members[report->member_count++];
    memset(member, 0, sizeof *member);
    member->identity = id;
    snprintf(member->name, sizeof member->name, "%s", name);
    return member;
}

static const char *progress_name(enum raft_progress_state state) {
    switch (state) {
    case RAFT_PROBE: return "PROBE";
    case RAFT_REPLICATE: return "REPLICATE";
    case RAFT_SNAPSHOT: return "SNAPSHOT";
    }
    return NULL;
}

static void fill_progress(struct server *s, struct node_member *member) {
    struct raft_peer_status peer;
    if (!replica_peer_status(s->replica, member->identity, &peer))
        return;
    member->progress = progress_name(peer.state);
    member->can_lead = peer.can_lead;
    member->match_index = peer.match_index;
    member->next_index = peer.next_index;
    member->in_flight = peer.in_flight;
    member->in_flight_bytes = peer.in_flight_bytes;
    member->has_read_lease = peer.lease_sets != 0;
    member->late_ms = peer.lease_late_ms;
    snapshots_look(s->snapshots, member->identity, &member->snapshot_index,
                   &member->snapshot_sent_bytes);
}

static void add_peer(struct server *s, raft_id id, const char *name, bool is_voter) {
    struct node_member *member = add_member(&s->reporter.report, id, name);
    member->is_voter = is_voter;
    member->member_id = members_etcd_id(s->members, id);
    peers_describe(s->peers, id, member);
    member->is_connected = health_is_reachable(member, settings_election_ms(s->settings));
    if (!member->is_connected) {
        member->trip_us = NODE_UNKNOWN;
        member->relay = 0;
    }
    if (s->replica)
        fill_progress(s, member);
}

/* A node without a cluster lists the nodes that it is connected to. */
static void add_connected(struct server *s) {
    raft_id ids[MEMBERS_MAX];
    size_t count = peers_connected(s->peers, ids, MEMBERS_MAX);
    for (size_t i = 0; i < count; i++)
        add_peer(s, ids[i], peers_name(s->peers, ids[i]), false);
}

static bool is_voter(const struct server *s, const struct raft_member *member) {
    return member && (member->rights & RAFT_VOTER_BOTH) != 0 &&
           !replica_is_promoting(s->replica, member->id);
}

static void add_peers(struct server *s, const struct raft_configuration *members) {
    for (size_t i = 0; i < members->count; i++) {
        const struct raft_member *member = &members->members[i];
        if (member->id != s->summary.identity.id)
            add_peer(s, member->id, member->name, is_voter(s, member));
    }
}

/* By name, this node first. */
static void sort_peers(struct node_report *report) {
    for (size_t i = 2; i < report->member_count; i++)
        for (size_t at = i; at > 1; at--) {
            struct node_member *left = &report->members[at - 1];
            struct node_member *right = &report->members[at];
            if (strcmp(left->name, right->name) <= 0)
                break;
            struct node_member swapped = *left;
            *left = *right;
            *right = swapped;
        }
}

static void fill_trips(struct node_report *report) {
    struct node_digest *self = &report->members[0].digest;
    self->trip_count = self->detour_count = self->waiting_count = 0;
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->relay != 0)
            self->detours[self->detour_count++] =
                (struct node_detour){member->identity, member->relay, member->trip_us};
        else if (member->trip_us != NODE_UNKNOWN)
            self->trips[self->trip_count++] = (struct node_trip){member->identity, member->trip_us};
        else if (member->awaits_leader)
            self->waiting[self->waiting_count++] = member->identity;
    }
}

/* ---- The cluster ----------------------------------------------------------------------------- */

static bool is_in_reach(const void *report, raft_id id) {
    const struct node_member *member = node_member_find(report, id);
    return member && member->is_connected;
}

static void fill_cluster(struct server *s, const struct raft_configuration *members) {
    struct node_report *report = &s->reporter.report;
    struct tolerance tolerance = tolerance_of(members, is_in_reach, report);
    report->is_joint = s->replica && replica_is_changing_voters(s->replica);
    report->quorum = tolerance.quorum;
    report->voters_in_reach = tolerance.in_reach;
    report->failures_left = tolerance.failures_left;
}

static void fill_settings(struct server *s) {
    struct node_report *report = &s->reporter.report;
    snprintf(report->label, sizeof report->label, "%s", peers_label(s->peers));
    snprintf(report->address, sizeof report->address, "%s", s->address);
    report->election_timeout_ms = settings_election_ms(s->settings);
    report->heartbeat_ms = settings_heartbeat_ms(s->settings);
    report->unix_ms = clock_unix_ms();
}

static void fill_certificates(struct server *s) {
    struct node_report *report = &s->reporter.report;
    const struct rpc_expiry clients = rpc_client_certificates_expiry();
    report->has_invalid_certificates = caretaker_has_invalid_certificates(s->caretaker);
    report->certificates_near_end_s = caretaker_certificates_near_end_s(s->caretaker);
    report->client_certificates_end_s = clients.end_s;
    report->client_certificates_near_end_s = clients.near_end_s;
}

/* ---- Gossip ---------------------------------------------------------------------------------- */

static void fill_gossip_member(const struct gossip_member *member, uint64_t now_ms,
                               struct node_gossip *to) {
    *to = (struct node_gossip){.state = discovery_state_of(member->state),
                               .incarnation = member->incarnation,
                               .in_state_ms = now_ms - member->since_ms};
    snprintf(to->name, sizeof to->name, "%s", member->meta.name);
    snprintf(to->address, sizeof to->address, "%s", member->meta.raft_address);
}

/* Members answer each datagram, and also try those that they think dead, every 15 seconds. */
#define HEARD_MS 20000
#define UNANSWERED_MS 20000

static bool is_one_way(const struct gossip_member *member, uint64_t now_ms) {
    return member && now_ms - member->heard_ms <= HEARD_MS &&
           now_ms - member->answered_ms > UNANSWERED_MS;
}

static void fill_gossip(struct server *s, uint64_t now_ms) {
    const struct gossip *gossip = discovery_machine(s->discovery);
    struct node_report *report = &s->reporter.report;
    struct gossip_status status;
    report->gossip_count = 0;
    if (!gossip)
        return;
    gossip_status(gossip, &status);
    report->gossip_health = status.local_health;
    report->probe_failures_total = status.counts.probes_failed;
    for (size_t i = 0; i < report->member_count; i++)
        report->members[i].is_one_way =
            (!report->members[i].is_connected || report->members[i].relay != 0) &&
            is_one_way(gossip_find(gossip, report->members[i].identity), now_ms);
    for (size_t i = 0; i < gossip_count(gossip) && report->gossip_count < NODE_GOSSIP_MAX; i++)
        fill_gossip_member(gossip_at(gossip, i), now_ms, &report->gossip[report->gossip_count++]);
}

/* ---- What is wrong --------------------------------------------------------------------------- */

static void judge(struct server *s, const struct node_status *status, uint64_t now_ms) {
    struct reporter *reporter = &s->reporter;
    struct node_report *report = &reporter->report;
    struct findings_view view = {.now_ms = now_ms, .status = status, .report = report};
    findings_look(&reporter->findings, &view, &reporter->own);
    report->findings = reporter->own;
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_finding *told = NULL;
        size_t count = peers_told(s->peers, report->members[i].identity, &told);
        if (report->members[i].is_connected)
            findings_merge(&report->findings, told, count);
    }
}

/* ---- A report -------------------------------------------------------------------------------- */

static void fill(struct server *s, const struct node_status *status, uint64_t now_ms) {
    static const struct raft_configuration nobody;
    const struct raft_configuration *members =
        s->replica ? replica_reported_configuration(s->replica) : &nobody;
    struct node_report *report = &s->reporter.report;
    struct node_digest before = report->members[0].digest; /* rates may stay as they are */
    report->member_count = 0;
    struct node_member *self = add_member(report, s->summary.identity.id, status->name);
    self->is_self = true;
    self->is_connected = true;
    self->is_voter = !status->lineage.is_removed &&
                     is_voter(s, raft_configuration_find(members, self->identity));
    self->trip_us = NODE_UNKNOWN;
    self->digest = before;
    snprintf(self->address, sizeof self->address, "%s", s->address);
    fill_self(s, status, &self->digest);
    fill_reclaimable(s, status);
    fill_disk_trend(s, now_ms, &self->digest.resources);
    fill_settings(s);
    fill_calls(s, now_ms);
    fill_rates(s, status, now_ms, &self->digest);
    fill_latencies(s, &self->digest);
    if (members->count > 0)
        add_peers(s, members);
    else
        add_connected(s);
    sort_peers(report);
    fill_trips(report);
    fill_cluster(s, members);
    fill_gossip(s, now_ms);
    rpc_connections_read(&report->connections);
    report->connections.without_bbr = peers_links_without_bbr(s->peers);
    report->cpu = caretaker_cpu(s->caretaker);
    report->keys = keyring_read(s->credentials->keyring);
    fill_certificates(s);
    report->tls_refusals_total = rpc_tls_failures_total();
    report->audit_lost_total = auth_audit_lost_total();
    report->is_open_by_none = settings_lists_none(s->settings);
    if (s->replica)
        report->step_downs_total = replica_raft(s->replica)->step_downs_total;
    report->leader_changes_total = s->leader_changes_total;
    report->planned_leader_changes_total = s->leader_changes_total - s->reporter.failovers_total;
    struct event_queue_busy busy = event_queue_busy(&s->event_queue);
    report->replica_busy_ms = busy.wall_ns / 1000000;
    report->replica_cpu_ms = busy.cpu_ns / 1000000;
}

static void explain_peers(struct server *s) {
    char text[sizeof s->reporter.peer_problem] = "";
    struct text_writer w = text_writer_of(text, sizeof text - 1);
    peers_explain(s->peers, &w);
    discovery_explain(s->discovery, &w);
    CHECK(pthread_mutex_lock(&s->status_mutex) == 0);
    memcpy(s->reporter.peer_problem, text, sizeof text);
    CHECK(pthread_mutex_unlock(&s->status_mutex) == 0);
}

struct node_report *reporter_measure(struct server *s, uint64_t now_ms) {
    struct node_status status;
    s->reporter.due_ms = now_ms + REPORT_MS;
    explain_peers(s);
    server__read_status(s, &status);
    fill(s, &status, now_ms);
    return &s->reporter.report;
}

void reporter_publish(struct server *s, uint64_t now_ms) {
    struct reporter *reporter = &s->reporter;
    struct node_status status;
    server__read_status(s, &status);
    judge(s, &status, now_ms);
    if (reporter->monitor)
        monitor_step(reporter->monitor, now_ms, &status, &reporter->report);
    server__events_syncs(s);
    server__events_findings(s, &reporter->published, &reporter->report);
    reporter->reports++;
    CHECK(pthread_mutex_lock(&reporter->mutex) == 0);
    reporter->published = reporter->report;
    CHECK(pthread_mutex_unlock(&reporter->mutex) == 0);
    peers_tell(s->peers, &reporter->report.members[0].digest);
    peers_tell_findings(s->peers, &reporter->own);
}

/* ---- Read by other threads ------------------------------------------------------------------- */

void server__read_report(void *context, struct node_report *ret_report) {
    struct server *s = context;
    reporter_read(&s->reporter, ret_report);
    /* Names of keys are data. The status has no password, and so cannot tell who may read them. */
    ret_report->load.hides_prefixes = !s->settings->shows_keys || auth_is_enabled(s->auth);
    ret_report->protections = protections_of(s->settings, auth_is_enabled(s->auth));
    ret_report->health_successes_total = gateway_health_successes_total();
    ret_report->health_failures_total = gateway_health_failures_total();
}
