/* Whether the cluster keeps its quorum without a member. */
#include "base/text.h"
#include "health/health.h"

#include <inttypes.h>
#include <stdio.h>

struct inquiry {
    const struct health_stop_request *request;
    const struct node_report *report;
    const struct node_member *subject;
};

/* Returns why a member does not count toward the quorum, or NULL. A member with a full disk counts
 * if the stopping member's disk is full too, so that a quota can be raised. */
static const char *defect_of(const struct inquiry *q, const struct node_member *member) {
    if (!member->is_connected)
        return "is unreachable";
    /* Before 2.4, a node is ready while it may not vote yet. */
    if (!member->digest.is_ready || member->digest.uptime_ms < q->report->election_timeout_ms)
        return "is not ready";
    if (member->digest.disk_is_full && !q->subject->digest.disk_is_full)
        return "is out of space";
    if (member->digest_age_ms > q->request->age_ms_max)
        return "does not respond";
    return member->digest.log.applied < q->request->applied_min ? "is behind" : NULL;
}

/* Compares names, because a node with a new volume has the same name as its former identity. */
static bool remains(const struct inquiry *q, const struct node_member *member) {
    return member->is_voter && strcmp(member->name, q->subject->name) != 0;
}

/* The size of the largest group that one of the remaining voters could lead. */
static uint32_t count_voters_left(const struct inquiry *q) {
    const struct node_member *members = q->report->members;
    const struct node_member *end = members + q->report->member_count;
    uint32_t most = 0;
    for (const struct node_member *a = members; a < end; a++) {
        uint32_t count = 0;
        for (const struct node_member *b = members; b < end; b++)
            count += remains(q, a) && remains(q, b) && !defect_of(q, a) && !defect_of(q, b) &&
                     (a == b || node_members_are_linked(a, b));
        most = count > most ? count : most;
    }
    return most;
}

static struct health_stop conclude(const struct inquiry *q, enum health_stop_outcome outcome,
                                   const char *reason) {
    struct health_stop stop = {.outcome = outcome, .needs_digests = q->subject->is_voter};
    snprintf(stop.text, sizeof stop.text, "%s %s: %s", q->subject->name,
             outcome == HEALTH_STOP_YES ? "can stop" : "cannot stop", reason);
    return stop;
}

static struct health_stop refuse(enum health_stop_outcome outcome, const char *name,
                                 const char *predicate) {
    struct health_stop stop = {.outcome = outcome};
    snprintf(stop.text, sizeof stop.text, "%s %s", name, predicate);
    return stop;
}

static struct health_stop judge_voter(const struct inquiry *q, uint32_t voter_count) {
    char reason[1024];
    uint32_t left = count_voters_left(q), usable = 0;
    struct text_writer w = text_writer_of(reason, sizeof reason - 1);
    w.len =
        (size_t)snprintf(reason, sizeof reason,
                         "%" PRIu32 " of %" PRIu32 " voters would remain, and a quorum is %" PRIu32,
                         left, voter_count, q->report->quorum);
    for (size_t i = 0; i < q->report->member_count; i++) {
        const struct node_member *member = &q->report->members[i];
        const char *defect = remains(q, member) ? defect_of(q, member) : NULL;
        usable += remains(q, member) && !defect;
        const char *const words[] = {"; ", member->name, " ", defect};
        for (size_t k = 0; k < 4 && defect; k++)
            text_put(&w, words[k]);
    }
    text_put(&w, usable > left ? "; the others are partitioned from each other" : "");
    reason[w.len] = '\0';
    return conclude(q, left >= q->report->quorum ? HEALTH_STOP_YES : HEALTH_STOP_NOT_NOW, reason);
}

/* The leader may have begun a promotion that has not reached this node yet. */
static struct health_stop judge_learner(const struct inquiry *q, const struct node_member *leader) {
    bool follows = leader && !leader->is_self && leader->is_connected;
    struct health_stop stop = follows && leader->digest_age_ms > q->request->age_ms_max
                                  ? conclude(q, HEALTH_STOP_NOT_NOW, "the leader does not respond")
                                  : conclude(q, HEALTH_STOP_YES, "it does not vote");
    stop.needs_digests = follows;
    return stop;
}

struct health_stop health_may_stop(const struct node_status *status,
                                   const struct node_report *report,
                                   const struct health_stop_request *request) {
    const char *name = request->name;
    struct inquiry q = {.request = request, .report = report};
    uint32_t voter_count = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        voter_count += member->is_voter;
        if (name ? strcmp(member->name, name) == 0 && (!q.subject || member->is_voter) : i == 0)
            q.subject = member;
    }
    if (status->is_new && q.subject == &report->members[0])
        return conclude(&q, HEALTH_STOP_YES, "it belongs to no cluster");
    if (voter_count == 0)
        return refuse(HEALTH_STOP_NOT_NOW, status->name, "does not know the members yet");
    if (!q.subject)
        return refuse(HEALTH_STOP_NO_SUCH_MEMBER, name ? name : status->name, "is not a member");
    if (report->is_joint || status->is_changing_voters)
        return conclude(&q, HEALTH_STOP_NOT_NOW, "a membership change is in progress");
    if (!q.subject->is_voter)
        return judge_learner(&q, node_member_find(report, status->leader));
    if (voter_count < 3)
        return conclude(&q, HEALTH_STOP_NEVER,
                        "a cluster of fewer than three voters needs all of them");
    return judge_voter(&q, voter_count);
}
