#include "sim/rules.h"

#include "node/read_rules.h"
#include "sim/sim.h"

static void ignore_answer(void *context, uint64_t tag, const struct sim_answer *answer) {
    (void)context, (void)tag, (void)answer;
}

/* Prefixes of the clients' keys: "key-0", "key-1", "key-03" and such. */
static struct read_rules rules_of(uint64_t pick) {
    struct read_rules rules = pick >> 60 < 4 ? read_rules_default() : read_rules_near();
    for (size_t i = pick % 4; i > 0; i--) {
        struct sim_key key = sim_key_of((pick >> (8 * i)) % 20);
        struct read_rule rule = {.prefix_len = SIM_KEY_BYTES - (pick >> i) % 2};
        rule.mode = (pick >> (48 + 2 * i)) % 4 == 0 ? READ_QUORUM : READ_EVERYWHERE;
        memcpy(rule.prefix, key.name, rule.prefix_len);
        CHECK(read_rules_put(&rules, &rule));
    }
    return rules;
}

static void change_at(struct sim *sim, size_t node, uint64_t pick) {
    struct read_rules rules = rules_of(pick);
    uint8_t value[READ_RULES_BYTES_MAX];
    struct sim_call call = {
        .request = {.operation = KV_SETTING,
                    .key = bytes_of_text(READ_RULES_SETTING),
                    .value = bytes_of(value, read_rules_write(&rules, value))},
        .node = node,
        .wait_ms = 1000,
        .random = &sim->rules_random,
        .answered = ignore_answer,
    };
    sim_call_send(sim, &call);
}

void sim_rules_change(struct sim *sim, uint64_t pick) {
    change_at(sim, (size_t)(pick >> 40) % sim->weather.node_count, pick);
}

/* Now and then it is not told, or late: the one before goes on then. */
void sim_rules_appoint(struct sim_node *leader) {
    struct sim *sim = leader->sim;
    struct replica *replica = leader->replica;
    struct raft_holder holders[SIM_NODES_MAX];
    uint64_t division = replica->local_reads.division;
    raft_term term = raft_status(replica->raft)->term;
    bool is_told = leader->told_division == division && leader->told_term == term;
    if (is_told || sim->weather.holders_percent == 0 || sim_random_percent(&sim->rules_random, 90))
        return;
    leader->told_division = division;
    leader->told_term = term;
    if (division == 0) /* without a rule, no member would use its lease */
        change_at(sim, leader->number, sim_random_next(&sim->rules_random));
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        uint64_t chance = sim_mix(sim->options.seed + division, i);
        bool is_holder = chance % 100 < sim->weather.holders_percent;
        holders[i].id = sim->nodes[i].id;
        holders[i].sets = !is_holder          ? 0
                          : chance >> 62 == 0 ? chance >> 32 & 0xffff
                                              : RAFT_SETS_ALL;
    }
    replica_set_holders(replica, division, holders, sim->weather.node_count);
}
