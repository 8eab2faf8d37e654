/* Which voters get a round that only reads need: the nearest ones that complete a quorum. The
 * others would only add traffic. A voter whose response is late counts as the farthest, so the
 * round goes to the next one at that moment. Heartbeats go to all members, and bring a late voter
 * back.
 *
 * The round trips only choose whom to ask. A wrong one delays a read, and never confirms it. */
#include "base/deadline.h"
#include "raft/internal.h"

/* A response is late after the usual round trip, a quarter of that, and this margin. */
#define LATE_SHARE 4
#define LATE_MARGIN_MS 3

/* ---- Round trips ----------------------------------------------------------------------------- */

static void time_newest(struct raft_trip *trip) {
    trip->timed_round = trip->sent_round;
    trip->timed_at_ms = trip->sent_at_ms;
}

void raft__trip_sent(struct raft_trip *trip, uint64_t round, uint64_t now_ms) {
    if (round <= trip->sent_round)
        return; /* a response could be to either copy */
    trip->sent_round = round;
    trip->sent_at_ms = now_ms;
    if (trip->timed_round == 0)
        time_newest(trip);
}

/* The shorter of the last two, so that one slow response does not send reads to a distant voter. */
static void measure(struct raft_trip *trip, uint64_t took_ms) {
    trip->usual_ms = trip->is_measured ? least(took_ms, trip->last_ms) : took_ms;
    trip->last_ms = took_ms;
    trip->is_measured = true;
}

void raft__trip_answered(struct raft_trip *trip, uint64_t round, uint64_t now_ms) {
    if (round < trip->timed_round)
        return;
    if (round == trip->timed_round)
        measure(trip, now_ms - trip->timed_at_ms);
    trip->is_late = false;
    trip->timed_round = 0;
    if (round < trip->sent_round)
        time_newest(trip);
}

static uint64_t late_at_ms(const struct raft_trip *trip) {
    if (trip->timed_round == 0 || trip->is_late || !trip->is_measured)
        return UINT64_MAX;
    return trip->timed_at_ms + trip->usual_ms + trip->usual_ms / LATE_SHARE + LATE_MARGIN_MS;
}

void raft__nearest_note_late(struct raft *r) {
    for (size_t i = 0; i < r->peer_count; i++)
        r->peers[i].trip.is_late |= late_at_ms(&r->peers[i].trip) <= r->now_ms;
}

uint64_t raft__nearest_deadline_ms(const struct raft *r) {
    uint64_t deadline_ms = UINT64_MAX;
    for (size_t i = 0; i < r->peer_count; i++)
        deadline_ms = earliest(deadline_ms, late_at_ms(&r->peers[i].trip));
    return deadline_ms;
}

/* ---- The choice ------------------------------------------------------------------------------ */

/* Higher is nearer, and no two prompt peers are equal. 0: its response cannot be expected. */
static uint64_t nearness_of(const void *context, raft_id id) {
    const struct raft_asking *asking = context;
    const struct raft *r = asking->raft;
    if (id == r->self || id == asking->asker)
        return UINT64_MAX;
    const struct raft_progress *peer = raft__peer(r, id);
    if (peer->is_lost || peer->trip.is_late || !peer->trip.is_measured)
        return 0;
    return UINT64_MAX - 1 - peer->trip.usual_ms * MEMBERS_MAX - (uint64_t)(peer - r->peers);
}

uint32_t raft__nearest_unasked(const struct raft *r, raft_id asker, uint64_t round) {
    const struct raft_asking asking = {r, asker};
    uint64_t farthest = raft__quorum_value(&r->configuration, nearness_of, &asking);
    uint32_t unasked = 0;
    for (size_t i = 0; i < r->peer_count; i++) {
        const struct raft_progress *peer = &r->peers[i];
        if (peer->trip.sent_round < round && peer->id != asker &&
            nearness_of(&asking, peer->id) >= farthest &&
            raft__is_voter(&r->configuration, peer->id))
            unasked |= (uint32_t)1 << i;
    }
    return unasked;
}
