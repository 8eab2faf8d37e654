#include "raft/raft.h"

#include "base/deadline.h"
#include "raft/internal.h"

#include <stdlib.h>

static bool log_is_valid(const struct raft_config *config) {
    if ((config->run_count > 0) != (config->last_index > config->cut_index) ||
        config->run_count > RAFT_RUNS_MAX || config->configuration.index > config->last_index ||
        config->configuration_before.index > config->configuration.index)
        return false;
    raft_index from = config->cut_index + 1;
    raft_term term = config->cut_term;
    for (size_t i = 0; i < config->run_count; i++) {
        const struct raft_term_run *run = &config->runs[i];
        bool is_in_place = i == 0 ? run->first == from : run->first >= from;
        if (!is_in_place || run->first > config->last_index || run->term < term)
            return false;
        from = run->first + 1;
        term = run->term;
    }
    return term <= config->hard.term;
}

static bool config_is_valid(const struct raft_config *config) {
    return log_is_valid(config) && config->self != 0 &&
           config->cut_index <= config->applied_index &&
           config->applied_index <= config->last_index &&
           config->commit_index <= config->last_index && config->election_timeout_ms > 0 &&
           config->heartbeat_ms > 0 && config->heartbeat_ms <= config->election_timeout_ms;
}

static bool is_sole_voter(const struct raft *r) {
    for (size_t i = 0; i < r->configuration.count; i++) {
        const struct raft_member *member = &r->configuration.members[i];
        if (member->id != r->self && member->rights != RAFT_LEARNER)
            return false;
    }
    return raft__is_voter(&r->configuration, r->self);
}

/* The term of the newest configuration's entry, or an upper bound: if the entry was cut, the term
 * of the last entry cut. */
static raft_term configured_term(const struct raft *r, const struct raft_config *config) {
    raft_index index = r->configuration.index;
    if (config->configuration_term != 0)
        return config->configuration_term;
    if (index == 0)
        return 0;
    return index < r->log.cut_index ? r->log.cut_term : raft__log_term(&r->log, index);
}

/* A leader's lease depends on the silence of its voters (thesis 6.4.1). So a node that starts must
 * not help to elect another leader within one election timeout. Two kinds of node need not wait, as
 * there is no other leader whose lease they could break:
 *
 * - A sole voter that was itself the last leader it knew. Its vote for itself does not prove that
 *   it won. It must have been the only voter already when its term began.
 * - A sole voter that bootstrapped its cluster alone and is still in the bootstrap's term, which
 *   has no leader. */
static uint64_t silence_ms(const struct raft *r, const struct raft_config *config) {
    bool has_led_alone = is_sole_voter(r) && config->hard.vote == r->self &&
                         configured_term(r, config) < config->hard.term;
    bool has_bootstrapped_alone =
        is_sole_voter(r) && config->hard.term == 1 && r->configuration.index == 1;
    bool is_free = has_led_alone || has_bootstrapped_alone || PLANTED(no_silence);
    return is_free ? 0 : config->silence_ms;
}

/* The first timeouts of a member that has just bootstrapped its cluster, from T/16 on. */
#define SHORT_TIMEOUTS 4

/* The bootstrap's entry follows the state that the cluster starts with, which may be restored. */
static bool has_just_bootstrapped(const struct raft_config *config) {
    return config->silence_ms == 0 && config->last_index == config->cut_index + 1 &&
           config->configuration.index == config->last_index &&
           config->hard.term == config->cut_term + 1;
}

static void init(struct raft *r, const struct raft_config *config) {
    bool is_recorded = config->commit_index > config->applied_index && !PLANTED(forget_commit);
    raft_index commit_index = is_recorded ? config->commit_index : config->applied_index;
    r->self = config->self;
    r->election_timeout_ms = config->election_timeout_ms;
    r->heartbeat_ms = config->heartbeat_ms;
    r->has_lease_reads = config->has_lease_reads;
    r->random = config->seed;
    r->now_ms = config->now_ms;
    r->hard = config->hard;
    r->configuration = config->configuration;
    r->configuration_before = config->configuration_before;
    r->handed_index = config->last_index;
    r->durable_term = config->hard.term;
    r->status = (struct raft_status){
        .role = RAFT_FOLLOWER,
        .term = config->hard.term,
        .last_index = config->last_index,
        .last_term = raft__log_last_term(&r->log),
        .durable_index = config->last_index,
        .commit_index = commit_index,
        .is_member = raft_configuration_find(&config->configuration, config->self) != NULL,
    };
    r->matched_index = commit_index;
    r->silent_until_ms = config->now_ms + silence_ms(r, config);
    r->read_salt = raft__random(r) | (uint64_t)1 << 63; /* no token on the wire is 0 */
    r->short_timeouts = has_just_bootstrapped(config) ? SHORT_TIMEOUTS : 0;
    raft__election_timer_reset(r);
    bool is_alone = r->configuration.count == 1 || PLANTED(forget_learners);
    if (r->silent_until_ms == config->now_ms && is_alone)
        r->election_deadline_ms =
            config->now_ms; /* nobody to wait for, and nobody has a read lease */
}

enum status raft_new(const struct raft_config *config, struct raft **ret_raft) {
    if (!config_is_valid(config))
        return STATUS_INVALID;
    struct raft *r = calloc(1, sizeof *r);
    if (!r || raft__log_init(&r->log, config) != STATUS_OK) {
        raft_free(r);
        return STATUS_NO_MEMORY;
    }
    init(r, config);
    raft_check(r);
    *ret_raft = r;
    return STATUS_OK;
}

void raft_free(struct raft *r) {
    if (!r)
        return;
    raft__log_close(&r->log);
    free(r);
}

static void take_holders(struct raft *r, const struct raft_event *event) {
    CHECK(event->holders.count <= MEMBERS_MAX);
    r->holder_count = event->holders.count;
    r->division = event->holders.division;
    for (size_t i = 0; i < r->holder_count; i++)
        r->holders[i] = event->holders.list[i];
}

/* A member that cannot write would keep the leader waiting, so it gives back its read lease. */
static void take_fitness(struct raft *r, const struct raft_event *event) {
    r->is_full = event->fitness.is_full;
    r->is_damaged = event->fitness.is_damaged;
    if (r->is_full || r->is_damaged)
        raft__lease_give_back(r);
}

static enum status step(struct raft *r, const struct raft_event *event) {
    switch (event->kind) {
    case RAFT_EVENT_TIMEOUT: raft__timeout(r); return STATUS_OK;
    case RAFT_EVENT_RECEIVE: return raft__receive(r, event->message);
    case RAFT_EVENT_PROPOSE: return raft__propose(r, event);
    case RAFT_EVENT_CONFIGURE: return raft__configure(r, event->target);
    case RAFT_EVENT_TRANSFER: return raft__transfer(r, event->transferee);
    case RAFT_EVENT_READ: return raft__read(r, event);
    case RAFT_EVENT_DURABLE: return raft__batch_durable(r, event);
    case RAFT_EVENT_DELAYED: raft__batch_delayed(r, event); return STATUS_OK;
    case RAFT_EVENT_FITNESS: take_fitness(r, event); return STATUS_OK;
    case RAFT_EVENT_COMMITTED:
        raft__committed_in(r, event->committed.index, event->committed.term);
        return STATUS_OK;
    case RAFT_EVENT_CUT: raft__cut(r, event->cut_index); return STATUS_OK;
    case RAFT_EVENT_PEER_LOST: raft__peer_lost(r, event->lost_peer); return STATUS_OK;
    case RAFT_EVENT_PEER_FOUND: raft__peer_found(r); return STATUS_OK;
    case RAFT_EVENT_SNAPSHOT_SENT: raft__snapshot_sent(r, event); return STATUS_OK;
    case RAFT_EVENT_INSTALLED: return raft__installed(r, event);
    case RAFT_EVENT_HOLDERS: take_holders(r, event); return STATUS_OK;
    case RAFT_EVENT_PLANS: r->plans = event->plans; return STATUS_OK;
    case RAFT_EVENT_STOP:
        r->is_stopping = true;
        raft__lease_give_back(r);
        return STATUS_OK;
    }
    CHECK(!"an event of a known kind");
    return STATUS_INVALID;
}

enum status raft_step(struct raft *r, const struct raft_event *event) {
    CHECK(!r->is_ready_made);
    CHECK(event->now_ms >= r->now_ms);
    r->now_ms = event->now_ms;
    r->accepted = (struct raft_accepted){.own = r->own};
    enum status status = step(r, event);
    r->status.last_index = r->log.last_index;
    r->status.last_term = raft__log_last_term(&r->log);
    raft_check(r);
    return status;
}

const struct raft_accepted *raft_accepted(const struct raft *r) {
    return &r->accepted;
}

static raft_index apply_to(const struct raft *r) {
    const struct raft_status *s = &r->status;
    if (PLANTED(apply_before_durable))
        return s->commit_index;
    return s->commit_index < s->durable_index ? s->commit_index : s->durable_index;
}

/* Decided here and not in raft_step(), so that many events make one heartbeat round and few
 * appends. */
static void make_ready(struct raft *r) {
    if (r->is_ready_made)
        return;
    raft__reads_pump(r);
    raft__transfer_pursue(r);
    if (r->wants_round)
        raft__round_send(r);
    raft__replicate(r);
    r->ready = (struct raft_ready){
        .messages = r->out,
        .message_count = r->out_count,
        .apply_to = apply_to(r),
        .reads = r->reads,
        .read_count = r->read_count,
        .snapshots = r->snapshots,
        .snapshot_count = r->snapshot_count,
    };
    r->ready.has_batch = raft__next_batch(r, &r->ready.batch);
    r->is_ready_made = true;
}

void raft_ready(struct raft *r, uint64_t now_ms, struct raft_ready *ret_ready) {
    CHECK(now_ms >= r->now_ms);
    r->now_ms = now_ms;
    make_ready(r);
    *ret_ready = r->ready;
}

void raft_advance(struct raft *r) {
    CHECK(r->is_ready_made);
    if (r->ready.has_batch)
        raft__batch_handed(r, &r->ready.batch);
    r->out_count = 0;
    r->read_count = 0;
    r->snapshot_count = 0;
    r->is_ready_made = false;
    raft_check(r);
}

bool raft_has_work(const struct raft *r) {
    struct raft_batch batch;
    if (r->out_count > 0 || r->read_count > 0 || r->snapshot_count > 0 || r->wants_round)
        return true;
    return raft__next_batch(r, &batch) || raft__replication_is_due(r) ||
           raft__reads_deadline_ms(r) <= r->now_ms || raft__timeout_now_is_due(r);
}

uint64_t raft_deadline_ms(const struct raft *r) {
    uint64_t deadline = earliest(r->election_deadline_ms, raft__early_pre_vote_ms(r));
    if (r->status.role == RAFT_LEADER)
        deadline = earliest(r->heartbeat_deadline_ms, raft__grants_deadline_ms(r));
    deadline = earliest(deadline, raft__lease_ask_ms(r));
    if (r->transferee != 0)
        deadline = earliest(deadline, r->transfer_deadline_ms);
    return earliest(deadline, raft__reads_deadline_ms(r));
}

const struct raft_status *raft_status(const struct raft *r) {
    return &r->status;
}

const struct raft_configuration *raft_configuration(const struct raft *r) {
    return &r->configuration;
}

bool raft_peer_status(const struct raft *r, raft_id id, struct raft_peer_status *ret_status) {
    const struct raft_progress *peer = raft__peer(r, id);
    if (!peer)
        return false;
    *ret_status = (struct raft_peer_status){.id = id,
                                            .is_voter = raft__is_voter(&r->configuration, id),
                                            .is_heard = raft__is_heard(r, peer),
                                            .is_caught_up = raft__is_caught_up(r, peer),
                                            .can_lead = raft__can_lead(r, peer),
                                            .state = peer->state,
                                            .match_index = peer->match_index,
                                            .next_index = peer->next_index,
                                            .in_flight = peer->window_count,
                                            .in_flight_bytes = peer->window_bytes,
                                            .acked_ms = peer->acked_ms,
                                            .fitness = peer->fitness};
    ret_status->is_awaited = peer->is_inherited && peer->match_index < r->noop_index &&
                             r->now_ms < r->elected_ms + r->election_timeout_ms;
    raft__grant_describe(r, id, ret_status);
    return true;
}
