/* The causes of bad health, and the verdicts that each of them denies. */
#include "health/health.h"

#include <string.h>

#define NO(verdict) (1U << HEALTH_##verdict)
#define NO_READS (NO(SERVES_READS) | NO(IN_SYNC))
#define NO_SERVICE (NO_READS | NO(ACCEPTS_WRITES))
#define NO_SPACE (NO(HAS_SPACE) | NO(ACCEPTS_WRITES))

struct cause {
    bool is_present;
    unsigned denies;
    const char *waiting_for; /* NULL: `waiting_for` does not list it */
    const char *text;
};

/* A verdict gets the reason of the first cause that denies it. */
static void deny(struct health *health, const struct cause *cause) {
    for (enum health_verdict verdict = 0; verdict < HEALTH_VERDICT_COUNT; verdict++)
        if ((cause->denies >> verdict & 1) && health_is(health, verdict))
            health->reasons[verdict] = (struct health_reason){cause->text, cause->waiting_for};
}

static bool may_stop(const struct node_status *status, const struct node_report *report) {
    const struct health_stop_request request = {.age_ms_max = UINT64_MAX};
    return report && health_may_stop(status, report, &request).outcome == HEALTH_STOP_YES;
}

/* A follower needs only its leader, which steps down if it has no quorum. */
static bool lacks_quorum(const struct node_status *status, const struct node_report *report) {
    if (!report || report->voters_in_reach >= report->quorum)
        return false;
    const struct node_member *leader = node_member_find(report, status->leader);
    return !leader || leader->is_self || !leader->is_connected;
}

struct health health_judge(const struct node_status *status, const struct node_report *report) {
    const struct node_status *s = status;
    const char *sealed = *s->waiting ? s->waiting : NODE_SEALED_TEXT;
    unsigned full = s->role == NODE_LEADER ? NO_SPACE : NO(HAS_SPACE); /* others forward puts */
    const struct cause causes[] = {
        {s->age_ms > HEALTH_STALL_MS, NO(LIVE), "the loop", "the event loop is stalled"},
        {s->lineage.is_sealed, NO(UNSEALED) | NO_SERVICE, sealed, sealed},
        {s->lacks_snapshot_space && !s->is_ready, NO_READS, "room on the disk",
         "the member's disk has no space for the snapshot that it needs"},
        {*s->waiting && !s->is_ready, NO_SERVICE, s->waiting, s->waiting},
        {s->leader == 0 && !*s->leader_name, NO(HAS_LEADER) | NO_SERVICE, "a leader",
         "the member knows no leader"},
        {lacks_quorum(s, report), NO(ACCEPTS_WRITES), NULL, "the member reaches no quorum"},
        {s->is_catching_up, NO_READS, "the state to catch up", "the member is catching up"},
        {!s->is_ready, NO(IN_SYNC), "the state to catch up",
         "the member is starting or shutting down"},
        {node_status_is_over_quota(s), full, "space below the storage quota",
         "NOSPACE: writes are refused: the storage quota is exceeded; see `phalanx du`"},
        {s->disk_is_full, full, "room on the disk",
         "NOSPACE: writes are refused: the disk is full"},
        {s->has_space_alarm || s->is_cluster_full, NO_SPACE, NULL, "NOSPACE: writes are refused"},
        {s->has_corrupt_alarm, NO(INTACT) | NO(ACCEPTS_WRITES), NULL,
         "the CORRUPT alarm is active"},
        {s->comparison.is_diverged, NO(CONSISTENT), NULL,
         "the member's data differs from that of a majority; run `phalanx doctor`"},
        {s->role == NODE_LEARNER || s->is_promoting, NO(NON_LEARNER), NULL,
         "the member is a learner"},
        {s->awaits_promotion, NO(JOINED) | NO(CAN_VOTE), "the right to vote",
         "the member waits for its promotion to a voter"},
        {s->cannot_vote_yet, NO(CAN_VOTE), "the right to vote",
         "the member votes only in a leadership transfer until earlier leases have expired"},
        {!may_stop(s, report), NO(MAY_STOP), NULL,
         "the cluster cannot spare the member; `phalanx ok-to-stop` says why"},
    };
    struct health health = {.is_new = s->is_new};
    for (size_t i = 0; i < sizeof causes / sizeof causes[0]; i++)
        if (causes[i].is_present)
            deny(&health, &causes[i]);
    return health;
}

const char *health_verdict_name(enum health_verdict verdict) {
    static const char *const names[HEALTH_VERDICT_COUNT] = {
        [HEALTH_LIVE] = "live",
        [HEALTH_UNSEALED] = "unsealed",
        [HEALTH_HAS_LEADER] = "has_leader",
        [HEALTH_SERVES_READS] = "serves_reads",
        [HEALTH_IN_SYNC] = "in_sync",
        [HEALTH_HAS_SPACE] = "has_space",
        [HEALTH_INTACT] = "intact",
        [HEALTH_CONSISTENT] = "consistent",
        [HEALTH_ACCEPTS_WRITES] = "accepts_writes",
        [HEALTH_NON_LEARNER] = "non_learner",
        [HEALTH_JOINED] = "joined",
        [HEALTH_CAN_VOTE] = "can_vote",
        [HEALTH_MAY_STOP] = "may_stop",
    };
    return names[verdict];
}
