#include "members/coverage.h"

#include "base/plant.h"
#include "members/placement.h"

/* A link is stalled after this long without progress, plus the time that a slow and lossy link
 * needs for one append. A large value must not move the leader. */
#define STALL_MS 4000
#define SLOW_LINK_BYTES_PER_MS 16

/* A member that is this slow to respond, or to sync its log, would lag under any leader. */
#define SILENT_MS 1500
#define HUNG_SYNC_US 1000000

/* Each failure of a link adds this much to the time that it must work to justify a move. */
#define PROBATION_MS 30000
#define PROBATION_MS_MAX 300000
#define STARTING_MS 5000 /* a restart of a member is no failure of its links */

static bool needs_snapshot(const struct node_member *member, const struct node_member *leader) {
    return member->digest.log.last + 1 < leader->digest.log.first || member->snapshot_index != 0;
}

static bool lags_by_itself(const struct node_member *member, const struct node_member *leader) {
    const struct node_digest *digest = &member->digest;
    return needs_snapshot(member, leader) || digest->disk_is_full ||
           digest->log.applied < digest->log.commit ||
           (digest->sync_p99_us != NODE_UNKNOWN && digest->sync_p99_us > HUNG_SYNC_US);
}

static bool is_stalled(struct coverage *c, const struct node_member *member,
                       const struct node_member *leader, uint64_t passed_ms) {
    uint64_t index = member->progress ? member->match_index : member->digest.log.last;
    if (index != c->index || index >= leader->digest.log.last || !member->is_connected ||
        member->silent_ms >= SILENT_MS || lags_by_itself(member, leader))
        c->stalled_ms = c->in_flight_bytes = 0;
    else
        c->stalled_ms += passed_ms;
    c->index = index;
    if (member->in_flight_bytes > c->in_flight_bytes)
        c->in_flight_bytes = least(member->in_flight_bytes, RAFT_APPEND_BYTES_MAX);
    return c->stalled_ms >= STALL_MS + c->in_flight_bytes / SLOW_LINK_BYTES_PER_MS;
}

static uint32_t find_stalled(struct placement *p, const struct placement_view *view,
                             const struct node_member *leader, uint64_t passed_ms) {
    uint32_t stalled = 0;
    for (size_t i = 0; i < view->member_count; i++)
        if (is_stalled(&p->places[i].coverage, &view->members[i], leader, passed_ms))
            stalled |= (uint32_t)1 << i;
    return PLANTED(heartbeats_prove_link) ? 0 : stalled;
}

static bool reaches(const struct node_member *from, const struct node_member *to) {
    return node_digest_route_us(&from->digest, to->identity) != NODE_UNKNOWN;
}

/* A restarted member connects to nobody until the leader has checked its data. */
static bool waits_at(const struct node_digest *digest, const struct node_member *member) {
    for (size_t i = 0; i < digest->waiting_count; i++)
        if (digest->waiting[i] == member->identity)
            return true;
    return false;
}

/* The digest of an unreachable member is outdated. A snapshot takes no detour. */
static bool is_linked(const struct node_member *voter, const struct node_member *member) {
    if (member == voter || !member->is_connected)
        return member->is_connected || reaches(voter, member) || waits_at(&voter->digest, member);
    if (needs_snapshot(member, voter))
        return node_members_are_linked(voter, member);
    return reaches(voter, member) && reaches(member, voter);
}

static uint32_t find_served(const struct placement_view *view, const struct node_member *voter,
                            uint32_t stalled) {
    uint32_t served = 0, voters = 0, votes = 0;
    for (size_t i = 0; i < view->member_count; i++) {
        bool is_served = is_linked(voter, &view->members[i]) && !(stalled >> i & 1);
        served |= (uint32_t)is_served << i;
        voters += view->members[i].is_voter;
        votes += view->members[i].is_voter && is_served;
    }
    return voter->is_voter && voter->is_connected && votes > voters / 2 ? served : 0;
}

/* A member that loses many packets fails on all its links, but at different moments. */
static void note_failures(struct coverage *c, const struct placement_view *view,
                          const struct node_digest *digest, uint64_t passed_ms) {
    uint32_t heard_before = c->heard;
    c->heard = c->unstable = 0;
    for (size_t i = 0; i < view->member_count; i++) {
        const struct node_member *member = &view->members[i];
        bool is_heard = node_digest_trip_us(digest, member->identity) != NODE_UNKNOWN;
        if (waits_at(digest, member) ||
            (member->is_connected &&
             member->digest.uptime_ms + member->digest_age_ms < STARTING_MS))
            c->probation_ms[i] = 0;
        else if (is_heard)
            c->probation_ms[i] -= least(c->probation_ms[i], passed_ms);
        else if ((heard_before >> i & 1) && !PLANTED(flapping_link_is_trusted))
            c->probation_ms[i] = least(c->probation_ms[i] + PROBATION_MS, PROBATION_MS_MAX);
        c->heard |= (uint32_t)is_heard << i;
        c->unstable |= (uint32_t)(c->probation_ms[i] > 0) << i;
    }
}

void coverage_look(struct placement *p, const struct placement_view *view, uint64_t passed_ms) {
    for (size_t i = 0; i < view->member_count; i++) {
        const struct node_member *member = &view->members[i];
        struct coverage *c = &p->places[i].coverage;
        if (member->identity == view->leader && member->is_connected)
            c->stalled = find_stalled(p, view, member, passed_ms);
        if (member->is_connected && member->digest.trip_count > 0)
            note_failures(c, view, &member->digest, passed_ms);
        c->served = find_served(view, member, c->stalled);
    }
}
