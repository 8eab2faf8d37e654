/* The figures that are kept of each member. Their places in this table are also
 * those in files, so new ones go to the end. A file of an older version does not know them, and
 * this version skips those it does not know. */
#include "series/series.h"

#include "base/check.h"

/* What is older was said by a member that is out of reach by now. Members report once a second. */
#define HEARD_MS_MAX 5000

#define MEMBER(field) SERIES_FIELD(struct node_member, field)
#define SAID(field) MEMBER(digest.field)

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

uint64_t series_metric_read(const struct series_figure *metric, const struct node_status *status,
                            const struct node_report *report) {
    return metric->is_of_status ? read_field(status, metric) : read_field(report, metric);
}

static void fill_member(const struct node_report *report, const struct node_member *member,
                        struct series_member *to) {
    bool is_heard = member->digest_age_ms <= HEARD_MS_MAX;
    to->identity = member->identity;
    memcpy(to->name, member->name, sizeof to->name);
    memcpy(to->region, member->digest.region, sizeof to->region);
    for (size_t i = 0; i < SERIES_FIGURES_MAX; i++) {
        const struct series_figure *figure = &series_member_figures[i];
        bool is_known = is_heard || figure->offset < offsetof(struct node_member, digest);
        to->figures[i] = figure->key && is_known ? read_field(member, figure) : NODE_UNKNOWN;
    }
    for (size_t i = 0; i < SERIES_MEMBERS_MAX; i++)
        to->trips_us[i] = is_heard && i < report->member_count
                              ? node_digest_trip_us(&member->digest, report->members[i].identity)
                              : NODE_UNKNOWN;
}

void series_sample_of(const struct node_status *status, const struct node_report *report,
                      struct series_sample *ret_sample) {
    ret_sample->at_ms = report->unix_ms;
    ret_sample->count = 1;
    ret_sample->follows_a_gap = false;
    ret_sample->member_count = report->member_count;
    for (size_t i = 0; i < SERIES_FIGURES_MAX; i++) {
        const struct series_figure *metric = &series_cluster_figures[i];
        ret_sample->figures[i] =
            metric->key ? series_metric_read(metric, status, report) : NODE_UNKNOWN;
    }
    for (size_t i = 0; i < report->member_count; i++)
        fill_member(report, &report->members[i], &ret_sample->members[i]);
}
