#include "sim/visitor.h"

#include "sim/sim.h"

/* For so long a change may be under way. */
#define DOUBT_US ((uint64_t)6000000)

#define TEXT(text) \
    { .data = (const uint8_t *)(text), .len = sizeof(text) - 1 }

static const uint8_t token_key[KV_TOKEN_KEY_BYTES] = {1};

static const struct kv_auth_request steps[] = {
    {.change = KV_USER_ADD, .user = TEXT("root")},
    {.change = KV_USER_GRANT, .user = TEXT("root"), .role = TEXT("root")},
    {.change = KV_ROLE_ADD, .role = TEXT("visitor")},
    {.change = KV_ROLE_GRANT,
     .role = TEXT("visitor"),
     .permission = {.kind = KV_READ_WRITE, .span = {.key = TEXT("gate"), .end = TEXT("gatf")}}},
    {.change = KV_USER_ADD, .user = TEXT("ann")},
    {.change = KV_AUTH_ENABLE, .token_key = {token_key, sizeof token_key}},
};
#define STEPS (sizeof steps / sizeof steps[0])

static void act(void *context, void *data, uint64_t tag);
static void take(void *context, uint64_t tag, const struct sim_answer *answer);

static void wait(struct sim_visitor *visitor, uint64_t pause_us) {
    sim_plan(visitor->sim, pause_us, act, visitor, NULL, ++visitor->question);
}

static void ask(struct sim_visitor *visitor, const struct kv_request *request) {
    struct sim *sim = visitor->sim;
    struct sim_call call = {.request = *request,
                            .node =
                                (size_t)sim_random_below(&visitor->random, sim->weather.node_count),
                            .wait_ms = sim_random_between(&visitor->random, 500, 3000),
                            .random = &visitor->random,
                            .answered = take,
                            .context = visitor,
                            .tag = ++visitor->question};
    visitor->asked_us = sim->now_us;
    sim_call_send(sim, &call);
    sim_plan(sim, 1100 * call.wait_ms, act, visitor, NULL, visitor->question);
}

static void change(struct sim_visitor *visitor, const struct kv_auth_request *auth) {
    visitor->is_changing = true;
    visitor->role = SIM_ROLE_UNKNOWN;
    ask(visitor, &(struct kv_request){.operation = KV_AUTH_CHANGE, .auth = *auth});
}

static void change_role(struct sim_visitor *visitor) {
    visitor->is_giving = sim_random_percent(&visitor->random, 50);
    change(visitor,
           &(struct kv_auth_request){.change = visitor->is_giving ? KV_USER_GRANT : KV_USER_REVOKE,
                                     .user = TEXT("ann"),
                                     .role = TEXT("visitor")});
}

/* Deletes what is not there: that takes a permission, and changes nothing. */
static void visit(struct sim_visitor *visitor) {
    bool is_write = sim_random_percent(&visitor->random, 50);
    visitor->is_changing = false;
    ask(visitor, &(struct kv_request){.operation = is_write ? KV_DELETE : KV_GET,
                                      .caller.user = TEXT("ann"),
                                      .key = TEXT("gate-1")});
}

static void act(void *context, void *data, uint64_t tag) {
    struct sim_visitor *visitor = context;
    (void)data;
    if (tag != visitor->question || visitor->sim->is_calm)
        return;
    if (visitor->is_changing && visitor->step == STEPS) /* nothing was heard of the last one */
        visitor->doubt_us = visitor->sim->now_us + DOUBT_US;
    if (visitor->step < STEPS)
        change(visitor, &steps[visitor->step]);
    else if (visitor->role == SIM_ROLE_UNKNOWN || sim_random_percent(&visitor->random, 25))
        change_role(visitor);
    else
        visit(visitor);
}

/* ---- Answers --------------------------------------------------------------------------------- */

/* A first try without an answer may have been applied. */
static bool is_done(const struct sim_answer *answer) {
    return answer->status == STATUS_OK || answer->problem == KV_PROBLEM_USER_EXISTS ||
           answer->problem == KV_PROBLEM_ROLE_EXISTS ||
           answer->problem == KV_PROBLEM_ROLE_NOT_GRANTED;
}

static void check_visit(struct sim_visitor *visitor, const struct sim_answer *answer) {
    bool is_denied = answer->problem == KV_PROBLEM_PERMISSION_DENIED;
    if (visitor->role == SIM_ROLE_TAKEN && answer->status == STATUS_OK)
        sim_fail(visitor->sim, "a visitor was let in after its role was taken away");
    if (visitor->role == SIM_ROLE_GIVEN && is_denied)
        sim_fail(visitor->sim, "a visitor was refused after its role was given");
}

static void take(void *context, uint64_t tag, const struct sim_answer *answer) {
    struct sim_visitor *visitor = context;
    if (tag != visitor->question)
        return;
    if (!visitor->is_changing)
        check_visit(visitor, answer);
    else if (is_done(answer) && visitor->step < STEPS)
        visitor->step++;
    else if (is_done(answer) && visitor->asked_us >= visitor->doubt_us)
        visitor->role = visitor->is_giving ? SIM_ROLE_GIVEN : SIM_ROLE_TAKEN;
    visitor->is_changing = visitor->is_changing && !is_done(answer) && !answer->is_not_applied;
    wait(visitor, sim_random_between(&visitor->random, 5, 200) * 1000);
}

/* ---- Life ------------------------------------------------------------------------------------ */

void sim_visitor_open(struct sim_visitor *visitor, struct sim *sim) {
    *visitor =
        (struct sim_visitor){.sim = sim,
                             .random = sim_random_of(sim->options.seed, SIM_STREAM_VISITORS)};
}

void sim_visitor_start(struct sim_visitor *visitor) {
    wait(visitor, 1000);
}
