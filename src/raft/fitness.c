/* Which voter should lead. A leader transfers its leadership (thesis 3.10) if it cannot write, or
 * writes far more slowly than others. It does so only where that helps: the fitter voters must make
 * a quorum without it. A leader whose state is damaged needs only one fit voter. Voters report
 * their fitness with each answer to a heartbeat. */
#include "raft/internal.h"

/* A write that takes less than 1/SLOW_SHARE of an election timeout is fast enough. */
#define SLOW_SHARE 16

/* Leadership moves only if this node's writes take at least SLOW_FACTOR times as long as the
 * other's. So it does not move back before the ratio is reversed. */
#define SLOW_FACTOR 4

/* After an offer, the next one waits for so many election timeouts, because clients' writes wait
 * during a transfer. */
#define RETRY_TIMEOUTS 4

/* ---- This node ------------------------------------------------------------------------------- */

/* A large write counts by the MiB. Under bulk load a leader writes far more at a time than its
 * followers do, and is no slower for that. */
static uint64_t taken_ms(const struct raft *r, const struct raft_handed *handed) {
    uint64_t ms = r->now_ms - handed->handed_ms;
    return handed->load_bytes > MIB ? ms * MIB / handed->load_bytes : ms;
}

void raft__write_measured(struct raft *r, const struct raft_handed *handed) {
    r->write_ms[r->write_count++ % WRITES_MEASURED] = taken_ms(r, handed);
}

/* The shortest of the last writes, as one write may be slow by chance; 0: too few were measured. */
static uint64_t usual_write_ms(const struct raft *r) {
    uint64_t least = UINT64_MAX;
    if (r->write_count < WRITES_MEASURED)
        return 0;
    for (size_t i = 0; i < WRITES_MEASURED; i++)
        least = r->write_ms[i] < least ? r->write_ms[i] : least;
    return least;
}

struct raft_fitness raft__fitness(const struct raft *r) {
    uint64_t write_ms = usual_write_ms(r);
    uint64_t waiting_ms = r->handed_count > 0 ? r->now_ms - r->handed[0].handed_ms : 0;
    if (waiting_ms > r->election_timeout_ms / 2 && taken_ms(r, &r->handed[0]) > write_ms)
        write_ms = taken_ms(r, &r->handed[0]); /* it may never end */
    if (r->status.role != RAFT_LEADER && r->status.step_down_reason == RAFT_STEP_DOWN_UNFIT)
        write_ms *= 3; /* so that a disk near the limit does not lead on and off */
    return (struct raft_fitness){.is_full = r->is_full,
                                 .is_damaged = r->is_damaged,
                                 .write_ms = write_ms};
}

/* ---- The others, seen by the leader ---------------------------------------------------------- */

static bool is_unfit(const struct raft_fitness *fitness) {
    return fitness->is_full || fitness->is_damaged;
}

bool raft__is_heard(const struct raft *r, const struct raft_progress *peer) {
    return !peer->is_lost && peer->acked_ms != 0 &&
           r->now_ms <= peer->acked_ms + r->election_timeout_ms;
}

void raft__peer_follow(struct raft *r, struct raft_progress *peer) {
    raft__catch_up_follow(&peer->catch_up, &r->log, peer->match_index, r->now_ms,
                          r->election_timeout_ms);
}

bool raft__is_caught_up(const struct raft *r, const struct raft_progress *peer) {
    if (PLANTED(caught_up_by_count))
        return raft__is_heard(r, peer) && peer->match_index + 1000 >= r->log.last_index;
    return raft__is_heard(r, peer) && peer->state != RAFT_SNAPSHOT &&
           raft__catch_up_is_done(&peer->catch_up, &r->log, r->now_ms, r->election_timeout_ms);
}

static bool is_slow(const struct raft *r, const struct raft_fitness *fitness) {
    return fitness->write_ms > r->election_timeout_ms / SLOW_SHARE;
}

struct candidate {
    const struct raft *r;
    raft_id id;
    struct raft_fitness fitness;
};

/* It has answered a heartbeat, so its fitness is known. */
static bool has_reported(const struct raft *r, const struct raft_progress *peer) {
    return peer && peer->acked_round != 0 && raft__is_heard(r, peer);
}

/* Whether the voter is fitter to lead than the candidate. A voter that this leader does not hear
 * cannot take over from it, but may well take over from another candidate. */
static int fitter_vote(const void *context, raft_id id) {
    const struct candidate *c = context;
    const struct raft_progress *peer = raft__peer(c->r, id);
    const struct raft_fitness other = peer ? peer->fitness : raft__fitness(c->r);
    if (id == c->id || is_unfit(&other) || (c->id == c->r->self && !has_reported(c->r, peer)))
        return -1;
    bool is_faster =
        is_slow(c->r, &c->fitness) && c->fitness.write_ms >= SLOW_FACTOR * other.write_ms;
    return is_unfit(&c->fitness) || is_faster ? 1 : -1;
}

static int storing_vote(const void *context, raft_id id) {
    const struct raft *r = context;
    const struct raft_progress *peer = raft__peer(r, id);
    bool stores = id == r->self ? !r->is_full : has_reported(r, peer) && !peer->fitness.is_full;
    return stores ? 1 : -1;
}

/* A node with a damaged state still stores entries, so it counts for its successor's quorum. */
static bool has_undamaged_successor(const struct raft *r) {
    const struct raft_progress *successor = raft__peer(r, raft_successor(r));
    return has_reported(r, successor) && !is_unfit(&successor->fitness) &&
           raft__quorum_tally(&r->configuration, storing_vote, r) == RAFT_TALLY_WON;
}

bool raft__others_are_fitter(const struct raft *r) {
    const struct candidate self = {r, r->self, raft__fitness(r)};
    if (r->is_damaged)
        return has_undamaged_successor(r);
    return raft__quorum_tally(&r->configuration, fitter_vote, &self) == RAFT_TALLY_WON;
}

bool raft__can_lead(const struct raft *r, const struct raft_progress *peer) {
    const struct candidate c = {r, peer->id, peer->fitness};
    return raft__is_voter(&r->configuration, peer->id) && raft__is_caught_up(r, peer) &&
           !is_unfit(&peer->fitness) &&
           (raft__quorum_tally(&r->configuration, fitter_vote, &c) != RAFT_TALLY_WON ||
            PLANTED(slow_voter_can_lead));
}

/* Fit before unfit, then caught up before behind, then fast before slow. */
static int rank(const struct raft *r, const struct raft_progress *peer) {
    return 8 * raft__can_lead(r, peer) + 4 * !is_unfit(&peer->fitness) +
           2 * raft__is_caught_up(r, peer) + !is_slow(r, &peer->fitness);
}

raft_id raft_successor(const struct raft *r) {
    const struct raft_progress *best = NULL;
    for (size_t i = 0; i < r->peer_count && r->status.role == RAFT_LEADER; i++) {
        const struct raft_progress *peer = &r->peers[i];
        int lead = best ? rank(r, peer) - rank(r, best) : 1;
        if (raft__is_heard(r, peer) && raft__is_voter(&r->configuration, peer->id) &&
            (lead > 0 || (lead == 0 && peer->match_index > best->match_index)))
            best = peer;
    }
    return best ? best->id : 0;
}

/* Slowness has to last for an election timeout. The others' reports are a heartbeat old, and a
 * compaction or a shared disk slows all members at nearly the same time. */
static bool is_offer_due(const struct raft *r) {
    struct raft_fitness own = raft__fitness(r);
    return is_unfit(&own) || own.write_ms > r->election_timeout_ms / 2 ||
           r->now_ms >= r->fit_at_ms + r->election_timeout_ms;
}

void raft__leadership_offer(struct raft *r) {
    if (!raft__others_are_fitter(r)) {
        r->fit_at_ms = r->now_ms;
        return;
    }
    if (r->now_ms < r->offer_after_ms || !is_offer_due(r))
        return;
    raft_id successor = raft_successor(r);
    if (successor == 0 || !raft__is_caught_up(r, raft__peer(r, successor)) ||
        raft__transfer(r, successor) != STATUS_OK)
        return;
    r->is_offered = true;
    r->offer_after_ms = r->now_ms + RETRY_TIMEOUTS * r->election_timeout_ms;
}
