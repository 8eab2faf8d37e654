/* Which findings need an operator. Most do as soon as they show; this file lists the exceptions. */
#include "base/bytes.h"
#include "findings/internal.h"

#include <string.h>

/* The alerts for an unfinished key rollout in deploy/alerts.yaml wait as long. */
#define ROLLOUT_MS ((uint64_t)30 * 60 * 1000)

enum urgency { AT_ONCE, AFTER_RESTART, AFTER_ROLLOUT, NEVER, NOTICE };

static const struct {
    const char *name;
    enum urgency urgency;
} exceptions[] = {
    /* A member that restarts causes these. */
    {"PhalanxVoterAway", AFTER_RESTART},
    {"PhalanxNotReady", AFTER_RESTART},
    {"PhalanxFollowerBehind", AFTER_RESTART},
    /* It can last through a whole rolling restart, so PhalanxVoterAway decides for each voter. */
    {"PhalanxNoFailureLeft", NEVER},
    /* Changing a key takes several rolling restarts. */
    {"PhalanxKeyOptional", AFTER_ROLLOUT},
    {"PhalanxKeyRotation", AFTER_ROLLOUT},
    /* These can last for days, and would hide every other problem meanwhile. */
    {"PhalanxRestored", NOTICE},
    {"PhalanxHistoryShortened", NOTICE},
    {"PhalanxRegionHoldsQuorum", NOTICE},
    {"PhalanxLeaderMisplaced", NOTICE},
};

static enum urgency urgency_of(const struct node_finding *finding) {
    for (size_t i = 0; i < sizeof exceptions / sizeof exceptions[0]; i++)
        if (strcmp(exceptions[i].name, finding->name) == 0)
            return exceptions[i].urgency;
    return AT_ONCE;
}

bool findings_is_notice(const struct node_finding *finding) {
    return urgency_of(finding) == NOTICE;
}

/* A new leader times its findings from zero, although a member may have been silent for hours. */
static uint64_t lasted_ms(const struct node_report *report, const struct node_finding *finding) {
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (!member->is_connected && strcmp(member->name, finding->about) == 0)
            return member->silent_ms;
    }
    return finding->for_ms;
}

static bool needs_operator(const struct node_report *report, const struct node_finding *finding,
                           uint64_t restart_ms) {
    switch (urgency_of(finding)) {
    case AT_ONCE: return true;
    case AFTER_RESTART: return lasted_ms(report, finding) >= restart_ms;
    case AFTER_ROLLOUT: return finding->for_ms >= ROLLOUT_MS;
    case NEVER:
    case NOTICE: return false;
    }
    return true;
}

/* Removes the first name from the list, and returns it. Empty: there is none. */
static struct bytes take_name(const char **list) {
    const char *name = *list + strspn(*list, ", ");
    size_t len = strcspn(name, ", ");
    *list = name + len;
    return bytes_of(name, len);
}

static bool is_alert(struct bytes name) {
    for (size_t i = 0; i < findings__advice_count; i++)
        if (bytes_equal(name, bytes_of_text(findings__advice[i].name)))
            return true;
    return false;
}

bool findings_are_alerts(const char *list) {
    for (struct bytes name = take_name(&list); name.len > 0; name = take_name(&list))
        if (!is_alert(name))
            return false;
    return true;
}

static bool is_listed(const char *list, const struct node_finding *finding) {
    for (struct bytes name = take_name(&list); name.len > 0; name = take_name(&list))
        if (bytes_equal(name, bytes_of_text(finding->name)))
            return true;
    return false;
}

const struct node_finding *findings_needing_operator(const struct node_report *report,
                                                     uint64_t restart_ms, const char *ignored) {
    for (size_t i = 0; i < report->findings.count; i++) {
        const struct node_finding *finding = &report->findings.list[i];
        if (needs_operator(report, finding, restart_ms) &&
            !(ignored && is_listed(ignored, finding)))
            return finding;
    }
    return NULL;
}
