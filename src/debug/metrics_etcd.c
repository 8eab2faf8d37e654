/* What /metrics says under etcd's names too, so that etcd's dashboards and alerts work. Only what
 * means the same here; docs/metrics.md lists it. */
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
    debug__gauge(w, "etcd_server_has_leader", "1 while a leader is known.",
                 s->leader_name[0] != '\0');
    debug__gauge(w, "etcd_server_is_leader", "1 on the leader.", s->role == NODE_LEADER);
    debug__gauge(w, "etcd_server_is_learner", "1 on a learner.", s->role == NODE_LEARNER);
    debug__counter(w, "etcd_server_leader_changes_seen_total",
                   "Leaders that this node has seen come.", view->report.leader_changes_total);
    debug__counter(w, "etcd_server_proposals_failed_total",
                   "Writes refused by this node, or whose fate it left open.",
                   s->proposals_failed_total);
    debug__gauge(w, "etcd_server_proposals_pending",
                 "Entries of a leader that are not yet committed.", debug__pending(s));
    /* Indexes of the log, as etcd has it: these go on where they were after a restart. */
    debug__counter(w, "etcd_server_proposals_committed_total", "Last entry known to be committed.",
                   s->commit_index);
    debug__counter(w, "etcd_server_proposals_applied_total", "Last entry applied to the state.",
                   s->applied_index);
    debug__gauge(w, "etcd_server_quota_backend_bytes", "With more in the state, puts are refused.",
                 s->state_bytes_max);
}

static void put_disk(struct text_writer *w, const struct debug_view *view) {
    debug__histogram(w, "etcd_disk_wal_fsync_duration_seconds", "Synced writes of the log.",
                     &view->report.syncs);
    debug__histogram(w, "etcd_disk_backend_commit_duration_seconds", "Synced writes of the state.",
                     &view->report.flushes);
}

static uint64_t count_of(int64_t revision) {
    return revision > 0 ? (uint64_t)revision : 0;
}

/* Promtool finds fault with a gauge whose name ends like a counter's, as etcd's do. */
static void put_number(struct text_writer *w, const char *name, const char *help, uint64_t value) {
    debug__head(w, name, "untyped", help);
    debug__sample(w, name, NULL, NULL, value);
}

/* What is free within the file is used again, and nothing has to be run for that: all of it is in
 * use. */
static void put_store(struct text_writer *w, const struct node_status *s) {
    debug__gauge(w, "etcd_mvcc_db_total_size_in_bytes", "Size of the state's file.",
                 s->state_file_bytes);
    debug__gauge(w, "etcd_mvcc_db_total_size_in_use_in_bytes",
                 "The same: nothing is to defragment.", s->state_file_bytes);
    put_number(w, "etcd_debugging_mvcc_keys_total", "Keys in the store.", s->key_count);
    debug__gauge(w, "etcd_debugging_mvcc_current_revision", "The store's revision.",
                 count_of(s->revision));
    debug__gauge(w, "etcd_debugging_mvcc_compact_revision",
                 "Older revisions can no longer be read.", count_of(s->compact_revision));
    put_number(w, "etcd_debugging_mvcc_watch_stream_total", "Streams on which clients watch.",
               s->watches.streams);
    put_number(w, "etcd_debugging_mvcc_watcher_total", "Watchers on these streams.",
               s->watches.watchers);
    put_number(w, "etcd_debugging_mvcc_slow_watcher_total",
               "Watchers that have not been sent everything yet.", s->watches.behind);
    debug__counter(w, "etcd_debugging_mvcc_events_total", "Events sent to watchers.",
                   s->watches.events_total);
}

/* ---- The network ----------------------------------------------------------------------------- */

static void put_trips(struct text_writer *w, const struct node_report *report) {
    static const char name[] = "etcd_network_peer_round_trip_time_seconds";
    char id[17];
    debug__head(w, name, "histogram", "To a peer and back, by its id.");
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *peer = &report->members[i];
        snprintf(id, sizeof id, "%" PRIx64, peer->identity);
        if (durations_count(&peer->trips) > 0)
            debug__durations(w, name, "To", id, &peer->trips);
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
                   "Messages received from clients.", received);
    debug__counter(w, "etcd_network_client_grpc_sent_bytes_total", "Messages sent to clients.",
                   sent);
}

/* ---- Calls ----------------------------------------------------------------------------------- */

/* As gRPC's library for Go writes them. */
static const char *const codes[NODE_CODES] = {
    "OK",       "Canceled",        "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",   "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",      "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated",
};

/* `code`: NODE_CODES for the calls that were started. Those, and the first code, are there from the
 * start, so that a rate has something to count from. */
static void put_calls(struct text_writer *w, const struct node_method *method, size_t code,
                      uint64_t count) {
    char service[96];
    const char *slash = strchr(method->name, '/');
    if ((count == 0 && code > 0 && code < NODE_CODES) || slash == NULL || !is_for_clients(method))
        return;
    snprintf(service, sizeof service, "%.*s", (int)(slash - method->name), method->name);
    const struct debug_label labels[] = {{"grpc_service", service},
                                         {"grpc_method", slash + 1},
                                         {"grpc_type", method->type},
                                         {"grpc_code", code < NODE_CODES ? codes[code] : NULL}};
    if (code < NODE_CODES)
        debug__labelled(w, "grpc_server_handled_total", labels, 4);
    else
        debug__labelled(w, "grpc_server_started_total", labels, 3);
    text_put_u64(w, count);
    text_put(w, "\n");
}

static void put_methods(struct text_writer *w, const struct node_report *report) {
    debug__head(w, "grpc_server_started_total", "counter", "Calls and streams begun by clients.");
    for (size_t i = 0; i < report->method_count; i++)
        put_calls(w, &report->methods[i], NODE_CODES, report->methods[i].started_total);
    debug__head(w, "grpc_server_handled_total", "counter", "Calls and streams that have ended.");
    for (size_t i = 0; i < report->method_count; i++)
        for (size_t code = 0; code < NODE_CODES; code++)
            put_calls(w, &report->methods[i], code, report->methods[i].codes[code]);
}

void debug__put_etcd_metrics(struct text_writer *w, const struct debug_view *view) {
    put_server(w, view);
    put_disk(w, view);
    put_store(w, &view->status);
    put_trips(w, &view->report);
    put_traffic(w, &view->report);
    put_methods(w, &view->report);
}
