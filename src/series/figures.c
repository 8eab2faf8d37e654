/* The figures that are kept, and where a report has them. Their places in these tables are also
 * those in files, so new ones go to the end. A file of an older version does not know them, and
 * this version skips those it does not know. */
#include "series/series.h"

#include "base/check.h"

/* What is older was said by a member that is out of reach by now. Members report once a second. */
#define HEARD_MS_MAX 5000

#define FIELD(type, field) offsetof(type, field), sizeof((type *)0)->field
#define CLUSTER(field) FIELD(struct node_report, field)
#define MEMBER(field) FIELD(struct node_member, field)
#define SAID(field) MEMBER(digest.field)

const struct series_figure series_cluster_figures[SERIES_FIGURES_MAX + 1] = {
    {"cluster", "quorum", SERIES_NUMBER, SERIES_LAST, CLUSTER(quorum)},
    {"cluster", "voters_in_reach", SERIES_NUMBER, SERIES_LOWEST, CLUSTER(voters_in_reach)},
    {"cluster", "failures_left", SERIES_NUMBER, SERIES_LOWEST, CLUSTER(failures_left)},
    {"latency_ms", "commit_p50", SERIES_THOUSANDTHS, SERIES_HIGHEST, CLUSTER(commit_p50_us)},
    {"latency_ms", "apply_p99", SERIES_THOUSANDTHS, SERIES_HIGHEST, CLUSTER(apply_p99_us)},
    {"store", "state_used_bytes", SERIES_NUMBER, SERIES_LAST, CLUSTER(state_used_bytes)},
    {"store", "unflushed_bytes", SERIES_NUMBER, SERIES_LAST, CLUSTER(unflushed_bytes)},
};

const struct series_figure series_member_figures[SERIES_FIGURES_MAX + 1] = {
    {NULL, "voter", SERIES_FLAG, SERIES_LAST, MEMBER(is_voter)},
    {NULL, "connected", SERIES_FLAG, SERIES_LOWEST, MEMBER(is_connected)},
    {NULL, "state", SERIES_ROLE, SERIES_LAST, SAID(role)},
    {NULL, "term", SERIES_NUMBER, SERIES_LAST, SAID(term)},
    {NULL, "leader_id", SERIES_MEMBER, SERIES_LAST, SAID(leader)},
    {NULL, "ready", SERIES_FLAG, SERIES_LOWEST, SAID(is_ready)},
    {NULL, "disk_full", SERIES_FLAG, SERIES_HIGHEST, SAID(disk_is_full)},
    {"log", "first", SERIES_NUMBER, SERIES_LAST, SAID(log.first)},
    {"log", "snapshot", SERIES_NUMBER, SERIES_LAST, SAID(log.snapshot)},
    {"log", "applied", SERIES_NUMBER, SERIES_LAST, SAID(log.applied)},
    {"log", "commit", SERIES_NUMBER, SERIES_LAST, SAID(log.commit)},
    {"log", "last", SERIES_NUMBER, SERIES_LAST, SAID(log.last)},
    {NULL, "keys", SERIES_NUMBER, SERIES_LAST, SAID(key_count)},
    {NULL, "log_file_bytes", SERIES_NUMBER, SERIES_LAST, SAID(log_file_bytes)},
    {NULL, "state_file_bytes", SERIES_NUMBER, SERIES_LAST, SAID(state_file_bytes)},
    {NULL, "memory_bytes", SERIES_NUMBER, SERIES_HIGHEST, SAID(memory_bytes)},
    {NULL, "writes_per_s", SERIES_THOUSANDTHS, SERIES_MEAN, SAID(writes_per_1000s)},
    {NULL, "reads_per_s", SERIES_THOUSANDTHS, SERIES_MEAN, SAID(reads_per_1000s)},
    {NULL, "commit_p99_ms", SERIES_THOUSANDTHS, SERIES_HIGHEST, SAID(commit_p99_us)},
    {NULL, "sync_p99_ms", SERIES_THOUSANDTHS, SERIES_HIGHEST, SAID(sync_p99_us)},
    {NULL, "errors_per_s", SERIES_THOUSANDTHS, SERIES_MEAN, SAID(errors_per_1000s)},
    {NULL, "cpu_cores", SERIES_THOUSANDTHS, SERIES_MEAN, SAID(resources.cpu_millicores)},
    {NULL, "disk_free_bytes", SERIES_NUMBER, SERIES_LOWEST, SAID(resources.disk_free_bytes)},
};

/* ---- From a report ------------------------------------------------------------------------- */

static uint64_t read_field(const void *from, const struct series_figure *figure) {
    const char *field = (const char *)from + figure->offset;
    uint64_t u64;
    uint32_t u32;
    bool flag;
    switch (figure->bytes) {
    case sizeof u64: memcpy(&u64, field, sizeof u64); return u64;
    case sizeof u32: memcpy(&u32, field, sizeof u32); return u32;
    case sizeof flag: memcpy(&flag, field, sizeof flag); return flag;
    default: CHECK(!"a field of another size"); return 0;
    }
}

static void read_figures(const void *from, const struct series_figure *table, size_t end,
                         uint64_t figures[SERIES_FIGURES_MAX]) {
    memset(figures, 0xff, SERIES_FIGURES_MAX * sizeof figures[0]); /* NODE_UNKNOWN */
    for (size_t i = 0; table[i].key; i++)
        if (table[i].offset < end)
            figures[i] = read_field(from, &table[i]);
}

static void fill_member(const struct node_report *report, const struct node_member *member,
                        struct series_member *to) {
    bool is_heard = member->digest_age_ms <= HEARD_MS_MAX;
    to->identity = member->identity;
    memcpy(to->name, member->name, sizeof to->name);
    memcpy(to->region, member->digest.region, sizeof to->region);
    read_figures(member, series_member_figures,
                 is_heard ? sizeof *member : offsetof(struct node_member, digest), to->figures);
    for (size_t i = 0; i < SERIES_MEMBERS_MAX; i++)
        to->trips_us[i] = is_heard && i < report->member_count
                              ? node_digest_trip_us(&member->digest, report->members[i].identity)
                              : NODE_UNKNOWN;
}

void series_sample_of(const struct node_report *report, struct series_sample *ret_sample) {
    ret_sample->at_ms = report->unix_ms;
    ret_sample->count = 1;
    ret_sample->follows_a_gap = false;
    ret_sample->member_count = report->member_count;
    read_figures(report, series_cluster_figures, sizeof *report, ret_sample->figures);
    for (size_t i = 0; i < report->member_count; i++)
        fill_member(report, &report->members[i], &ret_sample->members[i]);
}
