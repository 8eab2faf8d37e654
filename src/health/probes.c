/* The verdicts that each probe needs. */
#include "health/health.h"

#define IS(verdict) (1U << HEALTH_##verdict)

/* After this many election timeouts without a leader, a node counts as started anyway. */
#define ALONE_ELECTIONS 3

/* A probe that a rollout may wait for needs JOINED, or a verdict that implies it. A probe whose
 * failure restarts the node needs nothing that a restart cannot repair. */
static const struct probe {
    unsigned needs;
    unsigned waived_if_new;
} probes[HEALTH_PROBE_COUNT] = {
    [HEALTH_PROBE_LIVE] = {.needs = IS(LIVE)},
    [HEALTH_PROBE_READY] = {.needs = IS(LIVE) | IS(IN_SYNC) | IS(CAN_VOTE)},
    [HEALTH_PROBE_READY_OR_NEW] = {.needs = IS(LIVE) | IS(IN_SYNC) | IS(CAN_VOTE),
                                   .waived_if_new = IS(IN_SYNC) | IS(CAN_VOTE)},
    [HEALTH_PROBE_GRPC] = {.needs = IS(IN_SYNC) | IS(JOINED)},
    [HEALTH_PROBE_CLI] = {.needs = IS(UNSEALED) | IS(HAS_SPACE) | IS(INTACT) | IS(CONSISTENT) |
                                   IS(JOINED)},
    [HEALTH_PROBE_SERVING] = {.needs = IS(IN_SYNC)},
    [HEALTH_PROBE_ETCD_HEALTH] = {.needs = IS(SERVES_READS) | IS(JOINED)},
    [HEALTH_PROBE_ETCD_SPACE] = {.needs = IS(HAS_SPACE)},
    [HEALTH_PROBE_ETCD_CORRUPTION] = {.needs = IS(INTACT)},
    [HEALTH_PROBE_ETCD_DATA_CORRUPTION] = {.needs = IS(INTACT) | IS(CONSISTENT)},
    [HEALTH_PROBE_ETCD_LEADER] = {.needs = IS(HAS_LEADER)},
    [HEALTH_PROBE_ETCD_SERIALIZABLE_READ] = {.needs = IS(LIVE)},
    [HEALTH_PROBE_ETCD_LINEARIZABLE_READ] = {.needs = IS(SERVES_READS)},
    [HEALTH_PROBE_ETCD_NON_LEARNER] = {.needs = IS(NON_LEARNER) | IS(JOINED)},
};

const char *health_probe_failure(enum health_probe probe, const struct node_status *status) {
    const struct health health = health_judge(status, NULL);
    unsigned needs = probes[probe].needs & ~(health.is_new ? probes[probe].waived_if_new : 0);
    for (enum health_verdict verdict = 0; verdict < HEALTH_VERDICT_COUNT; verdict++)
        if ((needs >> verdict & 1) && !health_is(&health, verdict))
            return health.reasons[verdict].text;
    return NULL;
}

bool health_has_started(const struct node_status *status, const struct node_report *report,
                        bool needs_quorum) {
    bool is_alone = report->leader_changes_total == 0 &&
                    status->uptime_ms >= ALONE_ELECTIONS * report->election_timeout_ms;
    return health_passes(HEALTH_PROBE_READY, status) || (is_alone && !needs_quorum);
}
