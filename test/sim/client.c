#include "sim/client.h"

#include "sim/sim.h"

#include <endian.h>

#define BUSY_US ((uint64_t)4000)

static void begin(void *context, void *data, uint64_t tag);
static void try_somewhere(struct sim_client *client);

static struct sim_op *op_of(const struct sim_client *client) {
    return &client->sim->history.ops[client->op];
}

void sim_client_open(struct sim_client *client, struct sim *sim, size_t number) {
    uint64_t seed = sim_mix(sim->options.seed, number);
    *client = (struct sim_client){.sim = sim,
                                  .number = number,
                                  .random = sim_random_of(seed, SIM_STREAM_CLIENTS)};
    client->id = sim_random_next(&client->random) | 1;
}

static void think(struct sim_client *client) {
    client->is_busy = false;
    if (client->is_finishing && client->last_ops == 0) {
        client->is_idle = true;
        return;
    }
    uint64_t think_us = client->is_finishing ? 10000 : client->sim->weather.think_us;
    if (client->sim->plot.fault && think_us > BUSY_US)
        think_us = BUSY_US; /* the moment that counts is short */
    sim_plan(client->sim, sim_random_latency(&client->random, think_us), begin, client, NULL, 0);
}

void sim_client_start(struct sim_client *client) {
    think(client);
}

void sim_client_finish(struct sim_client *client) {
    client->is_finishing = true;
    client->last_ops = 3 + client->sim->weather.key_count;
}

/* ---- Operations ------------------------------------------------------------------------------ */

static size_t own_key(const struct sim_client *client) {
    return client->sim->weather.key_count + client->number;
}

/* Mostly keys that all share; at times one that only this client writes. */
static void choose(struct sim_client *client, struct sim_op *op) {
    const struct sim_weather *weather = &client->sim->weather;
    struct sim_random *random = &client->random;
    op->key = (size_t)sim_random_below(random, weather->key_count);
    bool is_reader = client->number < weather->reader_count;
    if (is_reader || sim_random_percent(random, weather->reads_percent) ||
        sim_plot_is_lull(client->sim))
        return;
    op->kind = sim_random_percent(random, 25) ? SIM_DELETE : SIM_PUT;
    op->has_prev = sim_random_percent(random, 30);
    op->prev_revision = client->known_revisions[op->key];
    if (sim_random_percent(random, 30)) {
        op->key = own_key(client);
        op->kind = SIM_PUT;
        op->has_prev = false;
    }
}

/* Two writes of its own key and a read, then a read of each shared one. */
static void choose_last(struct sim_client *client, struct sim_op *op) {
    size_t keys = client->sim->weather.key_count;
    client->last_ops--;
    op->key = client->last_ops < keys ? client->last_ops : own_key(client);
    if (client->last_ops > keys)
        op->kind = SIM_PUT;
}

static void begin(void *context, void *data, uint64_t tag) {
    struct sim_client *client = context;
    (void)data, (void)tag;
    struct sim *sim = client->sim;
    struct sim_op op = {.client = client->number, .start = ++sim->ticks, .end = SIM_NEVER};
    if (client->is_finishing && client->last_ops == 0) {
        think(client);
        return;
    }
    if (client->is_finishing)
        choose_last(client, &op);
    else
        choose(client, &op);
    if (op.kind == SIM_PUT)
        op.value = op.start;
    client->op = sim_history_add(&sim->history, &op);
    client->is_busy = true;
    client->is_doubtful = false;
    client->has_request_id =
        op.kind != SIM_GET &&
        (client->is_finishing ||
         sim_random_percent(&client->random, sim->weather.request_ids_percent));
    client->sequence += client->has_request_id;
    client->patience_us = sim->now_us + sim_random_between(&client->random, 500, 5000) * 1000;
    try_somewhere(client);
}

static void end(struct sim_client *client, enum sim_outcome outcome) {
    struct sim_op *op = op_of(client);
    op->outcome = outcome;
    if (outcome != SIM_UNKNOWN)
        op->end = ++client->sim->ticks;
    if (client->sim->options.is_verbose) {
        char text[256];
        sim_op_print(op, text, sizeof text);
        sim_trace(client->sim, "%s", text);
    }
    think(client);
}

/* ---- Tries ----------------------------------------------------------------------------------- */

static void answer_arrives(void *context, uint64_t tag, const struct sim_answer *answer);
static void no_answer(void *context, void *data, uint64_t tag);

static size_t choose_node(struct sim_client *client) {
    struct sim *sim = client->sim;
    struct sim_random *random = &client->random;
    size_t node = client->leader;
    bool reads_anywhere = op_of(client)->kind == SIM_GET && sim->weather.holders_percent > 0;
    if (sim_random_percent(random, reads_anywhere ? 80 : sim->weather.wander_percent))
        node = (size_t)sim_random_below(random, sim->weather.node_count);
    uint64_t knows_percent = sim->plot.fault ? 80 : 20;
    if (op_of(client)->kind != SIM_GET && sim_random_percent(random, knows_percent) &&
        sim_leader(sim))
        node = sim_leader(sim)->number; /* one that knows better than most */
    return node;
}

static void try_somewhere(struct sim_client *client) {
    const struct sim_op *op = op_of(client);
    struct sim_key key = sim_key_of(op->key);
    uint8_t value[8 + 4 * 40] = {0};
    uint64_t id = htole64(op->value);
    memcpy(value, &id, sizeof id);
    struct sim_call call = {
        .request = {.operation = op->kind == SIM_GET   ? KV_GET
                                 : op->kind == SIM_PUT ? KV_PUT
                                                       : KV_DELETE,
                    .key = sim_key_bytes(&key),
                    .value = bytes_of(value, op->kind == SIM_PUT ? 8 + op->value % 5 * 40 : 0),
                    .sender.message = bytes_of_text(op->value % 3 == 0 ? "a reason" : ""),
                    .has_prev_revision = op->has_prev,
                    .prev_revision = op->prev_revision,
                    .has_request_id = client->has_request_id,
                    .client_id = client->has_request_id ? client->id : 0,
                    .sequence = client->has_request_id ? client->sequence : 0},
        .node = choose_node(client),
        .wait_ms = sim_random_between(&client->random, 100, 2000),
        .random = &client->random,
        .answered = answer_arrives,
        .context = client,
        .tag = ++client->try,
    };
    uint64_t timeout_us = call.wait_ms * sim_random_between(&client->random, 900, 1600);
    sim_call_send(client->sim, &call);
    sim_plan(client->sim, timeout_us, no_answer, client, NULL, client->try);
}

static void try_again(void *context, void *data, uint64_t tag) {
    struct sim_client *client = context;
    (void)data;
    if (tag == client->try && client->is_busy)
        try_somewhere(client);
}

/* Without a request id a second try could happen beside the first. */
static void retry_or_give_up(struct sim_client *client) {
    bool may_retry =
        op_of(client)->kind == SIM_GET || client->has_request_id || !client->is_doubtful;
    bool is_patient = client->is_finishing || client->sim->now_us < client->patience_us;
    if (!may_retry || !is_patient) {
        end(client, client->is_doubtful ? SIM_UNKNOWN : SIM_NOT_APPLIED);
        return;
    }
    client->leader = (size_t)sim_random_below(&client->random, client->sim->weather.node_count);
    uint64_t pause_us = sim_random_between(&client->random, 1, 50) * 1000;
    sim_plan(client->sim, pause_us, try_again, client, NULL, ++client->try);
}

static void no_answer(void *context, void *data, uint64_t tag) {
    struct sim_client *client = context;
    (void)data;
    if (tag != client->try || !client->is_busy)
        return;
    client->is_doubtful = true;
    retry_or_give_up(client);
}

/* ---- Answers --------------------------------------------------------------------------------- */

static void take_answer(struct sim_client *client, const struct sim_answer *answer) {
    struct sim_op *op = op_of(client);
    const struct sim_item *item = &answer->items[0];
    bool is_get = op->kind == SIM_GET;
    op->is_found = answer->is_found;
    op->revision = is_get ? item->mod_revision : answer->revision;
    op->create_revision = item->create_revision;
    op->version = item->version;
    op->read_value = item->value.id;
    bool is_gone = op->kind == SIM_DELETE || (is_get && !op->is_found);
    client->known_revisions[op->key] = is_gone ? 0 : op->revision;
    if (op->kind == SIM_PUT)
        sim_check_put(client->sim, op->key, op->value, op->revision);
}

static void answer_arrives(void *context, uint64_t tag, const struct sim_answer *answer) {
    struct sim_client *client = context;
    if (tag != client->try || !client->is_busy)
        return; /* nobody waits for it any more */
    if (answer->leader < SIM_NODES_MAX)
        client->leader = answer->leader;
    if (answer->status == STATUS_OK) {
        take_answer(client, answer);
        end(client, SIM_OK);
    } else if (answer->status == STATUS_PRECONDITION) {
        client->known_revisions[op_of(client)->key] = 0;
        end(client, SIM_PRECONDITION);
    } else {
        client->is_doubtful = client->is_doubtful || !answer->is_not_applied;
        size_t leader = client->leader;
        retry_or_give_up(client);
        client->leader = answer->leader < SIM_NODES_MAX ? leader : client->leader;
    }
}
