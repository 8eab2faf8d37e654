/* What /debug/status says of the others: what is wrong, the cluster, the peers, the mesh, gossip.
 * */
#include "debug/pages.h"
#include "findings/findings.h"

const char *debug__role_name(enum node_role role) {
    switch (role) {
    case NODE_FOLLOWER: return "FOLLOWER";
    case NODE_CANDIDATE: return "CANDIDATE";
    case NODE_LEADER: return "LEADER";
    case NODE_LEARNER: return "LEARNER";
    }
    return "UNKNOWN";
}

/* Of another node, who may be none of the members. Empty: not known. */
static const char *name_of(const struct node_report *report, uint64_t identity) {
    const struct node_member *member = node_member_find(report, identity);
    return member ? member->name : "";
}

void debug__put_peer_names(struct json *j, const struct node_report *report) {
    json_open(j, "peers", '[');
    for (size_t i = 1; i < report->member_count; i++)
        json_text(j, NULL, report->members[i].name);
    json_close(j, ']');
}

void debug__put_cluster(struct json *j, const struct debug_view *view) {
    const struct node_status *s = &view->status;
    const struct node_report *report = &view->report;
    debug__open_group(j, view, "cluster");
    json_text(j, "label", report->label);
    json_hex(j, "id", s->cluster_id);
    json_u64(j, "members", (uint64_t)s->voter_count + s->learner_count);
    json_close(j, '}');
}

/* ---- What is wrong --------------------------------------------------------------------------- */

static void put_judgement(struct json *j, const struct node_finding *finding, const char *text) {
    json_text(j, "name", finding->name);
    json_text(j, "severity", node_severity_name(finding->severity));
    json_bool(j, "effect", finding->is_effect);
    json_text(j, "about", finding->about);
    json_text(j, "figure", finding->figure);
    json_text(j, "section", finding->section);
    json_text(j, "text", text);
}

static void put_finding(struct json *j, const struct node_finding *finding) {
    json_open(j, NULL, '{');
    put_judgement(j, finding, finding->text);
    json_text(j, "advice", findings_advice(finding));
    json_u64(j, "for_ms", finding->for_ms);
    json_u64(j, "over_ms", finding->over_ms);
    json_close(j, '}');
}

void debug__put_findings(struct json *j, const struct node_findings *findings) {
    json_open(j, "findings", '[');
    for (size_t i = 0; i < findings->count; i++)
        put_finding(j, &findings->list[i]);
    json_close(j, ']');
}

void debug__print_past_finding(const struct node_finding *finding, uint64_t at_ms,
                               struct text_writer *w) {
    uint64_t until_ms = at_ms - finding->over_ms;
    struct json j = {.w = w};
    json_open(&j, NULL, '{');
    put_judgement(&j, finding, finding->past);
    json_u64(&j, "from_ms", until_ms - finding->for_ms);
    json_u64(&j, "until_ms", until_ms);
    json_close(&j, '}');
}

/* ---- Where the leader should be ------------------------------------------------------------- */

static void put_better(struct json *j, const struct node_report *report) {
    const struct node_placement *placement = &report->placement;
    if (placement->better == 0) {
        json_null(j, "better");
        return;
    }
    json_open(j, "better", '{');
    json_text(j, "id", name_of(report, placement->better));
    json_u64(j, "for_ms", placement->better_ms);
    json_known(j, "moves_in_ms", placement->moves_in_ms);
    json_close(j, '}');
}

static void put_place(struct json *j, const struct node_report *report,
                      const struct node_place *place) {
    json_open(j, NULL, '{');
    json_text(j, "id", name_of(report, place->identity));
    json_thousandths(j, "requests_per_s", place->requests_per_1000s);
    json_thousandths(j, "cost_ms", place->cost_us);
    json_close(j, '}');
}

void debug__put_placement(struct json *j, const struct node_report *report) {
    const struct node_placement *placement = &report->placement;
    json_open(j, "placement", '{');
    json_text(j, "mode", placement_mode_name(placement->wish.mode));
    json_text(j, "pinned", placement->wish.places);
    json_text(j, "held", placement->held != 0 ? name_of(report, placement->held) : "");
    put_better(j, report);
    json_open(j, "places", '[');
    for (size_t i = 0; i < placement->place_count; i++)
        put_place(j, report, &placement->places[i]);
    json_close(j, ']');
    json_close(j, '}');
}

/* ---- Who answers reads ---------------------------------------------------------------------- */

static void put_read_rule(struct json *j, const struct node_report *report,
                          const struct node_read_rule *rule) {
    json_open(j, NULL, '{');
    json_bytes(j, "prefix", bytes_of(rule->rule.prefix, rule->rule.prefix_len));
    json_text(j, "mode", read_rule_mode_text(&rule->rule));
    json_open(j, "readers", '[');
    for (size_t i = 0; i < report->member_count; i++)
        if (rule->readers >> i & 1)
            json_text(j, NULL, report->members[i].name);
    json_close(j, ']');
    json_thousandths(j, "write_ms", rule->write_us);
    json_close(j, '}');
}

void debug__put_reads(struct json *j, const struct node_report *report) {
    json_open(j, "reads", '[');
    for (size_t i = 0; i < report->reads.count; i++)
        put_read_rule(j, report, &report->reads.rules[i]);
    json_close(j, ']');
}

/* ---- Peers ---------------------------------------------------------------------------------- */

static void put_snapshot(struct json *j, const struct node_member *member) {
    if (member->snapshot_index == 0) {
        json_null(j, "snapshot");
        return;
    }
    json_open(j, "snapshot", '{');
    json_u64(j, "index", member->snapshot_index);
    json_u64(j, "sent_bytes", member->snapshot_sent_bytes);
    json_close(j, '}');
}

/* Only a leader knows. */
static void put_progress(struct json *j, const struct node_member *member, uint64_t last_index) {
    bool is_known = member->progress != NULL;
    uint64_t lag = member->match_index < last_index ? last_index - member->match_index : 0;
    if (is_known)
        json_text(j, "state", member->progress);
    else
        json_null(j, "state");
    json_known(j, "match_index", is_known ? member->match_index : NODE_UNKNOWN);
    json_known(j, "next_index", is_known ? member->next_index : NODE_UNKNOWN);
    json_known(j, "lag", is_known ? lag : NODE_UNKNOWN);
    json_known(j, "in_flight", is_known ? member->in_flight : NODE_UNKNOWN);
    json_known(j, "in_flight_bytes", is_known ? member->in_flight_bytes : NODE_UNKNOWN);
    put_snapshot(j, member);
}

static void put_peer(struct json *j, const struct node_member *member, uint64_t last_index) {
    json_open(j, NULL, '{');
    json_text(j, "id", member->name);
    json_hex(j, "identity", member->identity);
    json_text(j, "region", member->digest.region);
    json_text(j, "address", member->address);
    json_text(j, "http_address", member->digest.http_address);
    json_bool(j, "voter", member->is_voter);
    json_bool(j, "connected", member->is_connected);
    json_thousandths(j, "rtt_ms", member->trip_us);
    json_known(j, "last_contact_ms", member->silent_ms);
    put_progress(j, member, last_index);
    json_close(j, '}');
}

void debug__put_peers(struct json *j, const struct debug_view *view) {
    json_open(j, "peers", '[');
    for (size_t i = 1; i < view->report.member_count; i++)
        put_peer(j, &view->report.members[i], view->status.last_index);
    json_close(j, ']');
}

/* ---- Gossip --------------------------------------------------------------------------------- */

static void put_gossip_member(struct json *j, const struct node_gossip *member) {
    json_open(j, NULL, '{');
    json_text(j, "id", member->name);
    json_text(j, "address", member->address);
    json_text(j, "state", node_gossip_name(member->state));
    json_u64(j, "incarnation", member->incarnation);
    json_u64(j, "in_state_ms", member->in_state_ms);
    json_close(j, '}');
}

void debug__put_gossip(struct json *j, const struct node_report *report) {
    json_open(j, "gossip", '{');
    json_u64(j, "health", report->gossip_health);
    json_open(j, "members", '[');
    for (size_t i = 0; i < report->gossip_count; i++)
        put_gossip_member(j, &report->gossip[i]);
    json_close(j, ']');
    json_close(j, '}');
}

/* ---- Mesh ----------------------------------------------------------------------------------- */

void debug__put_log(struct json *j, const struct node_log *log) {
    json_open(j, "log", '{');
    json_u64(j, "first", log->first);
    json_u64(j, "snapshot", log->snapshot);
    json_u64(j, "applied", log->applied);
    json_u64(j, "commit", log->commit);
    json_u64(j, "last", log->last);
    json_close(j, '}');
}

void debug__put_resources(struct json *j, const struct node_resources *resources) {
    uint64_t end_s = resources->certificates_end_s;
    json_thousandths(j, "cpu_cores", resources->cpu_millicores);
    json_known(j, "disk_free_bytes", resources->disk_free_bytes);
    json_known(j, "disk_total_bytes", resources->disk_total_bytes);
    json_known(j, "disk_full_in_ms", resources->disk_full_in_ms);
    json_known(j, "certificates_end_ms", end_s == NODE_UNKNOWN ? NODE_UNKNOWN : end_s * 1000);
}

/* A row of the matrix: a column for each other node, with or without a connection. */
static void put_trips(struct json *j, const struct node_report *report,
                      const struct node_member *row) {
    json_open(j, "rtt_ms", '{');
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *column = &report->members[i];
        if (column != row)
            json_thousandths(j, column->name, node_digest_trip_us(&row->digest, column->identity));
    }
    json_close(j, '}');
}

static void put_detours(struct json *j, const struct node_report *report,
                        const struct node_digest *digest) {
    if (digest->detour_count == 0)
        return;
    json_open(j, "detours", '{');
    for (size_t i = 0; i < digest->detour_count; i++) {
        const struct node_member *to = node_member_find(report, digest->detours[i].identity);
        if (to)
            json_text(j, to->name, name_of(report, digest->detours[i].relay));
    }
    json_close(j, '}');
}

static void put_digest(struct json *j, const struct node_report *report,
                       const struct node_member *member) {
    const struct node_digest *digest = &member->digest;
    json_text(j, "state", debug__role_name(digest->role));
    json_u64(j, "term", digest->term);
    json_text(j, "leader_id", name_of(report, digest->leader));
    json_bool(j, "ready", digest->is_ready);
    json_bool(j, "disk_full", digest->disk_is_full);
    json_text(j, "version", digest->version);
    json_text(j, "http_address", digest->http_address);
    json_u64(j, "uptime_ms", digest->uptime_ms);
    debug__put_log(j, &digest->log);
    json_u64(j, "keys", digest->key_count);
    json_u64(j, "log_file_bytes", digest->log_file_bytes);
    json_u64(j, "state_file_bytes", digest->state_file_bytes);
    json_u64(j, "memory_bytes", digest->memory_bytes);
    debug__put_resources(j, &digest->resources);
    json_thousandths(j, "writes_per_s", digest->writes_per_1000s);
    json_thousandths(j, "reads_per_s", digest->reads_per_1000s);
    json_thousandths(j, "errors_per_s", digest->errors_per_1000s);
    json_thousandths(j, "commit_p99_ms", digest->commit_p99_us);
    json_thousandths(j, "sync_p99_ms", digest->sync_p99_us);
    put_trips(j, report, member);
    put_detours(j, report, digest);
}

static void put_member(struct json *j, const struct node_report *report,
                       const struct node_member *member) {
    json_open(j, NULL, '{');
    json_text(j, "id", member->name);
    json_hex(j, "identity", member->identity);
    json_text(j, "region", member->digest.region);
    json_bool(j, "self", member->is_self);
    json_bool(j, "voter", member->is_voter);
    json_known(j, "age_ms", member->digest_age_ms);
    if (member->digest_age_ms != NODE_UNKNOWN)
        put_digest(j, report, member);
    json_close(j, '}');
}

void debug__put_mesh(struct json *j, const struct debug_view *view) {
    json_open(j, "mesh", '[');
    for (size_t i = 0; i < view->report.member_count; i++)
        put_member(j, &view->report, &view->report.members[i]);
    json_close(j, ']');
}
