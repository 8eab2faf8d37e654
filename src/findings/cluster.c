/* What is judged of the cluster and its members by who leads it. */
#include "base/text.h"
#include "findings/internal.h"
#include "findings/limits.h"

#include <inttypes.h>
#include <string.h>

static bool is_away(const struct node_member *member) {
    return member->is_voter && !member->is_connected;
}

/* ---- Who is there ---------------------------------------------------------------------------- */

void findings__no_leader(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    const struct node_report *report = look->view->report;
    if (health_is(look->health, HEALTH_HAS_LEADER) || status->voter_count == 0)
        return;
    if (report->voters_in_reach >= report->quorum)
        findings__find(look, NULL, 0,
                       "writes {are|were} unavailable: a leader election {is|was} in progress");
    else
        findings__find(look, NULL, 1,
                       "no quorum, so writes {are|were} unavailable: %s {reaches|reached} %" PRIu32
                       " of %" PRIu32 " voters, itself included, and %" PRIu32
                       " {are|were} needed%s%s",
                       status->name, report->voters_in_reach, status->voter_count, report->quorum,
                       status->peer_problem[0] ? "; " : "", status->peer_problem);
}

#define AT_THE_EDGE "one more failure {loses|would have lost} the quorum: "

/* A cluster of one or two survives no failure in the best of times. */
void findings__no_failure_left(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    const struct node_member *away = NULL;
    uint32_t count = 0;
    for (size_t i = 0; i < report->member_count; i++) {
        if (!is_away(&report->members[i]))
            continue;
        away = away ? away : &report->members[i];
        count++;
    }
    if (!away || report->failures_left > 0 || report->voters_in_reach < report->quorum)
        return;
    if (count == 1)
        findings__find(look, NULL, count, AT_THE_EDGE "%s {is|was} unreachable", away->name);
    else
        findings__find(look, NULL, count,
                       AT_THE_EDGE "%s and %" PRIu32 " more {are|were} unreachable", away->name,
                       count - 1);
}

/* Without a leader, each node judges this, and none of them may call itself the leader. A node
 * that has just become the judge knows how long the member has been silent. */
void findings__voter_away(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    const struct node_report *report = look->view->report;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        look->lasted_ms = member->silent_ms != NODE_UNKNOWN ? member->silent_ms : 0;
        if (is_away(member))
            findings__find(look, member, 0, "%s {is|was} unreachable from %s%s", member->name,
                           status->role == NODE_LEADER ? "the leader, " : "", status->name);
    }
}

void findings__one_region(struct findings_look *look) {
    const char *region = NULL;
    uint32_t count = node_report_critical_region(look->view->report, &region);
    if (count > 0)
        findings__find(look, NULL, count,
                       "the loss of region %s would {cost|have cost} the quorum: it {has|had} "
                       "%" PRIu32 " of %" PRIu32 " voters",
                       region, count, look->view->status->voter_count);
}

/* The member through which one of the two reaches the other; NULL: none. */
static const struct node_member *relay_between(const struct node_report *report,
                                               const struct node_member *a,
                                               const struct node_member *b) {
    const struct node_detour *detour = node_digest_detour(&a->digest, b->identity);
    detour = detour ? detour : node_digest_detour(&b->digest, a->identity);
    return detour ? node_member_find(report, detour->relay) : NULL;
}

static void judge_link(struct findings_look *look, const struct node_member *a,
                       const struct node_member *b) {
    const struct node_member *relay = relay_between(look->view->report, a, b);
    if (!a->is_connected || !b->is_connected || a->digest_age_ms == NODE_UNKNOWN ||
        b->digest_age_ms == NODE_UNKNOWN || node_members_are_linked(a, b))
        return;
    if (relay)
        findings__find(look, a->is_self ? b : a, 0,
                       "the link between %s and %s {is|was} broken, so they {take|took} a detour "
                       "through %s",
                       a->name, b->name, relay->name);
    else if (!a->is_self)
        findings__find(look, a, 0, "%s and %s {are|were} partitioned from each other", a->name,
                       b->name);
}

/* Two members that this node hears have lost their link. It may be one of them itself. */
void findings__link_broken(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    for (size_t i = 0; i < report->member_count; i++)
        for (size_t k = i + 1; k < report->member_count; k++)
            judge_link(look, &report->members[i], &report->members[k]);
}

/* ---- Who follows ----------------------------------------------------------------------------- */

/* The leader's last entry, noted so often that the older mark is as old as the limit, or up to
 * twice that. */
static uint64_t last_index_before(struct findings *f, const struct findings_view *view) {
    if (f->marks[0].at_ms == 0 || view->now_ms - f->marks[0].at_ms >= LIMIT_BEHIND_S * 1000) {
        f->marks[1] = f->marks[0];
        f->marks[0] = (struct findings_mark){view->now_ms, view->status->last_index};
    }
    return f->marks[1].last_index;
}

static void tell_lag(struct findings_look *look, const struct node_member *member, uint64_t lag) {
    findings__find(look, member, lag,
                   "%s {cannot|could not} keep up: its replication lag {is|was} %" PRIu64
                   " entries",
                   member->name, lag);
}

/* A learner that has just come is behind by nature. */
void findings__follower_behind(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    uint64_t last_index = last_index_before(look->findings, look->view);
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->progress && member->is_voter && member->is_connected &&
            member->match_index < last_index)
            tell_lag(look, member, look->view->status->last_index - member->match_index);
    }
}

#define LATE_MINUTES 10

static uint64_t late_ms_before(const struct findings_totals *totals, uint64_t identity) {
    for (size_t i = 0; i <= MEMBERS_MAX; i++)
        if (totals->late[i].identity == identity)
            return totals->late[i].ms;
    return NODE_UNKNOWN;
}

void findings__late_reader(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    const struct findings_totals *before = findings__before(look, LATE_MINUTES);
    for (size_t i = 1; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        uint64_t was_ms = late_ms_before(before, member->identity);
        if (was_ms >= member->late_ms)
            continue;
        uint64_t percent = (member->late_ms - was_ms) * 100 / (LATE_MINUTES * 60000);
        if (percent > LIMIT_LATE_PERCENT)
            findings__find(look, member, percent,
                           "writes {wait|waited} for %s, a slow read lease holder, %" PRIu64
                           " %% of the time",
                           member->name, percent);
    }
}

/* ---- The leader ------------------------------------------------------------------------------ */

void findings__elections(struct findings_look *look) {
    uint64_t count = findings__now(look->view).failovers - findings__before(look, 30)->failovers;
    if (count > LIMIT_LEADER_CHANGES)
        findings__find(look, NULL, count,
                       "leadership {is|was} flapping: %" PRIu64 " failovers in half an hour",
                       count);
}

void findings__slow_commits(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    uint64_t us = report->commit_mean_us;
    uint64_t explained_us = node_reads_write_us(&report->reads);
    if (us == NODE_UNKNOWN || explained_us == NODE_UNKNOWN ||
        us <= LIMIT_COMMIT_TRIPS * explained_us + LIMIT_COMMIT_MS * 1000)
        return;
    char took[TEXT_DURATION_BYTES], explained[TEXT_DURATION_BYTES];
    findings__find(look, findings__self(look), us,
                   "commit latency {is|was} %s, of which network RTT explains %s",
                   text_print_latency(took, us), text_print_latency(explained, explained_us));
}

void findings__leader_misplaced(struct findings_look *look) {
    const struct node_placement *placement = &look->view->report->placement;
    const struct node_member *better = node_member_find(look->view->report, placement->better);
    const struct node_member *unserved = node_member_find(look->view->report, placement->unserved);
    if (placement->better == 0 || !better || placement->moves_in_ms != NODE_UNKNOWN)
        return;
    look->is_urgent = unserved != NULL;
    if (unserved)
        findings__find(look, unserved, 0,
                       "the leader, %s, {cannot|could not} serve %s, and its placement policy "
                       "{forbids|forbade} a move: run `phalanx transfer-leader %s`",
                       look->view->status->name, unserved->name, better->name);
    else
        findings__find(look, NULL, 0,
                       "%s {is|was} the best leader, but the leadership transfer {is|was} blocked",
                       better->name);
}

/* ---- Versions -------------------------------------------------------------------------------- */

/* Longer than an upgrade takes, as all of them say how long they have been up. */
void findings__versions(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    const struct node_member *self = findings__self(look);
    const struct node_member *other = NULL;
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        if (member->digest_age_ms == NODE_UNKNOWN)
            continue;
        if (member->digest.uptime_ms < (uint64_t)LIMIT_VERSIONS_HOURS * 3600000)
            return;
        if (!other && strcmp(member->digest.version, self->digest.version) != 0)
            other = member;
    }
    if (other)
        findings__find(look, other, 0,
                       "%s {runs|ran} version %s and %s {runs|ran} %s, for more than a day",
                       other->name, other->digest.version, self->name, self->digest.version);
}

/* ---- Clocks ---------------------------------------------------------------------------------- */

/* What most clocks agree on, also if it is this node's that is wrong. */
static int64_t median_ms(const struct node_report *report) {
    int64_t sorted[MEMBERS_MAX + 1];
    for (size_t i = 0; i < report->member_count; i++) {
        size_t at = i;
        for (; at > 0 && sorted[at - 1] > report->members[i].clock_ahead_ms; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = report->members[i].clock_ahead_ms;
    }
    return sorted[report->member_count / 2];
}

void findings__clocks(struct findings_look *look) {
    const struct node_report *report = look->view->report;
    char span[TEXT_DURATION_BYTES];
    for (size_t i = 0; i < report->member_count; i++) {
        const struct node_member *member = &report->members[i];
        int64_t ahead_ms = member->clock_ahead_ms - median_ms(report);
        uint64_t wrong_ms = ahead_ms > 0 ? (uint64_t)ahead_ms : -(uint64_t)ahead_ms;
        if (wrong_ms > LIMIT_CLOCK_S * 1000)
            findings__find(look, member, wrong_ms, "%s's clock {is|was} %s %s the others'",
                           member->name, text_print_duration(span, wrong_ms),
                           ahead_ms > 0 ? "ahead of" : "behind");
    }
}
