#include "bootstrap/internal.h"

static void tell_members(struct bootstrap *f, enum bootstrap_kind kind) {
    struct bootstrap_content c = {.kind = kind, .key = f->state.key};
    if (kind == BOOTSTRAP_STARTED)
        c.configuration = f->state.configuration;
    else
        c.floor = f->state.floor;
    bootstrap__send_members(f, 0, &c);
}

/* "Start" was chosen, which is final. Only the loss of half of the members can still end the
 * cluster. */
void bootstrap__become_started(struct bootstrap *f) {
    CHECK(f->state.is_held && !f->state.is_started);
    f->state.is_started = true;
    bootstrap__mark(f);
    bootstrap__become(f, BOOTSTRAP_STARTING, UINT64_MAX);
    tell_members(f, BOOTSTRAP_STARTED);
}

static void let_go(struct bootstrap *f) {
    struct bootstrap_state *s = &f->state;
    CHECK(s->is_held && s->floor >= s->key.number);
    if (s->is_started && !bootstrap__is_witness(f))
        s->dropped_cluster = bootstrap__cluster_id(s->key);
    s->is_held = s->is_started = false;
    s->key = (struct bootstrap_key){0};
    bootstrap__mark(f);
    bootstrap__become(f, BOOTSTRAP_IDLE, UINT64_MAX);
    f->propose_ms = f->now_ms + bootstrap__random_ms(f, 1, 6);
}

void bootstrap__close(struct bootstrap *f) {
    bootstrap__mark(f); /* first, so that the messages wait until the new state is durable */
    tell_members(f, BOOTSTRAP_DEAD);
    let_go(f);
}

enum status bootstrap__reset(struct bootstrap *f) {
    struct bootstrap_state *s = &f->state;
    bool is_started = s->is_held && s->is_started;
    if (f->has_committed || (f->cluster_id != 0 && !is_started))
        return STATUS_PRECONDITION;
    if (!s->is_held)
        return STATUS_OK;
    s->reset_floor = s->floor;
    bootstrap__mark(f);
    tell_members(f, BOOTSTRAP_LEFT);
    let_go(f);
    return STATUS_OK;
}

void bootstrap__ask(struct bootstrap *f) {
    f->act_ms = f->now_ms + ASK_RETRIES * f->retry_ms;
    bootstrap__send_members(f, 0,
                            &(struct bootstrap_content){.kind = BOOTSTRAP_ASK,
                                                        .key = f->state.key});
    bootstrap__ask_others(f);
}

void bootstrap__ask_others(struct bootstrap *f) {
    struct bootstrap_content c = {.kind = BOOTSTRAP_WHAT, .key = f->state.key};
    for (size_t i = 0; i < f->node_count; i++) {
        const struct bootstrap_known *s = &f->nodes[i];
        if (s->is_connected && s->cluster_id != 0 && bootstrap__place(f, s->id) == MEMBERS_MAX)
            bootstrap__send(f, s->id, &c);
    }
}

/* A started cluster with a committed entry is never dropped. Half of its members may be lost, but
 * the rest holds somebody's data. */
static bool may_drop(const struct bootstrap *f) {
    return f->state.is_held &&
           !(f->state.is_started && f->has_committed && !PLANTED(drop_committed));
}

/* A witness may change its identity as it joins, so its absence says nothing about the cluster. But
 * one of two voters that has not started knows that nothing was committed. It may give up when the
 * ballots can have no majority. */
void bootstrap__count_gone(struct bootstrap *f) {
    if (!may_drop(f))
        return;
    const struct raft_configuration *configuration = &f->state.configuration;
    size_t gone = 0, voters = 0, gone_voters = 0;
    for (size_t i = 0; i < configuration->count; i++) {
        const struct raft_member *member = &configuration->members[i];
        uint64_t since_ms = f->heard_ms[i] > f->held_ms ? f->heard_ms[i] : f->held_ms;
        bool is_gone =
            ((f->left >> i) & 1) || bootstrap__was_wiped(f, member->id, member->name, since_ms);
        gone += is_gone;
        voters += member->rights != RAFT_LEARNER;
        gone_voters += is_gone && member->rights != RAFT_LEARNER;
    }
    bool is_needed = !f->state.is_started && !bootstrap__is_witness(f) && voters <= 2;
    if (2 * gone_voters >= voters || (is_needed && 2 * gone >= configuration->count) ||
        (PLANTED(drop_when_one_is_gone) && gone > 0))
        bootstrap__close(f);
}

static bool shares_member(const struct raft_configuration *a, const struct raft_configuration *b) {
    for (size_t i = 0; i < a->count; i++)
        if (raft_configuration_find(b, a->members[i].id))
            return true;
    return false;
}

/* Whether another started cluster proves that the held proposal is dead. It does if it has a higher
 * number and a member of the held one: that member has let go of the held proposal or never
 * accepted it. With a lower number it proves nothing: it may be a late message about a cluster that
 * was dropped before the held proposal was made. */
static bool proves_dead(const struct bootstrap_state *s, const struct bootstrap_content *c) {
    return (c->key.number >= s->key.number || PLANTED(late_news)) &&
           shares_member(&s->configuration, &c->configuration);
}

void bootstrap__recv_started(struct bootstrap *f, const struct bootstrap_content *c) {
    const struct bootstrap_state *s = &f->state;
    if (!s->is_held || s->is_started)
        return;
    if (bootstrap__is_held(f, c->key))
        bootstrap__become_started(f);
    else if (proves_dead(s, c))
        bootstrap__close(f);
}

void bootstrap__recv_dead(struct bootstrap *f, const struct bootstrap_content *c) {
    if (bootstrap__is_held(f, c->key) && may_drop(f))
        bootstrap__close(f);
}

void bootstrap__recv_left(struct bootstrap *f, raft_id from) {
    size_t place = bootstrap__place(f, from);
    if (place == MEMBERS_MAX)
        return;
    f->left |= 1U << place;
    bootstrap__count_gone(f);
}
