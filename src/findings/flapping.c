/* Finds members that keep restarting or dropping out. None of their absences needs to be long, so
 * this counts them. A node knows its own restarts from its data directory. Every node also counts
 * the returns of the others, so that a failover loses no count. */
#include "base/excess.h"
#include "findings/internal.h"

#include <stdio.h>
#include <string.h>

#define WINDOW_MS ((uint64_t)60 * 60 * 1000)

/* A member has stopped flapping once it has run and stayed connected for this long. */
#define STEADY_MS ((uint64_t)10 * 60 * 1000)

/* Restarts or absences within the window. A rolling restart causes one, and a key rotation
 * three. */
#define INTERRUPTIONS_MAX 9

/* Within the window. No procedure causes crashes, so fewer of them are tolerated. */
#define CRASHES_MAX 4

/* The start of a process is computed from its reported uptime, and so is this inexact. */
#define START_ERROR_MS 2000

_Static_assert(INTERRUPTIONS_MAX < NODE_RESTARTS_MAX && NODE_RESTARTS_MAX <= FINDINGS_RETURNS_MAX,
               "enough is remembered to exceed the limit");

/* ---- This node's restarts -------------------------------------------------------------------- */

/* Returns whether that is a finding. */
static bool find_restarts(struct findings_look *look, const struct node_member *self) {
    const struct node_report *report = look->view->report;
    size_t count = 0, crashes = 0;
    for (size_t i = 0; i < NODE_RESTARTS_MAX; i++) {
        const struct node_restart *restart = &report->restarts[i];
        bool is_recent = restart->at_ms != 0 && restart->at_ms <= report->unix_ms &&
                         report->unix_ms - restart->at_ms < WINDOW_MS;
        count += is_recent;
        crashes += is_recent && restart->is_after_crash;
    }
    bool is_crashing = crashes > CRASHES_MAX;
    if (self->digest.uptime_ms >= STEADY_MS || (!is_crashing && count <= INTERRUPTIONS_MAX))
        return false;
    findings__find(look, self, count, "%s %s %s%zu times within an hour", self->name,
                   is_crashing ? "crashed" : "restarted",
                   count == NODE_RESTARTS_MAX ? "at least " : "", is_crashing ? crashes : count);
    return true;
}

/* ---- Absences -------------------------------------------------------------------------------- */

static bool is_listed(const struct node_report *report, const char *name) {
    for (size_t i = 0; i < report->member_count; i++)
        if (strcmp(report->members[i].name, name) == 0)
            return true;
    return false;
}

/* By name, because a member that loses its data returns with a new identity. */
static struct findings_presence *presence_of(const struct findings_look *look, const char *name) {
    struct findings_presence *all = look->findings->presences;
    for (size_t i = 0; i <= MEMBERS_MAX; i++)
        if (strcmp(all[i].name, name) == 0)
            return &all[i];
    struct findings_presence *unused = all;
    while (unused < all + MEMBERS_MAX && *unused->name &&
           is_listed(look->view->report, unused->name))
        unused++;
    *unused = (struct findings_presence){0};
    (void)snprintf(unused->name, sizeof unused->name, "%s", name);
    return unused;
}

/* A restart can be over between two looks. Then only the uptime shows it. */
static bool has_restarted(const struct findings_presence *presence,
                          const struct node_member *member, uint64_t now_ms) {
    if (member->is_self || member->digest_age_ms == NODE_UNKNOWN)
        return false;
    uint64_t started_at_ms = excess(now_ms, member->digest_age_ms + member->digest.uptime_ms);
    return member->digest.uptime_ms < STEADY_MS &&
           started_at_ms > presence->present_at_ms + START_ERROR_MS;
}

static void note_presence(struct findings_presence *presence, const struct node_member *member,
                          uint64_t now_ms) {
    if (presence->attendance == FINDINGS_PRESENT && !has_restarted(presence, member, now_ms))
        return;
    if (presence->attendance != FINDINGS_UNJUDGED)
        presence->returned_at_ms[presence->return_count++ % FINDINGS_RETURNS_MAX] = now_ms;
    presence->attendance = FINDINGS_PRESENT;
    presence->present_at_ms = now_ms;
}

/* A node without a quorum may be the one that is cut off, so it blames no other member. */
static void follow(const struct findings_look *look, struct findings_presence *presence,
                   const struct node_member *member) {
    const struct node_report *report = look->view->report;
    bool has_quorum = report->quorum > 0 && report->voters_in_reach >= report->quorum;
    if (has_quorum && member->is_connected)
        note_presence(presence, member, look->view->now_ms);
    else if (!has_quorum && !member->is_self)
        presence->attendance = FINDINGS_UNJUDGED;
    else if (presence->attendance == FINDINGS_PRESENT)
        presence->attendance = FINDINGS_ABSENT;
}

/* Those of the last hour; 0 once the member has been steady for long enough. */
static size_t count_returns(const struct findings_presence *presence, uint64_t now_ms) {
    size_t count = 0;
    if (presence->attendance == FINDINGS_PRESENT && now_ms - presence->present_at_ms >= STEADY_MS)
        return 0;
    for (size_t i = 0; i < least(presence->return_count, FINDINGS_RETURNS_MAX); i++)
        count += now_ms - presence->returned_at_ms[i] < WINDOW_MS;
    return count;
}

static void find_absences(struct findings_look *look, const struct node_member *member,
                          size_t count) {
    if (member->is_self)
        findings__find(look, member, count,
                       "%s lost its connection to a quorum %zu times within an hour", member->name,
                       count);
    else
        findings__find(look, member, count,
                       "%s restarted or dropped out %zu times within an hour, as seen by %s",
                       member->name, count, look->view->status->name);
}

void findings__flapping(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        struct findings_presence *presence = presence_of(look, member->name);
        follow(look, presence, member);
        if (member->is_self && find_restarts(look, member))
            continue;
        size_t count = count_returns(presence, look->view->now_ms);
        if (count > INTERRUPTIONS_MAX)
            find_absences(look, member, count);
    }
}
