/* From a member's reports to its own states. */
#include "incidents/internal.h"

/* A running member reports once a second, and its sampler may miss a report or two. This is less
 * than the shortest outage. */
constexpr uint64_t SUSPENDED_MS_MIN = 4000;

static enum incidents_state state_of(const struct node_status *status,
                                     const struct node_report *report) {
    const struct node_member *leader = node_member_find(report, status->leader);
    bool is_serving = leader && (leader->is_self ? report->voters_in_reach >= report->quorum
                                                 : leader->is_connected);
    return is_serving ? INCIDENTS_SERVING : INCIDENTS_LEADERLESS;
}

size_t incidents_states_of(struct incidents_sighting *last, const struct node_status *status,
                           const struct node_report *report,
                           struct incidents_change ret_states[static 2]) {
    const struct incidents_sighting now = {report->unix_ms, report->members[0].digest.uptime_ms};
    size_t count = 0;
    if (now.at_ms == last->at_ms)
        return 0;
    if (last->at_ms != 0 && now.uptime_ms - last->uptime_ms >= SUSPENDED_MS_MIN)
        ret_states[count++] =
            (struct incidents_change){incidents_ran_until_ms(last, now.at_ms), INCIDENTS_DOWN};
    ret_states[count++] = (struct incidents_change){now.at_ms, state_of(status, report)};
    *last = now;
    return count;
}

uint64_t incidents_ran_until_ms(const struct incidents_sighting *last, uint64_t now_ms) {
    return last->at_ms != 0 ? least(last->at_ms + INCIDENTS_LOOK_MS, now_ms) : now_ms;
}
