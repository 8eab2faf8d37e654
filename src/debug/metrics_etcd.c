/* What /metrics says under etcd's names too, so that etcd's dashboards and alerts work. Only what
 * means the same here; docs/reference/metrics.md lists it. The plain numbers are in
 * series/metrics.c. */
#include "debug/metric.h"
#include "debug/pages.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

uint64_t debug__pending(const struct node_status *s) {
    bool has_any = s->role == NODE_LEADER && s->last_index > s->commit_index;
    return has_any ? s->last_index - s->commit_index : 0;
}

static void put_server(struct text_writer *w, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    debug__gauge(w, "etcd_server_has_leader", "1 if a leader is known.",
                 health_passes(HEALTH_PROBE_ETCD_LEADER, s));
    debug__gauge(w, "etcd_server_is_leader", "1 if this node is the leader.",
                 s->role == NODE_LEADER);
    debug__gauge(w, "etcd_server_proposals_pending", "Uncommitted log entries on the leader.",
                 debug__pending(s));
    debug__counter(w, "etcd_server_health_success", "Healthy responses of etcd's /health.",
                   view->report.health_successes_total);
    debug__counter(w, "etcd_server_health_failures", "Unhealthy responses of etcd's /health.",
                   view->report.health_failures_total);
}

static void put_identity(struct text_writer *w, const struct debug_view *view) {
    char id[17];
    snprintf(id, sizeof id, "%" PRIx64, view->status.member_id);
    debug__head(w, "etcd_server_id", "gauge",
                "Always 1; the label `server_id` is this member's ID.");
    debug__sample(w, "etcd_server_id", "server_id", id, 1);
    debug__head(w, "etcd_server_version", "gauge",
                "Always 1; the label `server_version` is the version of etcd's API.");
    if (view->report.etcd_version != NULL)
        debug__sample(w, "etcd_server_version", "server_version", view->report.etcd_version, 1);
}

static void put_cluster_version(struct text_writer *w, const char *version) {
    char minor[VERSION_BYTES_MAX];
    debug__head(
        w, "etcd_cluster_version", "gauge",
        "Always 1; the label `cluster_version` is the major and minor version of etcd's API.");
    if (version == NULL)
        return;
    snprintf(minor, sizeof minor, "%.*s", (int)(strrchr(version, '.') - version), version);
    debug__sample(w, "etcd_cluster_version", "cluster_version", minor, 1);
}

static void put_descriptors(struct text_writer *w, const struct process_use *use) {
    debug__gauge(w, "os_fd_used", "Open file descriptors.", use->open_files);
    debug__gauge(w, "os_fd_limit", "Limit of open file descriptors.", use->open_files_max);
}

static void put_disk(struct text_writer *w, const struct debug_view *view) {
    debug__histogram(w, "etcd_disk_wal_fsync_duration_seconds",
                     "Write and fsync latency of the Raft log, in seconds.", &view->report.syncs);
    debug__histogram(w, "etcd_disk_backend_commit_duration_seconds",
                     "Write and fsync latency of the state, in seconds.", &view->report.flushes);
}

static void put_operations(struct text_writer *w, const struct node_status *s) {
    debug__counter(
        w, "etcd_mvcc_range_total",
        "Read requests for keys on this node, and the compares and ranges of applied transactions.",
        s->key_reads_total + s->applied_ranges_total);
}

/* ---- The network ----------------------------------------------------------------------------- */

static const char *print_id(const struct node_member *peer, char id[static 17]) {
    snprintf(id, 17, "%" PRIx64, peer->member_id != 0 ? peer->member_id : peer->identity);
    return id;
}

/* A node that lost its data shares its member ID with its former self for a while. The one that is
 * connected counts, as a series must not appear twice. */
static bool is_superseded(const struct node_report *report, const struct node_member *peer) {
    for (size_t i = 1; i < report->member_count && peer->member_id != 0; i++) {
        const struct node_member *other = &report->members[i];
        if (other->member_id == peer->member_id &&
            (other->is_connected != peer->is_connected ? other->is_connected : other < peer))
            return true;
    }
    return false;
}

static void put_trips(struct text_writer *w, const struct node_report *report) {
    static const char name[] = "etcd_network_peer_round_trip_time_seconds";
    char id[17];
    debug__head(w, name, "histogram",
                "Round-trip time to each peer (`To`) in seconds, sampled once per second.");
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *peer = &report->members[i];
        if (!is_superseded(report, peer))
            debug__durations(w, name, "To", print_id(peer, id), &peer->trips);
    }
}

static void put_active_peers(struct text_writer *w, const struct debug_view *view) {
    static const char name[] = "etcd_network_active_peers";
    const struct node_report *report = &view->report;
    char local[17], remote[17];
    snprintf(local, sizeof local, "%" PRIx64, view->status.member_id);
    debug__head(w, name, "gauge", "1 while the peer `Remote` is connected to `Local`.");
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *peer = &report->members[i];
        const struct debug_label labels[] = {{"Local", local}, {"Remote", print_id(peer, remote)}};
        if (is_superseded(report, peer))
            continue;
        debug__labelled_sample(w, name, labels, 2, peer->is_connected);
    }
}

static void put_peer_traffic(struct text_writer *w, const struct node_report *report) {
    static const struct {
        const char *name;
        const char *label;
        const char *help;
    } counters[] = {
        {"etcd_network_peer_sent_bytes_total", "To",
         "Bytes of messages sent to each peer (`To`), without snapshots."},
        {"etcd_network_peer_received_bytes_total", "From",
         "Bytes of messages received from each peer (`From`), without snapshots."},
        {"etcd_network_peer_sent_failures_total", "To",
         "Messages that could not be sent to each peer (`To`). It grows by one per second while "
         "the peer is disconnected."},
    };
    char id[17];
    for (size_t c = 0; c < sizeof counters / sizeof counters[0]; c++) {
        debug__head(w, counters[c].name, "counter", counters[c].help);
        for (size_t i = 1; i < report->member_count; i++) {
            const struct node_member *peer = &report->members[i];
            const uint64_t values[] = {peer->traffic.sent_bytes_total,
                                       peer->traffic.received_bytes_total,
                                       peer->traffic.sent_failures_total};
            if (!is_superseded(report, peer))
                debug__sample(w, counters[c].name, counters[c].label, print_id(peer, id),
                              values[c]);
        }
    }
}

/* What nodes tell each other has a service of its own. */
static bool is_for_clients(const struct node_method *method) {
    return strncmp(method->name, "phalanx.v1.RaftService/", 23) != 0;
}

static void put_traffic(struct text_writer *w, const struct node_report *report) {
    uint64_t received = 0, sent = 0;
    for (size_t i = 0; i < report->method_count; i++) {
        if (!is_for_clients(&report->methods[i]))
            continue;
        received += report->methods[i].received_bytes_total;
        sent += report->methods[i].sent_bytes_total;
    }
    debug__counter(w, "etcd_network_client_grpc_received_bytes_total",
                   "Bytes of messages received from clients, without HTTP/2 overhead.", received);
    debug__counter(w, "etcd_network_client_grpc_sent_bytes_total",
                   "Bytes of messages sent to clients, without HTTP/2 overhead.", sent);
}

/* ---- Calls ----------------------------------------------------------------------------------- */

/* As gRPC's library for Go writes them. */
static const char *const codes[NODE_CODES] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};

/* Writes the samples of one method. `labels` has its three, and room for a fourth. */
typedef void put_samples(struct text_writer *w, const char *name, const struct node_method *method,
                         struct debug_label *labels);

static void put_started(struct text_writer *w, const char *name, const struct node_method *method,
                        struct debug_label *labels) {
    debug__labelled_sample(w, name, labels, 3, method->started_total);
}

/* etcd's methods have every code from the start, so that a rate counts the first failure. */
static void put_handled(struct text_writer *w, const char *name, const struct node_method *method,
                        struct debug_label *labels) {
    bool is_etcd = strncmp(method->name, "etcdserverpb.", 13) == 0;
    for (size_t code = 0; code < NODE_CODES; code++) {
        if (code > 0 && method->codes[code] == 0 && !is_etcd)
            continue;
        labels[3] = (struct debug_label){"grpc_code", codes[code]};
        debug__labelled_sample(w, name, labels, 4, method->codes[code]);
    }
}

static void put_latency(struct text_writer *w, const char *name, const struct node_method *method,
                        struct debug_label *labels) {
    bool is_kv = strcmp(labels[0].value, "etcdserverpb.KV") == 0;
    if (strcmp(method->type, "unary") == 0 && (is_kv || durations_count(&method->durations) > 0))
        debug__labelled_durations(w, name, labels, 3, &method->durations);
}

static void put_each(struct text_writer *w, const struct node_report *report, const char *name,
                     const char *type, const char *help, put_samples *put) {
    char service[96];
    debug__head(w, name, type, help);
    for (size_t i = 0; i < report->method_count; i++) {
        const struct node_method *method = &report->methods[i];
        const char *slash = strchr(method->name, '/');
        if (slash == NULL || !is_for_clients(method))
            continue;
        snprintf(service, sizeof service, "%.*s", (int)(slash - method->name), method->name);
        struct debug_label labels[4] = {{"grpc_service", service},
                                        {"grpc_method", slash + 1},
                                        {"grpc_type", method->type}};
        put(w, name, method, labels);
    }
}

static void put_methods(struct text_writer *w, const struct node_report *report) {
    put_each(w, report, "grpc_server_started_total", "counter",
             "Calls and streams that clients started in either API, by `grpc_service`, "
             "`grpc_method` and `grpc_type`.",
             put_started);
    put_each(w, report, "grpc_server_handled_total", "counter",
             "Calls and streams completed, by `grpc_service`, `grpc_method`, `grpc_type` and "
             "`grpc_code`.",
             put_handled);
    put_each(w, report, "grpc_server_handling_seconds", "histogram",
             "Latency of unary calls in seconds: of etcd's KV methods, and of other methods once "
             "they were called.",
             put_latency);
}

void debug__put_etcd_metrics(struct text_writer *w, const struct debug_view *view) {
    put_server(w, view);
    put_identity(w, view);
    put_cluster_version(w, view->report.etcd_version);
    put_descriptors(w, &view->process);
    put_disk(w, view);
    put_operations(w, &view->status);
    put_trips(w, &view->report);
    put_active_peers(w, view);
    put_peer_traffic(w, &view->report);
    put_traffic(w, &view->report);
    put_methods(w, &view->report);
}
