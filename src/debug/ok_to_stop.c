#include "debug/ok_to_stop.h"

#include "os/clock.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#define POLL_MS 50
#define WAIT_MS 3500 /* below the CLI's default timeout */

struct question {
    const struct node_report *report;
    const struct node_member *subject;
    /* Another voter counts toward the quorum only if its report is within these limits. */
    uint64_t age_ms_max;
    uint64_t applied_min;
    char answer[2048];
};

/* Returns why a member does not count toward the quorum, or NULL. A member with a full disk counts
 * if the stopping member's disk is full too, so that a quota can be raised. */
static const char *defect_of(const struct question *q, const struct node_member *member) {
    if (!member->is_connected)
        return "is unreachable";
    /* Before 2.4, a node is ready while it may not vote yet. */
    if (!member->digest.is_ready || member->digest.uptime_ms < q->report->election_timeout_ms)
        return "is not ready";
    if (member->digest.disk_is_full && !q->subject->digest.disk_is_full)
        return "is out of space";
    if (member->digest_age_ms > q->age_ms_max)
        return "does not respond";
    return member->digest.log.applied < q->applied_min ? "is behind" : NULL;
}

/* Compares names, because a node with a new volume has the same name as its former identity. */
static bool remains(const struct question *q, const struct node_member *member) {
    return member->is_voter && strcmp(member->name, q->subject->name) != 0;
}

/* The size of the largest group that one of the remaining voters could lead. */
static uint32_t count_voters_left(const struct question *q) {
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

static int answer(struct question *q, int code, const char *reason) {
    snprintf(q->answer, sizeof q->answer, "%s %s: %s\n", q->subject->name,
             code == 200 ? "can stop" : "cannot stop", reason);
    return code;
}

static int judge_voter(struct question *q, uint32_t voter_count) {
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
    return answer(q, left >= q->report->quorum ? 200 : 503, reason);
}

/* Returns the HTTP status. `name` is NULL for this node. */
static int judge(struct question *q, const struct node_status *status, const char *name) {
    const struct node_report *report = q->report;
    uint32_t voter_count = 0;
    q->subject = NULL;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        voter_count += member->is_voter;
        if (name ? strcmp(member->name, name) == 0 && (!q->subject || member->is_voter) : i == 0)
            q->subject = member;
    }
    if (status->is_new && q->subject == &report->members[0])
        return answer(q, 200, "it belongs to no cluster");
    if (!q->subject || voter_count == 0) {
        snprintf(q->answer, sizeof q->answer,
                 voter_count ? "%s is not a member\n" : "%s does not know the members yet\n",
                 voter_count ? name : status->name);
        return voter_count ? 404 : 503;
    }
    if (report->is_joint)
        return answer(q, 503, "a membership change is in progress");
    if (!q->subject->is_voter)
        return answer(q, 200, "it does not vote");
    if (voter_count < 3)
        return answer(q, 409, "a cluster of fewer than three voters needs all of them");
    return judge_voter(q, voter_count);
}

void debug__http_send_ok_to_stop(struct http_exchange *exchange,
                                 const struct debug_server_config *config) {
    char buffer[NAME_BYTES_MAX];
    struct bytes given;
    struct node_status status;
    struct node_report report;
    if (!http_parameter(exchange, "node", buffer, sizeof buffer, &given) ||
        (given.len == 0 && *http_query(exchange))) {
        http_respond_text(exchange, 400, "give one member's name, as in ?node=NAME\n");
        return;
    }
    const char *name = given.len > 0 ? buffer : NULL;
    uint64_t asked_at_ms = clock_ms(), waited_ms = 0;
    config->read_status(config->context, &status);
    config->read_report(config->context, &report);
    struct question q = {.report = &report, .age_ms_max = UINT64_MAX};
    int code = judge(&q, &status, name);
    /* A refusal is sent at once. An approval waits for fresh reports from the peers. */
    bool is_open = code == 200 && q.subject->is_voter;
    q.applied_min = status.commit_index;
    if (is_open)
        code = answer(&q, 503, "the event loop of the node that was asked is stalled");
    while (is_open && waited_ms < WAIT_MS) {
        uint64_t last_at_ms = report.unix_ms;
        q.age_ms_max = waited_ms; /* any new report was made after the previous poll */
        poll(NULL, 0, POLL_MS);
        waited_ms = clock_ms() - asked_at_ms;
        config->read_report(config->context, &report);
        if (report.unix_ms != last_at_ms)
            code = judge(&q, &status, name);
        is_open = code == 503;
    }
    http_respond_text(exchange, code, q.answer);
}
