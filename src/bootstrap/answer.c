#include "bootstrap/internal.h"

static void answer(struct bootstrap *f, raft_id to, struct bootstrap_key key,
                   enum bootstrap_kind kind) {
    bootstrap__send(f, to,
                    &(struct bootstrap_content){.kind = kind, .key = key, .floor = f->state.floor});
}

/* Whatever was asked, tell which cluster this node has started, if any. */
static void answer_started(struct bootstrap *f, raft_id to) {
    if (f->state.is_held && f->state.is_started)
        bootstrap__send(f, to,
                        &(struct bootstrap_content){.kind = BOOTSTRAP_STARTED,
                                                    .key = f->state.key,
                                                    .configuration = f->state.configuration});
}

/* This node is a member, does not hold the proposal, and never will (again). So the proposal is
 * dead: either not all members had accepted it, or this node let go of it when it was dead. The
 * exception is a proposal that this node let go of because of a reset. */
static void answer_dead(struct bootstrap *f, raft_id to, struct bootstrap_key key) {
    CHECK(key.number <= f->state.floor || PLANTED(never_accepted_not_durable));
    if (key.number > f->state.reset_floor)
        answer(f, to, key, BOOTSTRAP_DEAD);
    else
        bootstrap__send(f, to, &(struct bootstrap_content){.kind = BOOTSTRAP_LEFT, .key = key});
}

/* A holder has waited too long. A proposal that this node has not accepted by now, it never
 * will. */
static void decline(struct bootstrap *f, raft_id to, struct bootstrap_key key) {
    answer_started(f, to);
    if (key.number > f->state.floor && !PLANTED(never_accepted_not_durable)) {
        f->state.floor = key.number;
        bootstrap__mark(f);
    }
    answer_dead(f, to, key);
}

static bool is_as_expected(const struct bootstrap *f, const struct raft_configuration *c) {
    if (c->count != f->expect || c->members[c->count - 1].rights == RAFT_LEARNER)
        return false;
    for (size_t i = 0; f->has_names && i < c->count; i++) {
        bool is_named = false;
        for (size_t j = 0; j < f->expect; j++)
            is_named |= strcmp(c->members[i].name, f->names[j]) == 0;
        if (!is_named)
            return false;
    }
    return true;
}

static enum bootstrap_reason refusal(const struct bootstrap *f,
                                     const struct raft_configuration *c) {
    struct bootstrap_candidates candidates;
    bootstrap__candidates(f, &candidates);
    if (f->state.is_held && !(PLANTED(accept_two) && f->role == BOOTSTRAP_HOLDING))
        return REASON_HOLDS;
    if (f->cluster_id != 0 || bootstrap__clustered(f))
        return REASON_CLUSTERED;
    if (f->plan.is_set)
        return c->members[0].id == f->plan.proposer ? REASON_NONE : REASON_MEMBERS;
    if (!is_as_expected(f, c))
        return REASON_MEMBERS;
    return bootstrap__is_crowd(f, &candidates) ? REASON_CROWD : REASON_NONE;
}

static void accept(struct bootstrap *f, const struct bootstrap_content *c) {
    struct bootstrap_state *s = &f->state;
    CHECK(c->key.number > s->floor);
    s->is_held = true;
    s->key = c->key;
    s->floor = c->key.number;
    s->promised = (struct bootstrap_ballot){.leader = c->key.proposer};
    s->accepted = (struct bootstrap_ballot){0};
    s->value = VALUE_NONE;
    s->configuration = c->configuration;
    f->held_ms = f->now_ms;
    bootstrap__mark(f);
    bootstrap__become(f, BOOTSTRAP_HOLDING,
                      f->now_ms + bootstrap__random_ms(f, PATIENCE_RETRIES, 2 * PATIENCE_RETRIES));
    f->act_ms = f->now_ms + ASK_RETRIES * f->retry_ms;
}

static void recv_new_proposal(struct bootstrap *f, raft_id from,
                              const struct bootstrap_content *c) {
    if (c->key.number <= f->state.floor) {
        answer_started(f, from);
        answer_dead(f, from, c->key);
        return;
    }
    enum bootstrap_reason reason = refusal(f, &c->configuration);
    if (reason != REASON_NONE) {
        bootstrap__send(f, from,
                        &(struct bootstrap_content){.kind = BOOTSTRAP_REFUSED,
                                                    .key = c->key,
                                                    .reason = reason,
                                                    .floor = f->state.floor});
        return;
    }
    accept(f, c);
    answer(f, from, c->key, BOOTSTRAP_ACCEPTED);
}

/* A request about the proposal that this node holds. */
static void recv_of_held(struct bootstrap *f, raft_id from, const struct bootstrap_content *c) {
    if (f->state.is_started) {
        answer_started(f, from);
        return;
    }
    bool is_ballot = c->kind == BOOTSTRAP_PREPARE || c->kind == BOOTSTRAP_DECIDE;
    if (is_ballot && f->role == BOOTSTRAP_COLLECTING)
        bootstrap__close(f); /* its holders have waited long enough; this tells them */
    else if (c->kind == BOOTSTRAP_PREPARE)
        bootstrap__recv_prepare(f, from, c);
    else if (c->kind == BOOTSTRAP_DECIDE)
        bootstrap__recv_decide(f, from, c);
    else if (c->kind == BOOTSTRAP_PROPOSE)
        answer(f, from, c->key, BOOTSTRAP_ACCEPTED);
}

/* A request about another proposal, of which this node is a member. */
static void recv_of_other(struct bootstrap *f, raft_id from, const struct bootstrap_content *c) {
    if (c->kind == BOOTSTRAP_PROPOSE) {
        recv_new_proposal(f, from, c);
    } else if (c->kind != BOOTSTRAP_ASK) {
        decline(f, from, c->key);
    } else {
        answer_started(f, from);
        if (c->key.number <= f->state.floor)
            answer_dead(f, from, c->key);
    }
}

static void recv_question(struct bootstrap *f, raft_id from, const struct bootstrap_content *c) {
    if (bootstrap__is_held(f, c->key))
        recv_of_held(f, from, c);
    else
        recv_of_other(f, from, c);
}

static void recv_answer(struct bootstrap *f, raft_id from, const struct bootstrap_content *c) {
    switch (c->kind) {
    case BOOTSTRAP_ACCEPTED: bootstrap__accepted(f, from); break;
    case BOOTSTRAP_REFUSED: bootstrap__refused(f, from, c); break;
    case BOOTSTRAP_PROMISE: bootstrap__recv_promise(f, from, c); break;
    case BOOTSTRAP_DECIDED: bootstrap__recv_decided(f, from, c); break;
    case BOOTSTRAP_OVERTAKEN: bootstrap__recv_overtaken(f, c); break;
    case BOOTSTRAP_DEAD: bootstrap__recv_dead(f, c); break;
    case BOOTSTRAP_LEFT: bootstrap__recv_left(f, from); break;
    case BOOTSTRAP_PROPOSE:
    case BOOTSTRAP_ASK:
    case BOOTSTRAP_WHAT:
    case BOOTSTRAP_PREPARE:
    case BOOTSTRAP_DECIDE:
    case BOOTSTRAP_STARTED:
    case BOOTSTRAP_KIND_COUNT: CHECK(false);
    }
}

/* A valid proposal comes from its proposer and names this node. */
static bool proposal_is_for_us(const struct bootstrap *f, raft_id from,
                               const struct bootstrap_content *c) {
    const struct raft_member *self = raft_configuration_find(&c->configuration, f->state.self);
    return c->key.proposer == from && self && strcmp(self->name, f->name) == 0;
}

static bool has_same_members(const struct raft_configuration *a,
                             const struct raft_configuration *b) {
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (a->members[i].id != b->members[i].id ||
            strcmp(a->members[i].name, b->members[i].name) != 0)
            return false;
    return true;
}

/* A correct node never makes two proposals with the same key. */
static bool contradicts_held(const struct bootstrap *f, const struct bootstrap_content *c) {
    return c->configuration.count > 0 && bootstrap__is_held(f, c->key) &&
           !has_same_members(&c->configuration, &f->state.configuration);
}

static void note_number(struct bootstrap *f, const struct bootstrap_content *c) {
    uint64_t number = c->floor > c->key.number ? c->floor : c->key.number;
    if (number > f->seen_number)
        f->seen_number = number;
}

enum status bootstrap__receive(struct bootstrap *f, raft_id from,
                               const struct bootstrap_content *c) {
    if (contradicts_held(f, c) || (c->kind == BOOTSTRAP_PROPOSE && !proposal_is_for_us(f, from, c)))
        return STATUS_INVALID;
    note_number(f, c);
    size_t place = bootstrap__place(f, from);
    if (place < MEMBERS_MAX)
        f->heard_ms[place] = f->now_ms;
    switch (c->kind) {
    case BOOTSTRAP_PROPOSE:
    case BOOTSTRAP_ASK:
    case BOOTSTRAP_PREPARE:
    case BOOTSTRAP_DECIDE: recv_question(f, from, c); break;
    case BOOTSTRAP_WHAT: answer_started(f, from); break;
    case BOOTSTRAP_STARTED: bootstrap__recv_started(f, c); break;
    case BOOTSTRAP_ACCEPTED:
    case BOOTSTRAP_REFUSED:
    case BOOTSTRAP_PROMISE:
    case BOOTSTRAP_DECIDED:
    case BOOTSTRAP_OVERTAKEN:
    case BOOTSTRAP_DEAD:
    case BOOTSTRAP_LEFT:
        if (bootstrap__is_held(f, c->key))
            recv_answer(f, from, c);
        break;
    case BOOTSTRAP_KIND_COUNT: CHECK(false);
    }
    return STATUS_OK;
}
