/* What totals grew by within minutes. */
#include "findings/internal.h"

#include "base/check.h"

#define MINUTE_MS 60000

static void count_requests(const struct node_report *report, struct findings_totals *totals) {
    for (size_t i = 0; i < report->method_count; i++)
        for (unsigned code = 0; code < NODE_CODES; code++) {
            totals->requests += report->methods[i].codes[code];
            totals->refused_requests += is_overload(code) ? report->methods[i].codes[code] : 0;
        }
}

struct findings_totals findings__now(const struct findings_view *view) {
    const struct node_report *report = view->report;
    struct findings_totals totals = {
        .at_ms = view->now_ms,
        .failovers = report->leader_changes_total - report->planned_leader_changes_total,
        .early_compactions = view->status->early_compactions_total,
        .step_downs = report->step_downs_total,
        .damaged_records = view->status->damaged_records,
        .refused_messages = view->status->refused_messages_total,
        .refused_nodes = view->status->refused_nodes_total,
        .refused_connections = report->connections.refused_total,
        .audit_lost = report->audit_lost_total,
    };
    count_requests(report, &totals);
    for (size_t i = 0; i < report->member_count; i++)
        totals.late[i] =
            (struct node_late){report->members[i].identity, report->members[i].late_ms};
    return totals;
}

static const struct findings_totals *minute(const struct findings *f, size_t number) {
    return &f->minutes[number % FINDINGS_MINUTES];
}

void findings__count(struct findings *f, const struct findings_view *view) {
    size_t count = f->minute_count;
    if (count == 0 || view->now_ms - minute(f, count - 1)->at_ms >= MINUTE_MS)
        f->minutes[f->minute_count++ % FINDINGS_MINUTES] = findings__now(view);
}

const struct findings_totals *findings__before(const struct findings_look *look, unsigned minutes) {
    const struct findings *f = look->findings;
    size_t number = f->minute_count - 1;
    size_t first = f->minute_count > FINDINGS_MINUTES ? f->minute_count - FINDINGS_MINUTES : 0;
    CHECK(f->minute_count > 0 && minutes < FINDINGS_MINUTES);
    while (number > first &&
           look->view->now_ms - minute(f, number)->at_ms < (uint64_t)minutes * MINUTE_MS)
        number--;
    return minute(f, number);
}
