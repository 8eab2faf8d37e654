/* /debug/status, /health and /ready. */
#include "debug/pages.h"

static uint64_t log_length(const struct node_status *s) {
    if (s->last_index == 0 || s->first_index > s->last_index)
        return 0;
    return s->last_index - s->first_index + 1;
}

/* ---- Health -------------------------------------------------------------------------------- */

static void put_waiting_for(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    const struct health health = health_judge(s, NULL);
    const enum health_verdict listed[] = {HEALTH_LIVE,
                                          health_is(&health, HEALTH_IN_SYNC) ? HEALTH_CAN_VOTE
                                                                             : HEALTH_IN_SYNC,
                                          HEALTH_HAS_SPACE};
    json_open(j, "waiting_for", '[');
    for (size_t i = 0; i < sizeof listed / sizeof listed[0]; i++)
        if (health.reasons[listed[i]].waiting_for)
            json_text(j, NULL, health.reasons[listed[i]].waiting_for);
    json_close(j, ']');
    if (s->peer_problem[0] != '\0')
        json_text(j, "peer_problem", s->peer_problem);
}

static void put_verdicts(struct json *j, const struct debug_view *view) {
    const struct health health = health_judge(&view->status, &view->report);
    json_open(j, "verdicts", '{');
    for (enum health_verdict verdict = 0; verdict < HEALTH_VERDICT_COUNT; verdict++) {
        json_open(j, health_verdict_name(verdict), '{');
        json_bool(j, "ok", health_is(&health, verdict));
        json_text(j, "reason", health_is(&health, verdict) ? "" : health.reasons[verdict].text);
        json_close(j, '}');
    }
    json_close(j, '}');
}

void debug__print_health(const struct debug_view *view, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_text(&j, "status", health_passes(HEALTH_PROBE_LIVE, &view->status) ? "ok" : "stalled");
    json_text(&j, "node", view->status.name);
    json_text(&j, "state", debug__role_name(view->status.role));
    put_waiting_for(&j, view);
    json_close(&j, '}');
    text_put(w, "\n");
}

void debug__print_ready(const struct debug_view *view, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    json_bool(&j, "ready", health_passes(HEALTH_PROBE_READY, &view->status));
    put_waiting_for(&j, view);
    json_close(&j, '}');
    text_put(w, "\n");
}

/* ---- Status -------------------------------------------------------------------------------- */

/* What the users of earlier Phalanx versions look for, under the names they know. */
static void put_familiar(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    json_text(j, "node_id", s->name);
    json_text(j, "state", debug__role_name(s->role));
    json_u64(j, "term", s->term);
    json_text(j, "leader_id", s->leader_name);
    json_u64(j, "commit_index", s->commit_index);
    json_u64(j, "applied_index", s->applied_index);
    json_u64(j, "log_length", log_length(s));
    debug__put_peer_names(j, &view->report);
    json_u64(j, "kv_size", s->key_count);
}

void debug__open_group(struct json *j, const struct debug_view *view, const char *group) {
    const struct series_figure *row;
    json_open(j, group, '{');
    for (size_t i = 0; (row = series_metric_at(i)) != NULL; i++) {
        if (!row->key || strcmp(row->group, group) != 0)
            continue;
        uint64_t value = series_metric_read(row, &view->status, &view->report);
        if (row->kind == SERIES_FLAG)
            json_bool(j, row->key, value != 0);
        else if (row->kind == SERIES_THOUSANDTHS)
            json_thousandths(j, row->key, value);
        else
            json_u64(j, row->key, value);
    }
}

static void put_group(struct json *j, const struct debug_view *view, const char *group) {
    debug__open_group(j, view, group);
    json_close(j, '}');
}

static void put_node(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    const struct node_digest *self = &view->report.members[0].digest;
    debug__open_group(j, view, "node");
    json_text(j, "id", s->name);
    json_hex(j, "identity", s->identity);
    json_hex(j, "cluster_id", s->cluster_id);
    json_text(j, "region", view->region);
    json_text(j, "version", view->version);
    json_text(j, "commit", view->commit);
    json_text(j, "address", view->report.address);
    json_text(j, "http_address", self->http_address);
    json_u64(j, "uptime_ms", s->uptime_ms + s->age_ms);
    json_u64(j, "status_age_ms", s->age_ms);
    json_bool(j, "sound", health_passes(HEALTH_PROBE_LIVE, &view->status));
    json_bool(j, "ready", health_passes(HEALTH_PROBE_READY, &view->status));
    put_waiting_for(j, view);
    json_u64(j, "memory_bytes", view->process.memory_bytes);
    json_u64(j, "cpu_ms", view->process.cpu_ms);
    debug__put_resources(j, &self->resources);
    json_u64(j, "open_files", view->process.open_files);
    json_u64(j, "election_timeout_ms", view->report.election_timeout_ms);
    json_u64(j, "heartbeat_ms", view->report.heartbeat_ms);
    json_close(j, '}');
}

static void put_raft(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    debug__open_group(j, view, "raft");
    json_text(j, "leader_address", s->leader_address);
    debug__put_peers(j, view);
    json_close(j, '}');
}

static void put_store(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    debug__open_group(j, view, "store");
    json_hex(j, "state_hash", s->state_hash);
    if (s->has_corrupt_alarm || s->has_space_alarm)
        json_text(j, "alarm", s->has_corrupt_alarm ? "CORRUPT" : "NOSPACE");
    json_close(j, '}');
}

/* The published indexes, which are newer than the report's. */
static void put_log(struct json *j, const struct node_status *s) {
    const struct node_log log = {.first = s->first_index,
                                 .snapshot = s->flushed_index,
                                 .applied = s->applied_index,
                                 .commit = s->commit_index,
                                 .last = s->last_index};
    debug__put_log(j, &log);
}

static void put_rates(struct json *j, const struct debug_view *view) {
    const struct node_report *report = &view->report;
    const struct node_digest *self = &report->members[0].digest;
    debug__open_group(j, view, "rates");
    json_u64(j, "window_ms", report->rate_window_ms);
    json_thousandths(j, "writes_per_s", self->writes_per_1000s);
    json_thousandths(j, "reads_per_s", self->reads_per_1000s);
    json_thousandths(j, "errors_per_s", self->errors_per_1000s);
    json_close(j, '}');
    debug__open_group(j, view, "latency_ms");
    json_u64(j, "window_ms", report->latency_window_ms);
    json_thousandths(j, "commit_p99", self->commit_p99_us);
    json_thousandths(j, "sync_p99", self->sync_p99_us);
    json_close(j, '}');
}

static void put_backup(struct json *j, const struct debug_view *view) {
    const struct node_report *report = &view->report;
    const struct node_archive *archive = &report->members[0].digest.archive;
    if (!report->backup.url)
        return;
    debug__open_group(j, view, "backup");
    json_text(j, "url", report->backup.url);
    json_u64(j, "archived_index", archive->index);
    json_known(j, "from_ms", archive->from_ms > 0 ? archive->from_ms : NODE_UNKNOWN);
    json_known(j, "until_ms", archive->from_ms > 0 ? archive->until_ms : NODE_UNKNOWN);
    json_u64(j, "lag_ms", archive->lag_ms);
    json_known(j, "verified_at_ms",
               archive->verified_at_ms > 0 ? archive->verified_at_ms : NODE_UNKNOWN);
    json_text(j, "problem", report->backup.problem);
    json_close(j, '}');
}

static void put_monitor(struct json *j, const struct node_monitor *monitor) {
    if (!*monitor->fingerprint)
        return;
    json_open(j, "monitor", '{');
    json_text(j, "fingerprint", monitor->fingerprint);
    json_known(j, "accepted_at_ms",
               monitor->accepted_at_ms > 0 ? monitor->accepted_at_ms : NODE_UNKNOWN);
    json_text(j, "stopped_by", monitor->stopped_by);
    json_text(j, "error", monitor->error);
    json_close(j, '}');
}

static void put_protections(struct json *j, struct node_protections protections) {
    json_open(j, "protections", '{');
    for (enum node_protection i = 0; i < NODE_PROTECTION_COUNT; i++)
        if ((protections.on | protections.off) & 1U << i)
            json_bool(j, node_protection_name(i), protections.on & 1U << i);
    json_close(j, '}');
}

void debug__print_status(const struct debug_view *view, struct text_writer *w) {
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    put_familiar(&j, view);
    put_group(&j, view, "metrics");
    json_u64(&j, "as_of_ms", view->report.unix_ms);
    put_verdicts(&j, view);
    debug__put_findings(&j, &view->report.findings);
    debug__put_cluster(&j, view);
    debug__put_placement(&j, &view->report);
    debug__put_reads(&j, &view->report);
    put_node(&j, view);
    put_raft(&j, view);
    put_store(&j, view);
    put_group(&j, view, "watches");
    put_log(&j, &view->status);
    put_rates(&j, view);
    put_backup(&j, view);
    put_monitor(&j, &view->report.monitor);
    debug__put_load(&j, &view->report.load);
    debug__put_gossip(&j, &view->report);
    debug__put_mesh(&j, view);
    put_protections(&j, view->report.protections);
    json_bool(&j, "key_browser", view->shows_keys);
    json_close(&j, '}');
    text_put(w, "\n");
}
