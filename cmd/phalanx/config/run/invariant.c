#include "phalanx/config/run/invariant.h"

#include "base/check.h"

/* What can be true of a machine. */
enum fact {
    CURRENT = 1 << 0, /* these five: it has those values */
    FOUND = 1 << 1,
    FALLBACK = 1 << 2,
    BEFORE_TRIAL = 1 << 3,
    FAILED = 1 << 4,
    PROBATION = 1 << 5, /* two crashes would take the last yes back */
    FAILING = 1 << 6,   /* the program has failed its check with the values of before any trial */
    YES = 1 << 7,       /* these two: a verdict that the cluster has yet to hear */
    NO = 1 << 8,
};

constexpr unsigned VERDICT = YES | NO;

/* The ways out of a state in which a healthy host follows the folders. */
constexpr unsigned FROM_HEALTHY = RUN_FAILING | RUN_CHECKING | RUN_LEAVING;
/* Those of a trial that ends without a yes. */
constexpr unsigned FROM_TRIAL = RUN_RETURNING | RUN_FAILING;

/* A fact that a row does not name is false in its state. */
static const struct invariant {
    enum run_state state;
    const char *name;
    unsigned always;
    unsigned sometimes;
    unsigned successors; /* besides the state itself */
} invariants[] = {
    {RUN_STARTING, "starting", 0, CURRENT, RUN_FIRST_TRY},
    {RUN_FIRST_TRY, "first try", CURRENT, FALLBACK, RUN_SECOND_TRY | RUN_WARMING | RUN_FAILING},
    {RUN_SECOND_TRY, "second try", CURRENT | FAILED, NO, RUN_WARMING | RUN_FAILING},
    {RUN_WARMING, "warming", CURRENT, FALLBACK | NO, FROM_HEALTHY | RUN_SECOND_TRY | RUN_SERVING},
    {RUN_SERVING, "serving", CURRENT, VERDICT, FROM_HEALTHY},
    {RUN_FAILING, "failing", CURRENT | FAILING, VERDICT, RUN_WARMING | RUN_CHECKING | RUN_LEAVING},
    {RUN_CHECKING, "checking", CURRENT, FALLBACK | PROBATION | FAILING,
     RUN_STOPPING | RUN_CATCHING_UP | RUN_RESTARTING | RUN_REVERTING},
    {RUN_CATCHING_UP, "catching up", CURRENT, FAILING, RUN_WARMING | RUN_FAILING},
    {RUN_STOPPING, "stopping", CURRENT | BEFORE_TRIAL, PROBATION | FAILING, RUN_TRYING},
    {RUN_TRYING, "trying", CURRENT | BEFORE_TRIAL, PROBATION | FAILING, FROM_TRIAL | RUN_SOAKING},
    {RUN_SOAKING, "soaking", CURRENT | BEFORE_TRIAL, PROBATION | FAILING,
     FROM_TRIAL | RUN_SOAKING_OFFLINE | RUN_ON_PROBATION},
    {RUN_SOAKING_OFFLINE, "soaking offline", CURRENT | BEFORE_TRIAL, PROBATION | FAILING,
     FROM_TRIAL | RUN_ON_PROBATION},
    {RUN_RETURNING, "returning", CURRENT, PROBATION | FAILING | NO,
     RUN_SERVING | RUN_ON_PROBATION | RUN_FAILING | RUN_LEAVING},
    {RUN_LEAVING, "leaving", CURRENT, PROBATION | FAILING | NO, 0},
    {RUN_ON_PROBATION, "on probation", CURRENT, PROBATION | VERDICT,
     FROM_HEALTHY | RUN_SERVING | RUN_RESTARTING | RUN_REVERTING},
    {RUN_RESTARTING, "restarting", CURRENT, PROBATION | YES,
     RUN_ON_PROBATION | RUN_REVERTING | RUN_WARMING | RUN_FAILING},
    {RUN_REVERTING, "reverting", CURRENT | FAILED, YES, RUN_SERVING | RUN_FAILING},
};

static const struct invariant *invariant_of(enum run_state state) {
    for (const struct invariant *row = invariants;; row++) {
        CHECK(row < invariants + sizeof invariants / sizeof *invariants);
        if (row->state == state)
            return row;
    }
}

const char *run_state_name(enum run_state state) {
    return invariant_of(state)->name;
}

static unsigned facts_of(const struct run_machine *m) {
    return (m->current.block != nullptr ? CURRENT : 0) | (m->found.block != nullptr ? FOUND : 0) |
           (m->fallback.block != nullptr ? FALLBACK : 0) |
           (m->before_trial.block != nullptr ? BEFORE_TRIAL : 0) |
           (m->failed.block != nullptr ? FAILED : 0) |
           (m->now_ms < m->probation_until_ms ? PROBATION : 0) |
           (m->host->is_failing ? FAILING : 0) | (m->host->verdict == TURN_GOOD ? YES : 0) |
           (m->host->verdict == TURN_BAD ? NO : 0);
}

const char *run_machine_find_violation(const struct run_machine *m, enum run_state before) {
    const struct invariant *row = invariant_of(m->state);
    const unsigned facts = facts_of(m);
    if (m->state != before && !(invariant_of(before)->successors & m->state))
        return "a state follows one that it must not follow";
    if (row->always & ~facts)
        return "a state lacks a fact that is always true in it";
    if (facts & ~(row->always | row->sometimes))
        return "a state has a fact that is never true in it";
    if (run_values_are_equal(&m->current, &m->fallback) ||
        run_values_are_equal(&m->current, &m->failed))
        return "values are their own replacement";
    return nullptr;
}
