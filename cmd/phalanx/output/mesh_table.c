#include "phalanx/output/mesh_table.h"

#include "phalanx/output/findings_text.h"
#include "phalanx/output/output.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* A node whose last report is older is shown as out of reach. */
#define OLD_MS 5000

/* What such a node last said of itself, it may no longer be. */
static bool is_in_reach(const struct node_member *member) {
    return member->digest_age_ms != NODE_UNKNOWN && member->is_connected &&
           member->digest_age_ms <= OLD_MS;
}

static const char *role_of(const struct node_member *member) {
    return is_in_reach(member) ? node_role_name(member->digest.role) : "unknown";
}

/* What stands behind a value: `!` if it is out of its range. `figures` are separated by spaces. */
static char mark_of(const struct node_report *report, const struct node_member *member,
                    const char *figures) {
    for (size_t i = 0; i < report->findings.count; i++) {
        const struct node_finding *finding = &report->findings.list[i];
        if (finding->figure[0] != '\0' && strstr(figures, finding->figure) &&
            strcmp(finding->about, member->name) == 0)
            return '!';
    }
    return ' ';
}

static const char *state_of(const struct node_report *report, const struct node_member *member) {
    const struct node_digest *digest = &member->digest;
    if (member->digest_age_ms == NODE_UNKNOWN)
        return "never heard";
    if (!is_in_reach(member))
        return "out of reach";
    if (digest->disk_is_full)
        return mark_of(report, member, NODE_QUOTA_FIGURE) == '!' ? "over quota" : "disk full";
    return digest->is_ready ? "ready" : "not ready";
}

/* ---- Text ---------------------------------------------------------------------------------- */

/* Thousandths with one decimal; an unknown value is a dash. */
static const char *tenths(char *room, size_t size, uint64_t thousandths) {
    if (thousandths == NODE_UNKNOWN)
        return "-";
    snprintf(room, size, "%" PRIu64 ".%" PRIu64, thousandths / 1000, thousandths % 1000 / 100);
    return room;
}

/* The node that leads in the cluster's term. Without a quorum nobody does, even if a leader has not
 * noticed yet. */
static const struct node_member *leader_of(const struct node_report *report) {
    const struct node_member *leader = NULL;
    if (report->voters_in_reach < report->quorum)
        return NULL;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        bool leads = is_in_reach(member) && member->digest.role == NODE_LEADER;
        if (leads && (!leader || member->digest.term > leader->digest.term))
            leader = member;
    }
    return leader;
}

static void print_summary(const struct node_report *report) {
    const struct node_member *leader = leader_of(report);
    if (report->label[0] != '\0') /* a lone node has none */
        printf("cluster %s: ", report->label);
    if (leader)
        printf("%s leads term %" PRIu64 "\n", leader->name, leader->digest.term);
    else
        printf("no leader is known\n");
    if (report->quorum == 0)
        printf("no members yet\n");
    else if (report->voters_in_reach < report->quorum)
        printf("NO QUORUM: %" PRIu32 " voters in reach, %" PRIu32 " needed\n",
               report->voters_in_reach, report->quorum);
    else
        printf("%" PRIu32 " voters in reach, %" PRIu32 " needed: can take %" PRIu32
               " more failure%s\n",
               report->voters_in_reach, report->quorum, report->failures_left,
               report->failures_left == 1 ? "" : "s");
}

static void print_row(const struct node_report *report, const struct node_member *member,
                      int width) {
    const struct node_digest *d = &member->digest;
    char rooms[5][32];
    bool is_known = member->digest_age_ms != NODE_UNKNOWN;
    char state[32];
    snprintf(state, sizeof state, "%s%c", state_of(report, member),
             mark_of(report, member, "age_ms ready disk_full"));
    printf("%-*s  %-6.6s  %-9s  %-13s", width, member->name, d->region[0] == '\0' ? "-" : d->region,
           role_of(member), state);
    if (!is_known) {
        printf("\n");
        return;
    }
    printf(" %10" PRIu64 "  %10" PRIu64 "%c %8s  %8s  %8s%c %8s%c %8s%c %6" PRIu64 "\n",
           d->log.commit, d->log.applied, mark_of(report, member, "log"),
           tenths(rooms[0], sizeof rooms[0], d->writes_per_1000s),
           tenths(rooms[1], sizeof rooms[1], d->reads_per_1000s),
           tenths(rooms[2], sizeof rooms[2], d->commit_p99_us),
           mark_of(report, member, "commit_p99_ms"),
           tenths(rooms[3], sizeof rooms[3], d->sync_p99_us),
           mark_of(report, member, "sync_p99_ms"),
           tenths(rooms[4], sizeof rooms[4], member->trip_us), mark_of(report, member, "rtt_ms"),
           d->memory_bytes / MIB);
}

/* ---- What is wrong ------------------------------------------------------------------------- */

/* Nothing of a server that does not judge. */
static void print_worst(const struct node_findings *findings) {
    if (findings->count > 0)
        cli_finding_print(&findings->list[0]);
    else if (findings->are_known)
        printf("all is well\n");
}

static void print_others(const struct node_findings *findings) {
    if (findings->count > 1)
        printf("\n");
    for (size_t i = 1; i < findings->count; i++)
        cli_finding_print(&findings->list[i]);
}

void cli_mesh_print(const struct node_report *report) {
    int width = (int)strlen("NODE");
    for (size_t i = 0; i < report->member_count; i++) {
        int len = (int)strlen(report->members[i].name);
        width = len > width ? len : width;
    }
    print_worst(&report->findings);
    print_summary(report);
    printf("%-*s  %-6s  %-9s  %-12s  %10s  %10s  %8s  %8s  %8s  %8s  %8s  %6s\n", width, "NODE",
           "REGION", "ROLE", "STATE", "COMMIT", "APPLIED", "WRITES/S", "READS/S", "COMMIT99",
           "SYNC99", "RTT ms", "MB");
    for (size_t i = 0; i < report->member_count; i++)
        print_row(report, &report->members[i], width);
    print_others(&report->findings);
}

/* ---- JSON ---------------------------------------------------------------------------------- */

/* An unknown value is left out. */
static void put_known(struct json *json, const char *name, uint64_t value) {
    if (value != NODE_UNKNOWN)
        json_u64(json, name, value);
}

static void put_digest(struct json *json, const struct node_digest *digest) {
    json_text(json, "region", digest->region);
    json_text(json, "version", digest->version);
    json_bool(json, "is_ready", digest->is_ready);
    json_bool(json, "disk_is_full", digest->disk_is_full);
    json_u64(json, "term", digest->term);
    json_u64(json, "commit_index", digest->log.commit);
    json_u64(json, "applied_index", digest->log.applied);
    json_u64(json, "last_index", digest->log.last);
    json_u64(json, "key_count", digest->key_count);
    json_u64(json, "memory_bytes", digest->memory_bytes);
    json_u64(json, "uptime_ms", digest->uptime_ms);
    json_u64(json, "writes_per_1000s", digest->writes_per_1000s);
    json_u64(json, "reads_per_1000s", digest->reads_per_1000s);
    put_known(json, "commit_p99_us", digest->commit_p99_us);
    put_known(json, "sync_p99_us", digest->sync_p99_us);
}

static void put_member(struct json *json, const struct node_member *member) {
    json_open(json, NULL, '{');
    json_text(json, "name", member->name);
    json_hex(json, "identity", member->identity);
    json_bool(json, "is_voter", member->is_voter);
    json_bool(json, "is_connected", member->is_connected);
    put_known(json, "round_trip_us", member->trip_us);
    json_text(json, "role", role_of(member));
    put_known(json, "age_ms", member->digest_age_ms);
    if (member->digest_age_ms != NODE_UNKNOWN)
        put_digest(json, &member->digest);
    json_close(json, '}');
}

void cli_mesh_print_json(const struct node_report *report) {
    struct json json = cli_json_begin();
    json_text(&json, "cluster", report->label);
    json_u64(&json, "quorum", report->quorum);
    json_u64(&json, "voters_in_reach", report->voters_in_reach);
    json_u64(&json, "failures_left", report->failures_left);
    cli_findings_put(&json, &report->findings);
    json_open(&json, "members", '[');
    for (size_t i = 0; i < report->member_count; i++)
        put_member(&json, &report->members[i]);
    json_close(&json, ']');
    cli_json_end(&json);
}
