/* Whether the cluster keeps its quorum without a member. */
#include "base/text.h"
#include "health/health.h"

#include <inttypes.h>
#include <stdio.h>

/* Within this time of its start, a member has connected to its peers and measured a round trip, and
 * the digests of both ends have reported it. Each step can take a second or two. */
#define LINKS_REPORTED_MS 10000

struct inquiry {
    const struct health_stop_request *request;
    const struct node_report *report;
    const struct node_member *subject;
};

static bool wants_fresh_digests(const struct inquiry *q) {
    return q->request->age_ms_max != UINT64_MAX;
}

/* A digest's age counts from its arrival, so allow a whole round trip for its way here. */
static bool is_fresh(const struct inquiry *q, const struct node_member *member) {
    uint64_t most_ms = q->request->age_ms_max;
    if (member->is_self || !wants_fresh_digests(q))
        return true;
    return member->digest_age_ms < most_ms &&
           member->trip_us / 1000 + 1 < most_ms - member->digest_age_ms;
}

/* Returns why a member does not count toward the quorum, or NULL. A member with a full disk counts
 * if the stopping member's disk is full too, so that a quota can be raised. */
static const char *defect_of(const struct inquiry *q, const struct node_member *member) {
    if (!member->is_connected)
        return "is unreachable";
    /* A node refuses to vote for an election timeout after its start. */
    if (!member->digest.is_ready || member->digest.uptime_ms < q->report->election_timeout_ms)
        return "is not ready";
    if (member->digest.disk_is_full && !q->subject->digest.disk_is_full)
        return "is out of space";
    if (!is_fresh(q, member))
        return "does not respond";
    return member->digest.log.applied < q->request->applied_min ? "is behind" : NULL;
}

/* Compares names, because a node with a new volume has the same name as its former identity. */
static bool remains(const struct inquiry *q, const struct node_member *member) {
    return member->is_voter && strcmp(member->name, q->subject->name) != 0;
}

static bool is_usable(const struct inquiry *q, const struct node_member *member) {
    return remains(q, member) && !defect_of(q, member);
}

/* The size of the largest group that one of the remaining voters could lead. */
static uint32_t count_voters_left(const struct inquiry *q) {
    const struct node_member *members = q->report->members;
    const struct node_member *end = members + q->report->member_count;
    uint32_t most = 0;
    for (const struct node_member *a = members; a < end; a++) {
        uint32_t count = 0;
        for (const struct node_member *b = members; b < end; b++)
            count +=
                is_usable(q, a) && is_usable(q, b) && (a == b || node_members_are_linked(a, b));
        most = count > most ? count : most;
    }
    return most;
}

static bool reports_lost_link(const struct node_member *from, const struct node_member *to) {
    return from->digest.uptime_ms >= LINKS_REPORTED_MS &&
           node_digest_trip_us(&from->digest, to->identity) == NODE_UNKNOWN;
}

/* Names the first two usable voters that are not linked. Their digests are of different moments, so
 * a partition needs the reports of both. */
static void put_missing_link(const struct inquiry *q, struct text_writer *w) {
    const struct node_member *end = q->report->members + q->report->member_count;
    for (const struct node_member *a = q->report->members; a < end; a++)
        for (const struct node_member *b = a + 1; b < end; b++) {
            if (!is_usable(q, a) || !is_usable(q, b) || node_members_are_linked(a, b))
                continue;
            bool is_partition = reports_lost_link(a, b) && reports_lost_link(b, a);
            text_put(w, "; ");
            text_put(w, a->name);
            text_put(w, " and ");
            text_put(w, b->name);
            text_put(w, is_partition ? " are partitioned from each other"
                                     : " have not confirmed their connection yet");
            return;
        }
}

static struct health_stop conclude(const struct inquiry *q, enum health_stop_outcome outcome,
                                   const char *reason) {
    struct health_stop stop = {.outcome = outcome,
                               .needs_digests = q->subject->is_voter,
                               .awaited_index = q->request->awaited_index};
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
        usable += is_usable(q, member);
        const char *const words[] = {"; ", member->name, " ", defect};
        for (size_t k = 0; k < 4 && defect; k++)
            text_put(&w, words[k]);
    }
    if (usable > left)
        put_missing_link(q, &w);
    reason[w.len] = '\0';
    return conclude(q, left >= q->report->quorum ? HEALTH_STOP_YES : HEALTH_STOP_NOT_NOW, reason);
}

/* This node may have missed an election, so it also asks whom its peers follow. If one of them
 * knows no leader, any voter may have won. */
static bool may_lead(const struct inquiry *q, const struct node_member *member) {
    for (size_t i = 0; i < q->report->member_count; i++) {
        const struct node_member *witness = &q->report->members[i];
        raft_id leader = witness->digest.leader;
        if (witness->is_connected && is_fresh(q, witness) &&
            (leader == member->identity || (leader == 0 && member->is_voter)))
            return true;
    }
    return false;
}

/* Such a node may need the restart in order to catch up. */
static bool asks_for_own_repair(const struct inquiry *q) {
    const struct node_digest *digest = &q->subject->digest;
    return q->subject->is_self && (!digest->is_ready || digest->disk_is_full);
}

/* The leader may have begun a membership change that has not reached this node. So an approval
 * waits until this node has committed all that the leader's log held after the question. That index
 * never rises, or steady writes could delay the answer forever. */
static struct health_stop confirm(const struct inquiry *q, struct health_stop stop) {
    uint64_t index = 0;
    for (size_t i = 1; i < q->report->member_count; i++) {
        const struct node_member *member = &q->report->members[i];
        if (!member->is_connected || !may_lead(q, member))
            continue;
        if (!is_fresh(q, member))
            return conclude(q, HEALTH_STOP_NOT_NOW, "the leader does not respond");
        stop.needs_digests = true;
        index = member->digest.log.last > index ? member->digest.log.last : index;
    }
    if (!wants_fresh_digests(q) || asks_for_own_repair(q))
        return stop;
    if (q->request->awaited_index != 0 && q->request->awaited_index < index)
        index = q->request->awaited_index;
    if (q->report->members[0].digest.log.commit < index)
        stop = conclude(q, HEALTH_STOP_NOT_NOW, "the node that was asked is behind the leader");
    stop.awaited_index = index;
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
        return confirm(&q, conclude(&q, HEALTH_STOP_YES, "it does not vote"));
    if (voter_count < 3)
        return conclude(&q, HEALTH_STOP_NEVER,
                        "a cluster of fewer than three voters needs all of them");
    struct health_stop stop = judge_voter(&q, voter_count);
    return stop.outcome == HEALTH_STOP_YES ? confirm(&q, stop) : stop;
}
