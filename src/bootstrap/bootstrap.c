#include "bootstrap/internal.h"

#include "base/deadline.h"
#include "base/mix.h"

#include <stdlib.h>

/* ---- Shared by all files --------------------------------------------------------------------- */

static uint64_t mix(uint64_t a, uint64_t b) {
    return mix_bits(a * MIX_STEP + mix_bits(b + 0x632be59bd9b4e019));
}

uint64_t bootstrap__random_ms(struct bootstrap *f, uint64_t low_retries, uint64_t high_retries) {
    uint64_t span_ms = (high_retries - low_retries) * f->retry_ms;
    return low_retries * f->retry_ms + mix_next(&f->random) % (span_ms + 1);
}

/* As random as the proposer's identity, and different for each of its numbers. */
uint64_t bootstrap__cluster_id(struct bootstrap_key key) {
    uint64_t cluster_id = mix(key.proposer, key.number);
    return cluster_id != 0 ? cluster_id : 1;
}

void bootstrap__mark(struct bootstrap *f) {
    f->version++;
}

bool bootstrap__is_held(const struct bootstrap *f, struct bootstrap_key key) {
    return f->state.is_held && f->state.key.proposer == key.proposer &&
           f->state.key.number == key.number;
}

size_t bootstrap__place(const struct bootstrap *f, raft_id id) {
    for (size_t i = 0; f->state.is_held && i < f->state.configuration.count; i++)
        if (f->state.configuration.members[i].id == id)
            return i;
    return MEMBERS_MAX;
}

bool bootstrap__is_witness(const struct bootstrap *f) {
    size_t place = bootstrap__place(f, f->state.self);
    return place < MEMBERS_MAX && f->state.configuration.members[place].rights == RAFT_LEARNER;
}

bool bootstrap__is_majority(const struct bootstrap *f, uint32_t members) {
    return 2 * (size_t)__builtin_popcount(members) > f->state.configuration.count;
}

void bootstrap__become(struct bootstrap *f, enum bootstrap_role role, uint64_t limit_ms) {
    f->role = role;
    f->limit_ms = limit_ms;
    f->act_ms = f->now_ms + ASK_RETRIES * f->retry_ms;
    f->answered = 0;
    if (role != BOOTSTRAP_IDLE)
        return;
    f->left = 0;
    memset(f->reasons, 0, sizeof f->reasons);
    memset(f->heard_ms, 0, sizeof f->heard_ms);
}

/* Messages that a planted bug sends before the state is durable. */
static bool is_hasty(enum bootstrap_kind kind) {
    return (kind == BOOTSTRAP_DECIDE && PLANTED(decide_before_durable)) ||
           (kind == BOOTSTRAP_ACCEPTED && PLANTED(accept_before_durable)) ||
           (kind == BOOTSTRAP_PROMISE && PLANTED(promise_before_durable)) ||
           (kind == BOOTSTRAP_DECIDED && PLANTED(decided_before_durable)) ||
           (kind == BOOTSTRAP_DEAD && PLANTED(dead_before_durable));
}

void bootstrap__send(struct bootstrap *f, raft_id to, const struct bootstrap_content *content) {
    CHECK(to != f->state.self);
    if (f->queue_count == BOOTSTRAP_MESSAGES_MAX)
        return;
    struct bootstrap_queued *queued = &f->queue[f->queue_count++];
    queued->to = to;
    queued->is_offered = false;
    queued->version = is_hasty(content->kind) ? 0 : f->version;
    queued->len = bootstrap__content_encode(content, queued->bytes);
}

void bootstrap__send_members(struct bootstrap *f, uint32_t except,
                             const struct bootstrap_content *content) {
    for (size_t i = 0; i < f->state.configuration.count; i++) {
        raft_id id = f->state.configuration.members[i].id;
        if (id != f->state.self && !((except >> i) & 1))
            bootstrap__send(f, id, content);
    }
}

/* ---- Making one ------------------------------------------------------------------------------ */

static bool name_is_sound(const char *name) {
    return name && name[0] != '\0' && strnlen(name, NAME_BYTES_MAX) < NAME_BYTES_MAX;
}

static bool names_are_sound(const struct bootstrap_config *config) {
    bool has_self = false;
    if (config->name_count < 1 || config->name_count > MEMBERS_MAX)
        return false;
    for (size_t i = 0; i < config->name_count; i++) {
        if (!name_is_sound(config->names[i]))
            return false;
        has_self |= strcmp(config->names[i], config->name) == 0;
        for (size_t j = 0; j < i; j++)
            if (strcmp(config->names[i], config->names[j]) == 0)
                return false;
    }
    return has_self;
}

static bool config_is_sound(const struct bootstrap_config *config) {
    if (config->self == 0 || !name_is_sound(config->name) || config->retry_ms < 10 ||
        config->retry_ms > 60000)
        return false;
    if (config->names)
        return names_are_sound(config);
    return config->expect >= 1 && config->expect <= MEMBERS_MAX;
}

static enum status load_state(const struct bootstrap_config *config,
                              struct bootstrap_state *state) {
    *state = (struct bootstrap_state){.self = config->self};
    if (config->record.len == 0)
        return STATUS_OK;
    enum status status = bootstrap__state_decode(config->record, state);
    if (status == STATUS_OK && state->self != config->self)
        return STATUS_CORRUPT;
    return status;
}

/* Whether the record and the store agree. The store's cluster is the one that this node started, or
 * the one that it dropped since, or it was joined, and then no proposal is held. */
static bool fits_store(const struct bootstrap_state *state, uint64_t cluster_id) {
    if (cluster_id == 0 || !state->is_held || cluster_id == state->dropped_cluster)
        return true;
    return state->is_started && bootstrap__cluster_id(state->key) == cluster_id;
}

static void take_config(struct bootstrap *f, const struct bootstrap_config *config) {
    memcpy(f->name, config->name, strlen(config->name));
    f->has_names = config->names != NULL;
    f->expect = f->has_names ? config->name_count : config->expect;
    for (size_t i = 0; f->has_names && i < f->expect; i++)
        memcpy(f->names[i], config->names[i], strlen(config->names[i]));
    f->retry_ms = config->retry_ms;
    f->start_ms = f->held_ms = f->now_ms = config->now_ms;
    f->random = mix(config->seed, config->self);
    f->cluster_id = config->cluster_id;
    f->has_committed =
        config->cluster_id != 0 && (config->has_committed || bootstrap__is_witness(f));
    f->told.cluster_id = config->cluster_id;
    if (config->cluster_id != 0)
        f->told.kind = f->state.is_started ? BOOTSTRAP_FOUND : BOOTSTRAP_JOIN;
}

/* Continue with the held proposal after a restart. If it is this node's own, the acceptances so far
 * are forgotten, so it is closed. */
static void resume(struct bootstrap *f) {
    const struct bootstrap_state *s = &f->state;
    bool was_collecting = s->key.proposer == s->self && s->value == VALUE_NONE;
    bootstrap__become(f, BOOTSTRAP_IDLE, UINT64_MAX);
    if (!s->is_held)
        return;
    if (s->is_started)
        bootstrap__become(f, BOOTSTRAP_STARTING, UINT64_MAX);
    else if (was_collecting)
        bootstrap__close(f);
    else
        bootstrap__become(f, BOOTSTRAP_HOLDING,
                          f->now_ms +
                              bootstrap__random_ms(f, PATIENCE_RETRIES, 2 * PATIENCE_RETRIES));
    f->act_ms = f->now_ms;
}

static void reconsider(struct bootstrap *f) {
    struct bootstrap_candidates candidates;
    bootstrap__candidates(f, &candidates);
    bool was_eligible = f->is_eligible;
    f->is_eligible = bootstrap__is_eligible(f, &candidates);
    if (!f->is_eligible)
        return;
    uint64_t choice = 0;
    struct raft_configuration members;
    bootstrap__choose_members(f, &members);
    for (size_t i = 0; i < members.count; i++)
        choice = mix(choice, members.members[i].id);
    uint64_t settled_ms = f->now_ms + (f->has_names ? 0 : SETTLE_RETRIES * f->retry_ms);
    if ((!was_eligible || choice != f->choice) && f->propose_ms < settled_ms)
        f->propose_ms = settled_ms;
    f->choice = choice;
}

enum status bootstrap_new(const struct bootstrap_config *config, struct bootstrap **ret_f) {
    struct bootstrap_state state;
    if (!config_is_sound(config))
        return STATUS_INVALID;
    enum status status = load_state(config, &state);
    if (status != STATUS_OK)
        return status;
    if (!fits_store(&state, config->cluster_id))
        return STATUS_INVALID;
    struct bootstrap *f = calloc(1, sizeof *f);
    if (!f)
        return STATUS_NO_MEMORY;
    f->state = state;
    take_config(f, config);
    resume(f);
    reconsider(f);
    *ret_f = f;
    return STATUS_OK;
}

void bootstrap_free(struct bootstrap *f) {
    free(f);
}

/* ---- Events in ------------------------------------------------------------------------------- */

static void act(struct bootstrap *f) {
    switch (f->role) {
    case BOOTSTRAP_IDLE: break;
    case BOOTSTRAP_COLLECTING: bootstrap__collect_again(f); break;
    case BOOTSTRAP_HOLDING:
    case BOOTSTRAP_STARTING: bootstrap__ask(f); break;
    case BOOTSTRAP_PREPARING:
    case BOOTSTRAP_DECIDING: bootstrap__ballot_again(f); break;
    }
}

static void run_out(struct bootstrap *f) {
    switch (f->role) {
    case BOOTSTRAP_IDLE:
    case BOOTSTRAP_STARTING: break;
    case BOOTSTRAP_COLLECTING: bootstrap__close(f); break;
    case BOOTSTRAP_HOLDING:
        if (PLANTED(let_go_in_silence)) {
            bootstrap__close(f);
            break;
        }
        bootstrap__prepare(f);
        break;
    case BOOTSTRAP_PREPARING:
    case BOOTSTRAP_DECIDING: bootstrap__prepare(f); break;
    }
}

/* A started cluster with a committed entry has nothing left to ask. */
static bool is_at_rest(const struct bootstrap *f) {
    return f->role == BOOTSTRAP_IDLE || (f->role == BOOTSTRAP_STARTING && f->has_committed);
}

static void fire(struct bootstrap *f) {
    if (f->is_eligible && f->now_ms >= f->propose_ms)
        bootstrap__propose(f);
    else if (f->now_ms >= f->limit_ms)
        run_out(f);
    else if (!is_at_rest(f) && f->now_ms >= f->act_ms)
        act(f);
}

static enum status receive(struct bootstrap *f, raft_id from, struct bytes bytes) {
    struct bootstrap_content content;
    enum status status = bootstrap__content_decode(bytes, &content);
    if (status != STATUS_OK)
        return status;
    if (from == 0 || from == f->state.self)
        return STATUS_INVALID;
    return bootstrap__receive(f, from, &content);
}

static enum status note_durable(struct bootstrap *f, uint64_t number) {
    if (number == 0 || number != f->in_flight)
        return STATUS_STALE;
    f->durable = number;
    f->in_flight = 0;
    return STATUS_OK;
}

/* ---- Ready out ------------------------------------------------------------------------------- */

static bool is_all_durable(const struct bootstrap *f) {
    return f->version == f->durable;
}

static struct bootstrap_decision found(const struct bootstrap *f) {
    uint64_t cluster_id = bootstrap__cluster_id(f->state.key);
    struct raft_configuration voters = f->state.configuration;
    if (bootstrap__is_witness(f))
        return (struct bootstrap_decision){.kind = BOOTSTRAP_JOIN, .cluster_id = cluster_id};
    while (voters.members[voters.count - 1].rights == RAFT_LEARNER)
        voters.count--;
    return (struct bootstrap_decision){BOOTSTRAP_FOUND, cluster_id, voters};
}

static struct bootstrap_decision decision_of_member(const struct bootstrap *f) {
    bool is_its = f->state.is_started && bootstrap__cluster_id(f->state.key) == f->cluster_id;
    if (is_its || f->cluster_id != f->state.dropped_cluster || !is_all_durable(f))
        return f->told;
    return (struct bootstrap_decision){.kind = BOOTSTRAP_DROP, .cluster_id = f->cluster_id};
}

static struct bootstrap_decision decide(const struct bootstrap *f) {
    if (f->cluster_id != 0)
        return decision_of_member(f);
    if (f->state.is_started && (is_all_durable(f) || PLANTED(bootstrap_before_durable)))
        return found(f);
    uint64_t joinable = bootstrap__joinable(f);
    if (joinable == 0 || f->state.is_held || !is_all_durable(f))
        return (struct bootstrap_decision){.kind = BOOTSTRAP_WAIT};
    return (struct bootstrap_decision){.kind = BOOTSTRAP_JOIN, .cluster_id = joinable};
}

static bool is_told(const struct bootstrap *f, const struct bootstrap_decision *decision) {
    return f->told.kind == decision->kind && f->told.cluster_id == decision->cluster_id;
}

static size_t offer_queued(struct bootstrap *f) {
    size_t count = 0;
    for (size_t i = 0; i < f->queue_count; i++) {
        struct bootstrap_queued *queued = &f->queue[i];
        queued->is_offered = queued->version <= f->durable;
        if (queued->is_offered)
            f->messages[count++] =
                (struct bootstrap_message){.to = queued->to,
                                           .bytes = bytes_of(queued->bytes, queued->len)};
    }
    return count;
}

void bootstrap_ready(struct bootstrap *f, struct bootstrap_ready *ret_ready) {
    f->offered = f->version != f->durable && f->in_flight == 0 ? f->version : 0;
    f->telling = decide(f);
    f->is_telling = !is_told(f, &f->telling);
    *ret_ready = (struct bootstrap_ready){.messages = f->messages,
                                          .message_count = offer_queued(f),
                                          .has_record = f->offered != 0,
                                          .has_decision = f->is_telling};
    if (ret_ready->has_decision)
        ret_ready->decision = f->telling;
    if (ret_ready->has_record)
        ret_ready->record = (struct bootstrap_record){
            .number = f->offered,
            .bytes = bytes_of(f->record, bootstrap__state_encode(&f->state, f->record))};
}

static void drop_offered(struct bootstrap *f) {
    size_t kept = 0;
    for (size_t i = 0; i < f->queue_count; i++)
        if (!f->queue[i].is_offered) {
            if (kept != i)
                f->queue[kept] = f->queue[i];
            kept++;
        }
    f->queue_count = kept;
}

/* The store carries out the decision. If the process ends before that, the decision is told
 * again. */
static void note_told(struct bootstrap *f) {
    f->told = f->telling;
    switch (f->told.kind) {
    case BOOTSTRAP_WAIT:
    case BOOTSTRAP_JOIN: break;
    case BOOTSTRAP_FOUND: f->cluster_id = f->told.cluster_id; break;
    case BOOTSTRAP_DROP:
        f->cluster_id = 0;
        f->has_committed = false;
        f->state.dropped_cluster = 0; /* it may join that cluster later */
        bootstrap__mark(f);
        break;
    }
    reconsider(f);
}

void bootstrap_advance(struct bootstrap *f) {
    drop_offered(f);
    if (f->offered != 0)
        f->in_flight = f->offered;
    f->offered = 0;
    if (f->is_telling)
        note_told(f);
    f->is_telling = false;
}

/* ---- Stepping -------------------------------------------------------------------------------- */

static enum status join(struct bootstrap *f, uint64_t cluster_id) {
    struct bootstrap_decision decision = decide(f);
    if (f->cluster_id != 0 || decision.kind != BOOTSTRAP_JOIN ||
        decision.cluster_id != cluster_id || !is_told(f, &decision))
        return STATUS_BUSY;
    f->cluster_id = cluster_id;
    f->has_committed = f->state.is_started; /* a witness, and only such clusters invite */
    return STATUS_OK;
}

static void note_committed(struct bootstrap *f) {
    if (f->state.is_started && f->cluster_id == bootstrap__cluster_id(f->state.key))
        f->has_committed = true;
}

static enum status dispatch(struct bootstrap *f, const struct bootstrap_event *event) {
    switch (event->kind) {
    case BOOTSTRAP_EVENT_TIMEOUT: fire(f); break;
    case BOOTSTRAP_EVENT_CONNECTED: return bootstrap__connected(f, &event->connected);
    case BOOTSTRAP_EVENT_DISCONNECTED: bootstrap__disconnected(f, event->disconnected); break;
    case BOOTSTRAP_EVENT_RECEIVE: return receive(f, event->receive.from, event->receive.bytes);
    case BOOTSTRAP_EVENT_DURABLE: return note_durable(f, event->durable);
    case BOOTSTRAP_EVENT_COMMITTED: note_committed(f); break;
    case BOOTSTRAP_EVENT_JOINED: return join(f, event->cluster_id);
    case BOOTSTRAP_EVENT_PLAN: f->plan = *event->plan; break;
    case BOOTSTRAP_EVENT_RESET: return bootstrap__reset(f);
    }
    return STATUS_OK;
}

/* Invariants after each step. */
static void check(const struct bootstrap *f) {
    const struct bootstrap_state *s = &f->state;
    CHECK((f->role == BOOTSTRAP_IDLE) == !s->is_held);
    CHECK((f->role == BOOTSTRAP_STARTING) == s->is_started);
    CHECK(!s->is_held || (s->key.number <= s->floor && bootstrap__place(f, s->self) < MEMBERS_MAX));
    CHECK(s->reset_floor <= s->floor);
    CHECK(f->role != BOOTSTRAP_COLLECTING ||
          (s->key.proposer == s->self && s->value == VALUE_NONE));
    CHECK(f->in_flight <= f->version && f->durable <= f->version);
}

enum status bootstrap_step(struct bootstrap *f, const struct bootstrap_event *event) {
    if (event->now_ms > f->now_ms)
        f->now_ms = event->now_ms;
    enum status status = dispatch(f, event);
    bootstrap__count_gone(f);
    reconsider(f);
    check(f);
    return status;
}

uint64_t bootstrap_deadline_ms(const struct bootstrap *f) {
    if (f->is_eligible)
        return f->propose_ms;
    if (is_at_rest(f))
        return UINT64_MAX;
    return earliest(f->act_ms, f->limit_ms);
}
