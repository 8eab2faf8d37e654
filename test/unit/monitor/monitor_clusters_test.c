/* A table of healthy but unusual clusters, and of sick ones. Each runs for two simulated hours
 * through the real findings and the real schedule, as one node sees it. A heartbeat monitor with
 * the recommended period and grace time must alert for exactly the sick ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "findings/findings.h"
#include "health/health.h"
#include "monitor/schedule.h"
#include "node/node_certificate.h"

#include <stdio.h>

#define MINUTE_S UINT64_C(60)
#define HOUR_S (60 * MINUTE_S)
#define DAY_S (24 * HOUR_S)
#define RUN_S (2 * HOUR_S)
#define ALERT_AFTER_S (6 * MINUTE_S) /* the period and the grace time */
#define START_UNIX_S UINT64_C(1800000000)

#define FLAPPING "PhalanxMemberFlapping"

enum outage_kind {
    OUTAGE_CRASH,
    OUTAGE_RESTART,
    OUTAGE_PARTITION,
};

/* The members are bits. The node that is simulated is member 0, and leads whenever it can. */
enum { SELF = 1, FOLLOWER = 2, EVERY_MEMBER = 7 };

/* Within each period, the members are absent one after the other. */
struct outages {
    unsigned members;
    enum outage_kind kind;
    uint64_t length_s;
    uint64_t period_s;
    uint64_t count; /* of periods; 0: no end */
};

struct certificate {
    uint64_t lifetime_s; /* 0: there is none */
    uint64_t left_s;     /* at the start */
    bool is_renewed;     /* after two thirds of its lifetime */
};

struct state {
    uint64_t quota_mb; /* 0: the state is empty */
    uint64_t used_percent;
    uint64_t keys;
    uint64_t key_bytes; /* of each name and value */
    uint64_t old_versions;
    bool is_retention_fixed;
};

struct cluster {
    const char *name;
    const char *alert; /* NULL: the cluster is healthy */
    bool ends;         /* the alert does, before the end of the run */
    bool is_single;
    const char *ignored;
    struct outages outages;
    struct certificate own, client;
    struct state state;
    uint64_t disk_mb, disk_free_mb;
    uint64_t requests_per_s, timeouts_per_s;
};

/* clang-format off */
static const struct cluster clusters[] = {
    {"an ordinary cluster", .alert = NULL},
    {"a single node", .is_single = true},

    {"a new client certificate of 7 days", .client = {7 * DAY_S, 7 * DAY_S}},
    {"client certificates of an hour", .client = {HOUR_S, HOUR_S, true}},
    {"node certificates of an hour", .own = {HOUR_S, HOUR_S, true}},
    {"a node certificate of a day", .own = {DAY_S, 8 * HOUR_S}},
    {"a node certificate of 90 days, with 10 left", .own = {90 * DAY_S, 10 * DAY_S}},
    {"a CA of ten years, with 31 days left", .own = {3650 * DAY_S, 31 * DAY_S}},
    {"a client certificate of 7 days, with 16 hours left", "PhalanxClientCertificates", .client = {7 * DAY_S, 16 * HOUR_S}},
    {"a node certificate of an hour that is not renewed", "PhalanxCertificatesEnd", .own = {HOUR_S, HOUR_S}},
    {"a node certificate of 90 days, with 8 left", "PhalanxCertificates", .own = {90 * DAY_S, 8 * DAY_S}},
    {"a CA of ten years, with 29 days left", "PhalanxCertificates", .own = {3650 * DAY_S, 29 * DAY_S}},

    {"5 % live data under history", .state = {100, 97, 50, 100000, 900}},
    {"5 % live data under history, in 4 MB", .state = {4, 95, 2, 100000, 36}},
    {"5 % live data under history, in 100 GB", .state = {100000, 95, 5000000, 1000, 80000000}},
    {"many small keys under the history of a large one", .state = {100, 95, 200000, 50, 600}},
    {"70 % live data under history", .state = {100, 95, 700, 100000, 250}},
    {"85 % live data under history", "PhalanxQuota", .state = {100, 95, 850, 100000, 100}},
    {"live values that waste half of each page", "PhalanxQuota", .state = {100, 95, 22000, 2100, 1000}},
    {"tiny keys without history", "PhalanxQuota", .state = {100, 85, 700000, 20, 0}},
    {"history with a fixed retention", "PhalanxQuota", .state = {100, 90, 50, 100000, 850, true}},

    {"a small disk that is half full", .disk_mb = 256, .disk_free_mb = 128},
    {"a large disk with 5 % free", .disk_mb = 4000000, .disk_free_mb = 200000},
    {"a small disk with 5 % free", "PhalanxDiskLow", .disk_mb = 256, .disk_free_mb = 12},

    {"a busy node with a few timeouts", .requests_per_s = 50000, .timeouts_per_s = 5},
    {"a quiet node with as many timeouts", "PhalanxRefusedRequests", .requests_per_s = 50, .timeouts_per_s = 5},

    {"a deploy", .outages = {EVERY_MEMBER, OUTAGE_RESTART, 50, 180, 1}},
    {"a deploy, a key rotation and two rolling restarts", .outages = {EVERY_MEMBER, OUTAGE_RESTART, 10, 60, 6}},
    {"the same on a single node", .is_single = true, .outages = {SELF, OUTAGE_RESTART, 5, 30, 6}},
    {"two rolling reboots by the power switch", .outages = {EVERY_MEMBER, OUTAGE_CRASH, 40, 150, 2}},
    {"a rolling restart every ten minutes", .outages = {EVERY_MEMBER, OUTAGE_RESTART, 5, 600}},
    {"a link that fails twice an hour", .outages = {FOLLOWER, OUTAGE_PARTITION, 20, 1800}},
    {"a voter that crashes every 20 s", FLAPPING, .outages = {FOLLOWER, OUTAGE_CRASH, 5, 20}},
    {"a voter that crashed 32 times in 11 minutes", FLAPPING, .ends = true, .outages = {FOLLOWER, OUTAGE_CRASH, 5, 20, 32}},
    {"a voter that restarts between two looks", FLAPPING, .outages = {FOLLOWER, OUTAGE_CRASH, 0, 30}},
    {"a voter that drops out for 50 s of every minute", FLAPPING, .outages = {FOLLOWER, OUTAGE_PARTITION, 50, 60}},
    {"a voter that returns for 10 s every 5 minutes", FLAPPING, .outages = {FOLLOWER, OUTAGE_PARTITION, 290, 300}},
    {"a leader that crashes every minute", FLAPPING, .outages = {SELF, OUTAGE_CRASH, 5, 60}},
    {"a leader that is cut off every minute", FLAPPING, .outages = {SELF, OUTAGE_PARTITION, 4, 60}},
    {"a single node that crashes every 10 minutes", FLAPPING, .is_single = true, .outages = {SELF, OUTAGE_CRASH, 5, 600}},
    {"a single node that a liveness probe restarts", FLAPPING, .is_single = true, .outages = {SELF, OUTAGE_RESTART, 5, 90}},
    {"a lost voter", "PhalanxVoterAway", .outages = {FOLLOWER, OUTAGE_CRASH, RUN_S, 2 * RUN_S}},

    {"an ignored alert", .ignored = "PhalanxSlowDisk, PhalanxDiskLow", .disk_mb = 256, .disk_free_mb = 12},
    {"an alert beside an ignored one", "PhalanxCertificates", .ignored = "PhalanxDiskLow,PhalanxCertificatesEnd",
     .disk_mb = 256, .disk_free_mb = 12, .own = {90 * DAY_S, 8 * DAY_S}},
};
/* clang-format on */

#define CLUSTER_COUNT (sizeof clusters / sizeof clusters[0])

static struct node_status status;
static struct node_report report;
static struct findings findings;
static struct monitor_schedule schedule;

/* ---- The facts ------------------------------------------------------------------------------- */

static void start_process(const struct cluster *cluster) {
    memset(&findings, 0, sizeof findings);
    schedule =
        (struct monitor_schedule){.interval_ms = MINUTE_S * 1000, .ignored = cluster->ignored};
}

static void set_state(const struct state *state) {
    status.state_bytes_max = state->quota_mb * 1000000;
    status.state_used_bytes = status.state_bytes_max / 100 * state->used_percent;
    status.key_count = state->keys;
    status.key_value_bytes = state->keys * state->key_bytes;
    status.version_count = state->keys + state->old_versions;
    report.expendable_bytes = state->is_retention_fixed ? 0 : health_expendable_bytes(&status);
}

static void set_up(const struct cluster *cluster) {
    uint32_t voters = cluster->is_single ? 1 : 3;
    status = (struct node_status){.name = "node-0", .voter_count = voters};
    report = (struct node_report){.quorum = voters / 2 + 1, .member_count = voters};
    report.method_count = 1;
    for (unsigned i = 0; i < voters; i++) {
        struct node_member *member = &report.members[i];
        *member = (struct node_member){.identity = i + 1, .is_self = i == 0, .is_voter = true};
        (void)snprintf(member->name, sizeof member->name, "node-%u", i);
        member->digest = (struct node_digest){.uptime_ms = DAY_S * 1000,
                                              .resources = NODE_RESOURCES_UNKNOWN,
                                              .trip_count = 3,
                                              .trips = {{1, 500}, {2, 500}, {3, 500}}};
    }
    if (cluster->disk_mb > 0) {
        report.members[0].digest.resources.disk_total_bytes = cluster->disk_mb * 1000000;
        report.members[0].digest.resources.disk_free_bytes = cluster->disk_free_mb * 1000000;
    }
    set_state(&cluster->state);
    start_process(cluster);
}

static uint64_t near_end_s(const struct certificate *given, uint64_t now_s) {
    uint64_t end_s = START_UNIX_S + given->left_s;
    while (given->is_renewed && now_s + given->lifetime_s / 3 > end_s)
        end_s += given->lifetime_s * 2 / 3;
    const struct node_certificate certificate = {.issued_at_ms = (end_s - given->lifetime_s) * 1000,
                                                 .expires_at_s = end_s};
    return given->lifetime_s > 0 && now_s >= node_certificate_due_at_s(&certificate) ? end_s : 0;
}

/* The time since the member's last outage began; UINT64_MAX: it has had none. */
static uint64_t since_outage_s(const struct outages *outages, size_t member, uint64_t second) {
    uint64_t first_s = 2 * MINUTE_S + member * (outages->length_s + 5);
    if (outages->members != EVERY_MEMBER)
        first_s = 2 * MINUTE_S;
    if (!(outages->members >> member & 1) || second < first_s)
        return UINT64_MAX;
    uint64_t number = (second - first_s) / outages->period_s;
    if (outages->count > 0)
        number = least(number, outages->count - 1);
    return second - first_s - number * outages->period_s;
}

static void restart(const struct cluster *cluster, size_t member) {
    report.members[member].digest.uptime_ms = 0;
    if (member != 0)
        return;
    memmove(report.restarts + 1, report.restarts, sizeof report.restarts - sizeof *report.restarts);
    report.restarts[0] =
        (struct node_restart){report.unix_ms, cluster->outages.kind == OUTAGE_CRASH};
    start_process(cluster);
}

/* Returns whether the simulated node runs. */
static bool set_members(const struct cluster *cluster, uint64_t second) {
    const struct outages *outages = &cluster->outages;
    bool is_absent = since_outage_s(outages, 0, second) < outages->length_s;
    report.voters_in_reach = 0;
    for (size_t i = 0; i < report.member_count; i++) {
        struct node_member *member = &report.members[i];
        uint64_t since_s = since_outage_s(outages, i, second);
        member->digest.uptime_ms += 1000;
        if (since_s == outages->length_s && outages->kind != OUTAGE_PARTITION)
            restart(cluster, i);
        member->is_connected = i == 0 || (!is_absent && since_s >= outages->length_s);
        member->silent_ms = member->is_connected ? 0 : member->silent_ms + 1000;
        report.voters_in_reach += member->is_connected;
    }
    report.failures_left = report.voters_in_reach > report.quorum;
    status.is_ready = !is_absent;
    status.leader = is_absent ? 0 : 1;
    status.role = is_absent ? NODE_FOLLOWER : NODE_LEADER;
    return !is_absent || outages->kind == OUTAGE_PARTITION;
}

/* Returns whether the node sends a request in this second. */
static bool run_second(const struct cluster *cluster, uint64_t second) {
    uint64_t now_ms = (2 * DAY_S + second) * 1000;
    report.unix_ms = (START_UNIX_S + second) * 1000;
    report.certificates_near_end_s = near_end_s(&cluster->own, START_UNIX_S + second);
    report.client_certificates_near_end_s = near_end_s(&cluster->client, START_UNIX_S + second);
    report.methods[0].codes[0] += cluster->requests_per_s - cluster->timeouts_per_s;
    report.methods[0].codes[4] += cluster->timeouts_per_s; /* DEADLINE_EXCEEDED */
    if (!set_members(cluster, second))
        return false;
    findings_look(&findings, &(struct findings_view){now_ms, &status, &report}, &report.findings);
    return monitor__decide(&schedule, now_ms, &status, &report).is_due;
}

/* ---- The verdict ----------------------------------------------------------------------------- */

static bool is_found(const char *name, const char *about) {
    for (size_t i = 0; i < report.findings.count; i++)
        if (strcmp(report.findings.list[i].name, name) == 0 &&
            (!about || strcmp(report.findings.list[i].about, about) == 0))
            return true;
    return false;
}

static void expect_no_innocent_member_is_named(const struct cluster *cluster) {
    for (size_t i = 0; i < report.member_count; i++)
        if (!cluster->alert || !(cluster->outages.members >> i & 1))
            assert_false(is_found(FLAPPING, report.members[i].name));
}

static void alerts_only_if_it_is_sick(void **state) {
    const struct cluster *cluster = *state;
    uint64_t requested_at_s = 0;
    bool is_alerting = false, has_alerted = false, was_explained = false;
    set_up(cluster);
    for (uint64_t second = 0; second < RUN_S; second++) {
        if (run_second(cluster, second))
            requested_at_s = second;
        is_alerting = second > requested_at_s + ALERT_AFTER_S;
        has_alerted |= is_alerting;
        was_explained |= is_alerting && cluster->alert && is_found(cluster->alert, NULL);
        expect_no_innocent_member_is_named(cluster);
    }
    assert_int_equal(has_alerted, cluster->alert != NULL);
    assert_int_equal(was_explained, cluster->alert != NULL);
    assert_int_equal(is_alerting, cluster->alert && !cluster->ends);
}

int main(void) {
    struct CMUnitTest tests[CLUSTER_COUNT];
    for (size_t i = 0; i < CLUSTER_COUNT; i++)
        tests[i] = (struct CMUnitTest){.name = clusters[i].name,
                                       .test_func = alerts_only_if_it_is_sick,
                                       .initial_state = (void *)(uintptr_t)&clusters[i]};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
