#include "sim/trader.h"

#include "sim/sim.h"

#include <endian.h>
#include <inttypes.h>

static void act(void *context, void *data, uint64_t tag);
static void take(void *context, uint64_t tag, const struct sim_answer *answer);

static void wait(struct sim_trader *trader) {
    uint64_t pause_us = sim_random_latency(&trader->random, 4 * trader->sim->weather.think_us);
    sim_plan(trader->sim, pause_us, act, trader, NULL, ++trader->number);
}

static void ask(struct sim_trader *trader, const struct kv_request *request) {
    struct sim *sim = trader->sim;
    struct sim_call call = {.request = *request,
                            .node = trader->node,
                            .wait_ms = sim_random_between(&trader->random, 200, 1500),
                            .random = &trader->random,
                            .answered = take,
                            .context = trader,
                            .tag = ++trader->number};
    sim_call_send(sim, &call);
    sim_plan(sim, 1100 * call.wait_ms, act, trader, NULL, trader->number);
}

/* ---- Transactions ---------------------------------------------------------------------------- */

/* What a transaction borrows. */
struct draft {
    struct sim_key from;
    struct sim_key to;
    struct sim_key first;
    struct sim_key end;
    uint64_t from_value[2];
    uint64_t to_value[2];
    struct kv_compare compares[2];
    struct kv_op ops[4];
    struct kv_op nested;
    struct kv_op read;
    struct kv_txn txn;
};

static struct kv_op put(const struct sim_key *key, uint64_t value[2], uint64_t id, int64_t amount) {
    value[0] = htole64(id);
    value[1] = htole64((uint64_t)amount);
    return (struct kv_op){.kind = KV_OP_PUT,
                          .put = {.key = sim_key_bytes(key),
                                  .value = bytes_of((uint8_t *)value, 2 * sizeof *value)}};
}

static struct kv_compare is_unchanged(const struct sim_key *key, int64_t revision) {
    return (struct kv_compare){.span.key = sim_key_bytes(key),
                               .target = KV_COMPARE_MOD,
                               .relation = KV_EQUAL,
                               .number = revision};
}

/* The second put is in a transaction of its own, whose compare still sees the state before the
 * first one. */
static void draft_move(struct draft *d, const struct sim_trade *trade, int64_t amount,
                       const struct sim_item *from, const struct sim_item *to) {
    d->ops[0] = put(&d->from, d->from_value, trade->id, from->value.amount - amount);
    d->nested = put(&d->to, d->to_value, trade->id + 1, to->value.amount + amount);
    d->ops[1] = (struct kv_op){.kind = KV_OP_TXN,
                               .txn = {.compares = d->compares,
                                       .compare_count = 2,
                                       .success = &d->nested,
                                       .success_count = 1}};
}

static void draft_close(struct draft *d, const struct sim_trade *trade, const struct sim_item *from,
                        const struct sim_item *to) {
    int64_t amount = from->value.amount + to->value.amount;
    d->ops[0] = (struct kv_op){.kind = KV_OP_DELETE, .delete.span.key = sim_key_bytes(&d->from)};
    d->ops[1] = put(&d->to, d->to_value, trade->id + 1, amount);
}

static void draft_close_all(struct draft *d) {
    d->ops[0] = (struct kv_op){.kind = KV_OP_DELETE,
                               .delete.span = {.key = sim_key_bytes(&d->first),
                                               .end = sim_key_bytes(&d->end)}};
    d->ops[1] = d->read;
}

/* There is no such lease. */
static void draft_overdraft(struct draft *d, const struct sim_trade *trade) {
    d->ops[0] = put(&d->from, d->from_value, trade->id, -1000);
    d->ops[1] = put(&d->to, d->to_value, trade->id + 1, 2000);
    d->ops[1].put.lease = INT64_MAX;
}

/* Each ends with a look at all accounts, whatever its compares say. */
static void draft(struct draft *d, const struct sim_trader *trader) {
    const struct sim_trade *trade = &trader->trade;
    const struct sim_item *from = &trader->known[trade->from], *to = &trader->known[trade->to];
    *d = (struct draft){.from = sim_key_of(SIM_FIRST_ACCOUNT + trade->from),
                        .to = sim_key_of(SIM_FIRST_ACCOUNT + trade->to),
                        .first = sim_key_of(SIM_FIRST_ACCOUNT),
                        .end = sim_key_of(SIM_FIRST_ACCOUNT + SIM_ACCOUNTS)};
    d->compares[0] = is_unchanged(&d->from, from->mod_revision);
    d->compares[1] = is_unchanged(&d->to, to->mod_revision);
    d->read = (struct kv_op){.kind = KV_OP_RANGE,
                             .range.span = {.key = sim_key_bytes(&d->first),
                                            .end = sim_key_bytes(&d->end)}};
    d->ops[2] = d->read;
    bool is_safe = trade->kind == SIM_MOVE || trade->kind == SIM_CLOSE;
    d->txn = (struct kv_txn){.compares = d->compares,
                             .compare_count = is_safe ? 2 : 0,
                             .success = d->ops,
                             .success_count = 3,
                             .failure = &d->read,
                             .failure_count = 1};
    if (trade->kind == SIM_MOVE)
        draft_move(d, trade, (int64_t)(trade->id % 100) + 1, from, to);
    else if (trade->kind == SIM_CLOSE)
        draft_close(d, trade, from, to);
    else if (trade->kind == SIM_CLOSE_ALL)
        draft_close_all(d);
    else
        draft_overdraft(d, trade);
}

static void trade(struct sim_trader *trader) {
    struct draft d;
    uint8_t data[1024];
    draft(&d, trader);
    size_t len = kv_txn_size(&d.txn);
    CHECK(len <= sizeof data);
    kv_txn_encode(&d.txn, data, len);
    ask(trader, &(struct kv_request){.operation = KV_TXN,
                                     .txn = bytes_of(data, len),
                                     .may_be_large = kv_txn_may_be_large(&d.txn)});
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static void read(struct sim_trader *trader) {
    const struct sim_trade *trade = &trader->trade;
    struct sim_key first = sim_key_of(SIM_FIRST_ACCOUNT);
    struct sim_key end = sim_key_of(SIM_FIRST_ACCOUNT + SIM_ACCOUNTS);
    ask(trader, &(struct kv_request){.operation = KV_RANGE,
                                     .is_stale = trade->is_stale,
                                     .range = {.span = {.key = sim_key_bytes(&first),
                                                        .end = sim_key_bytes(&end)},
                                               .revision = trade->revision}});
}

/* Of the newest revision, or of an old one, perhaps compacted. */
static void choose_read(struct sim_trader *trader, struct sim_trade *trade) {
    int64_t newest = trader->sim->told_revision;
    trade->compacted_since = trader->sim->told_compacted;
    trade->is_stale = sim_random_percent(&trader->random, 30);
    if (newest > 1 && sim_random_percent(&trader->random, 60))
        trade->revision = 1 + (int64_t)sim_random_below(&trader->random, (uint64_t)newest);
}

/* Who has answered a write shows it to a stale read, too, also after a restart. */
static void read_own_write(struct sim_trader *trader, struct sim_trade *trade) {
    trade->kind = SIM_READ;
    trade->is_stale = true;
    trade->revision = 0;
    trade->least_revision = trader->last.revision;
    trader->node = trader->last.node;
}

/* ---- Choices --------------------------------------------------------------------------------- */

static enum sim_trade_kind choose_kind(struct sim_random *random) {
    static const uint8_t percents[SIM_TRADE_KINDS] = {40, 8, 2, 8, 37, 5};
    uint64_t dice = sim_random_below(random, 100);
    int kind = 0;
    for (; dice >= percents[kind]; kind++)
        dice -= percents[kind];
    return (enum sim_trade_kind)kind;
}

static void choose(struct sim_trader *trader) {
    struct sim *sim = trader->sim;
    struct sim_random *random = &trader->random;
    struct sim_trade *trade = &trader->trade;
    *trade = (struct sim_trade){.kind = choose_kind(random), .id = sim->ticks + 1};
    sim->ticks += 2;
    trade->from = (size_t)sim_random_below(random, SIM_ACCOUNTS);
    trade->to =
        (trade->from + 1 + (size_t)sim_random_below(random, SIM_ACCOUNTS - 1)) % SIM_ACCOUNTS;
    bool is_there = trader->last.revision > 0 && trader->last.node < SIM_NODES_MAX;
    if (sim->weather.has_large_entries && sim_random_percent(random, 10))
        trade->kind = SIM_CLOSE_ALL;
    if (sim_plot_is_lull(sim))
        trade->kind = SIM_READ;
    if (trade->kind == SIM_COMPACT)
        trade->revision = sim->told_revision - (int64_t)sim_random_below(random, 40);
    if (is_there && sim_random_percent(random, 60))
        read_own_write(trader, trade);
    else if (trade->kind == SIM_READ)
        choose_read(trader, trade);
    trader->last = (struct sim_answer){0};
}

static void act(void *context, void *data, uint64_t tag) {
    struct sim_trader *trader = context;
    (void)data;
    if (tag != trader->number || trader->sim->is_calm)
        return;
    choose(trader);
    if (trader->trade.kind == SIM_READ)
        read(trader);
    else if (trader->trade.kind == SIM_COMPACT && trader->trade.revision > 1)
        ask(trader,
            &(struct kv_request){.operation = KV_COMPACT, .revision = trader->trade.revision});
    else if (trader->trade.kind == SIM_COMPACT)
        wait(trader);
    else
        trade(trader);
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void learn(struct sim_trader *trader, const struct sim_answer *answer) {
    memset(trader->known, 0, sizeof trader->known);
    for (size_t i = 0; i < answer->item_count; i++)
        trader->known[answer->items[i].key - SIM_FIRST_ACCOUNT] = answer->items[i];
}

static void check_accounts(struct sim_trader *trader, const struct sim_answer *answer,
                           int64_t revision) {
    sim_check_items(trader->sim, answer, SIM_FIRST_ACCOUNT, SIM_FIRST_ACCOUNT + SIM_ACCOUNTS,
                    revision);
}

/* Whether both accounts were at a revision as the transaction demands. */
static bool were_unchanged(const struct sim_trader *trader, int64_t revision) {
    const size_t accounts[] = {trader->trade.from, trader->trade.to};
    bool is_unchanged = true;
    for (size_t i = 0; i < 2; i++) {
        const struct sim_item *item =
            sim_revisions_at(&trader->sim->revisions, SIM_FIRST_ACCOUNT + accounts[i], revision);
        is_unchanged = is_unchanged &&
                       (item ? item->mod_revision : 0) == trader->known[accounts[i]].mod_revision;
    }
    return is_unchanged;
}

/* A move that succeeded has a revision of its own; its compares saw the one before. */
static void take_trade(struct sim_trader *trader, const struct sim_answer *answer) {
    const struct sim_revisions *revisions = &trader->sim->revisions;
    bool is_safe = trader->trade.kind == SIM_MOVE || trader->trade.kind == SIM_CLOSE;
    int64_t before = answer->revision - answer->is_success;
    bool is_known = !revisions->is_torn && answer->revision <= revisions->last;
    if (is_safe && is_known && were_unchanged(trader, before) != answer->is_success)
        sim_fail(trader->sim, "a transaction decided wrongly at revision %" PRId64,
                 answer->revision);
    check_accounts(trader, answer, answer->revision);
    if (is_safe && answer->is_success)
        sim_check_put(trader->sim, SIM_FIRST_ACCOUNT + trader->trade.to, trader->trade.id + 1,
                      answer->revision);
    learn(trader, answer);
    trader->last = *answer;
}

static void take_read(struct sim_trader *trader, const struct sim_answer *answer) {
    const struct sim_trade *trade = &trader->trade;
    int64_t revision = trade->revision != 0 ? trade->revision : answer->revision;
    if (answer->revision < trade->least_revision)
        sim_fail(trader->sim, "node %zu does not show revision %" PRId64 ", which it answered",
                 answer->node, trade->least_revision);
    if (!trade->is_stale && revision < trade->compacted_since)
        sim_fail(trader->sim, "revision %" PRId64 " was read, and was compacted", revision);
    check_accounts(trader, answer, revision);
    if (trade->revision == 0)
        learn(trader, answer);
}

/* Compacted at some node, or not yet there when it was asked without a leader. */
static void check_problem(const struct sim_trader *trader, const struct sim_answer *answer) {
    const struct sim_trade *trade = &trader->trade;
    const struct sim_revisions *revisions = &trader->sim->revisions;
    bool is_right = false;
    if (answer->problem == KV_PROBLEM_LEASE_NOT_FOUND)
        is_right = trade->kind == SIM_OVERDRAW;
    else if (answer->problem == KV_PROBLEM_COMPACTED)
        is_right = trade->revision <= revisions->compacted;
    else if (answer->problem == KV_PROBLEM_FUTURE_REVISION)
        is_right = trade->is_stale && trade->revision > answer->revision;
    if (!is_right)
        sim_fail(trader->sim, "node %zu refuses a request at revision %" PRId64 ": %s",
                 answer->node, trade->revision, kv_problem_text(answer->problem));
}

static void take_ok(struct sim_trader *trader, const struct sim_answer *answer) {
    const struct sim_trade *trade = &trader->trade;
    if (trade->kind == SIM_OVERDRAW)
        sim_fail(trader->sim, "a put under a lease that never was succeeded");
    else if (trade->kind == SIM_READ)
        take_read(trader, answer);
    else if (trade->kind != SIM_COMPACT)
        take_trade(trader, answer);
    else if (trade->revision > trader->sim->told_compacted)
        trader->sim->told_compacted = trade->revision;
}

static void trace(const struct sim_trader *trader, const struct sim_answer *answer) {
    static const char *const names[SIM_TRADE_KINDS] = {"move",     "close", "close all",
                                                       "overdraw", "read",  "compact"};
    const struct sim_trade *trade = &trader->trade;
    sim_trace(trader->sim, "trader %s%s at %" PRId64 ": %s %s, revision %" PRId64 " of node %zu",
              trade->is_stale ? "stale " : "", names[trade->kind], trade->revision,
              status_name(answer->status), answer->is_success ? "success" : "", answer->revision,
              answer->node);
}

static void take(void *context, uint64_t tag, const struct sim_answer *answer) {
    struct sim_trader *trader = context;
    const struct sim *sim = trader->sim;
    if (tag != trader->number)
        return;
    trace(trader, answer);
    if (answer->status == STATUS_OK)
        take_ok(trader, answer);
    else if (answer->status == STATUS_PRECONDITION)
        check_problem(trader, answer);
    trader->node = answer->leader;
    if (answer->leader >= SIM_NODES_MAX ||
        sim_random_percent(&trader->random, sim->weather.wander_percent))
        trader->node = (size_t)sim_random_below(&trader->random, sim->weather.node_count);
    wait(trader);
}

/* ---- Life ------------------------------------------------------------------------------------ */

void sim_trader_open(struct sim_trader *trader, struct sim *sim, size_t number) {
    uint64_t seed = sim_mix(sim->options.seed, number);
    *trader = (struct sim_trader){.sim = sim, .random = sim_random_of(seed, SIM_STREAM_TRADERS)};
}

void sim_trader_start(struct sim_trader *trader) {
    wait(trader);
}
