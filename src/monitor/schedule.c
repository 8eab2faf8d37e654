#include "monitor/schedule.h"

#include "findings/findings.h"
#include "health/health.h"

/* A new leader needs ten seconds to report an unreachable voter or a lagging backup. An earlier
 * request would end the monitor's alert although the problem persists. */
#define FIRST_REQUEST_MS 15000

/* An alarm that a client has raised makes writes fail without causing a finding. */
static const char *find_obstacle(const struct monitor_schedule *schedule,
                                 const struct node_status *status,
                                 const struct node_report *report) {
    const struct node_finding *finding =
        findings_needing_operator(report, schedule->interval_ms, schedule->ignored);
    const struct health health = health_judge(status, report);
    return finding ? finding->text : health.reasons[HEALTH_ACCEPTS_WRITES].text;
}

struct monitor_decision monitor__decide(struct monitor_schedule *schedule, uint64_t now_ms,
                                        const struct node_status *status,
                                        const struct node_report *report) {
    if (status->role != NODE_LEADER) {
        schedule->due_at_ms = 0;
        return (struct monitor_decision){0};
    }
    if (schedule->due_at_ms == 0)
        schedule->due_at_ms = now_ms + least(schedule->interval_ms, FIRST_REQUEST_MS);
    const char *obstacle = find_obstacle(schedule, status, report);
    if (obstacle || now_ms < schedule->due_at_ms)
        return (struct monitor_decision){.obstacle = obstacle};
    schedule->due_at_ms = now_ms + schedule->interval_ms;
    return (struct monitor_decision){.is_due = true};
}
