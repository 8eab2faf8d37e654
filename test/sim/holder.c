#include "sim/holder.h"

#include "sim/sim.h"

#include <endian.h>
#include <inttypes.h>

#define TTL_S_MIN 2
#define TTL_S_MAX 4
#define CLOCK_US 2000 /* clocks count whole milliseconds */

constexpr uint64_t PATIENT_TTL_S = 5;
constexpr uint64_t PATIENT_PAUSE_US = PATIENT_TTL_S * 1000000 / 3; /* as in etcd's client */

/* ---- Claims ---------------------------------------------------------------------------------- */

/* Leases are numbered from 1. */
static struct sim_lease *lease_of(struct sim *sim, int64_t id) {
    CHECK(id > 0 && (size_t)id <= sim->lease_count);
    return &sim->leases[id - 1];
}

/* The leader counted from some moment after the request was sent, perhaps on a fast clock. */
static void claim(struct sim_holder *holder, int64_t ttl_s) {
    const struct sim *sim = holder->sim;
    uint64_t fastest_percent = 100 + sim->weather.drift_percent;
    uint64_t ttl_us = (uint64_t)ttl_s * 1000000 * 100 / fastest_percent - CLOCK_US;
    uint64_t until_us = holder->asked_us + ttl_us;
    struct sim_lease *lease = lease_of(holder->sim, holder->lease);
    if (holder->asked_us >= sim->leapt_us && until_us > lease->claimed_until_us)
        lease->claimed_until_us = until_us;
}

static void check_over(struct sim *sim, int64_t id) {
    const struct sim_lease *lease = lease_of(sim, id);
    if (!lease->is_revoked && sim->now_us < lease->claimed_until_us)
        sim_fail(sim, "lease %" PRId64 " ended %" PRIu64 " ms too early", id,
                 (lease->claimed_until_us - sim->now_us) / 1000);
}

void sim_leases_forget(struct sim *sim) {
    sim->leapt_us = sim->now_us;
    for (size_t i = 0; i < sim->lease_count; i++)
        sim->leases[i].claimed_until_us = 0;
}

static void check_all_gone(struct sim *sim, int64_t lease, int64_t revision) {
    for (size_t key = SIM_FIRST_LEASED; key < SIM_KEYS_ALL; key++) {
        const struct sim_item *item = sim_revisions_at(&sim->revisions, key, revision);
        if (item && item->lease == lease)
            sim_fail(sim, "lease %" PRId64 " ended at revision %" PRId64 ", and key %zu is there",
                     lease, revision, key);
    }
}

void sim_check_leased(struct sim *sim, int64_t revision) {
    for (size_t key = SIM_FIRST_LEASED; key < SIM_KEYS_ALL; key++) {
        const struct sim_item *before = sim_revisions_at(&sim->revisions, key, revision - 1);
        if (!before || sim_revisions_at(&sim->revisions, key, revision))
            continue;
        if (before->lease == 0)
            sim_fail(sim, "key %zu is gone at revision %" PRId64 ", and had no lease", key,
                     revision);
        sim_trace(sim, "lease %" PRId64 " ends at revision %" PRId64, before->lease, revision);
        check_over(sim, before->lease);
        check_all_gone(sim, before->lease, revision);
    }
}

/* ---- What it asks for ------------------------------------------------------------------------ */

static void act(void *context, void *data, uint64_t tag);
static void take(void *context, uint64_t tag, const struct sim_answer *answer);

static void wait(struct sim_holder *holder) {
    uint64_t pause_us = sim_random_between(&holder->random, 50, 900) * 1000;
    if (holder->sim->weather.has_patient_holders && holder->renewing_since_us == 0)
        pause_us = PATIENT_PAUSE_US;
    sim_plan(holder->sim, pause_us, act, holder, NULL, ++holder->question);
}

/* Nothing may have been heard: then it goes on all the same. */
static void ask(struct sim_holder *holder, const struct kv_request *request) {
    struct sim *sim = holder->sim;
    struct sim_call call = {.request = *request,
                            .node = holder->node,
                            .wait_ms = sim_random_between(&holder->random, 200, 1000),
                            .random = &holder->random,
                            .answered = take,
                            .context = holder,
                            .tag = ++holder->question};
    if (sim->weather.has_patient_holders) {
        call.node = (holder->number + 1) % sim->weather.node_count;
        call.wait_ms = REQUEST_WAIT_MS_MAX;
    }
    holder->operation = request->operation;
    holder->asked_us = sim->now_us;
    sim_call_send(sim, &call);
    sim_plan(sim, 1100 * call.wait_ms, act, holder, NULL, holder->question);
}

static void grant(struct sim_holder *holder) {
    struct sim *sim = holder->sim;
    if (sim->lease_count == SIM_LEASES_MAX)
        return;
    sim->leases[sim->lease_count++] = (struct sim_lease){0};
    holder->lease = (int64_t)sim->lease_count;
    uint64_t ttl_s = sim->weather.has_patient_holders
                         ? PATIENT_TTL_S
                         : sim_random_between(&holder->random, TTL_S_MIN, TTL_S_MAX);
    ask(holder, &(struct kv_request){.operation = KV_LEASE_GRANT,
                                     .lease = holder->lease,
                                     .ttl_s = (int64_t)ttl_s});
}

static void renew(struct sim_holder *holder) {
    if (holder->sim->weather.has_patient_holders && holder->renewing_since_us == 0)
        holder->renewing_since_us = holder->sim->now_us;
    ask(holder, &(struct kv_request){.operation = KV_LEASE_RENEW, .lease = holder->lease});
}

/* With the lease, or without: then the key no longer ends with it. */
static void put(struct sim_holder *holder) {
    size_t number = SIM_FIRST_LEASED + SIM_LEASED_EACH * holder->number +
                    (size_t)sim_random_below(&holder->random, SIM_LEASED_EACH);
    struct sim_key key = sim_key_of(number);
    uint64_t id = htole64(++holder->sim->ticks);
    bool is_attached = sim_random_percent(&holder->random, 70);
    struct kv_op op = {.kind = KV_OP_PUT,
                       .put = {.key = sim_key_bytes(&key),
                               .value = bytes_of(&id, sizeof id),
                               .lease = is_attached ? holder->lease : 0}};
    struct kv_txn txn = {.success = &op, .success_count = 1};
    uint8_t data[128];
    size_t len = kv_txn_size(&txn);
    CHECK(len <= sizeof data);
    kv_txn_encode(&txn, data, len);
    ask(holder, &(struct kv_request){.operation = KV_TXN, .txn = bytes_of(data, len)});
}

static void revoke(struct sim_holder *holder) {
    lease_of(holder->sim, holder->lease)->is_revoked = true;
    ask(holder, &(struct kv_request){.operation = KV_LEASE_REVOKE, .lease = holder->lease});
    holder->lease = 0;
}

/* Now and then it lets a lease run out, while it goes on with another one. */
static void act(void *context, void *data, uint64_t tag) {
    struct sim_holder *holder = context;
    (void)data;
    if (tag != holder->question || holder->sim->is_calm)
        return;
    uint64_t dice = sim_random_below(&holder->random, 100);
    if (holder->lease != 0 && holder->sim->weather.has_patient_holders)
        renew(holder);
    else if (holder->lease == 0 || dice < 4)
        grant(holder);
    else if (dice < 8)
        revoke(holder);
    else if (dice < 45)
        put(holder);
    else
        renew(holder);
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void lose(struct sim_holder *holder) {
    check_over(holder->sim, holder->lease);
    holder->lease = 0;
}

static void count_renewal(struct sim_holder *holder, const struct sim_answer *answer) {
    struct sim_result *result = &holder->sim->result;
    uint64_t took_us = holder->sim->now_us - holder->renewing_since_us;
    if (took_us > result->longest_renewal_us)
        result->longest_renewal_us = took_us;
    result->lapsed_count += answer->ttl_s == 0;
    holder->renewing_since_us = 0;
}

/* A grant that was refused because the lease exists is one whose first answer was lost. */
static void take(void *context, uint64_t tag, const struct sim_answer *answer) {
    struct sim_holder *holder = context;
    if (tag != holder->question)
        return;
    bool is_timed = holder->operation == KV_LEASE_GRANT || holder->operation == KV_LEASE_RENEW;
    holder->node = answer->leader;
    if (answer->leader >= SIM_NODES_MAX || sim_random_percent(&holder->random, 20))
        holder->node = (size_t)sim_random_below(&holder->random, holder->sim->weather.node_count);
    if (answer->status == STATUS_OK && holder->renewing_since_us != 0)
        count_renewal(holder, answer);
    if (answer->status == STATUS_OK && is_timed && answer->ttl_s > 0)
        claim(holder, answer->ttl_s);
    else if (answer->status == STATUS_OK && holder->operation == KV_LEASE_RENEW)
        lose(holder);
    else if (answer->problem == KV_PROBLEM_LEASE_NOT_FOUND && holder->lease != 0)
        lose(holder);
    else if (answer->status != STATUS_OK && holder->operation == KV_LEASE_GRANT)
        holder->lease = 0;
    wait(holder);
}

/* ---- Life ------------------------------------------------------------------------------------ */

void sim_holder_open(struct sim_holder *holder, struct sim *sim, size_t number) {
    uint64_t seed = sim_mix(sim->options.seed, number);
    *holder = (struct sim_holder){.sim = sim,
                                  .number = number,
                                  .random = sim_random_of(seed, SIM_STREAM_HOLDERS)};
}

void sim_holder_start(struct sim_holder *holder) {
    wait(holder);
}
