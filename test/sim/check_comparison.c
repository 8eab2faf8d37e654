#include "sim/sim.h"

/* A server compares once a second. Runs are short, so the simulation does it more often. */
#define COMPARE_US 100000

/* The node itself first, then the others with the hashes that they sent last. */
static struct node_comparison compare(struct sim_checks *checks, const struct sim_node *node) {
    const struct sim *sim = checks->sim;
    struct health_states states = {.count = sim->weather.node_count};
    states.quorum = (uint32_t)states.count / 2 + 1;
    for (size_t i = 0; i < states.count; i++) {
        size_t number = (node->number + i) % states.count;
        states.members[i] = (struct health_state){.id = sim->nodes[number].id,
                                                  .is_voter = true,
                                                  .hashes = &checks->comparers[number].sent};
    }
    struct node_comparison result = health_compare(&checks->comparers[node->number].pairs, &states);
    if (result.diverged_count > 0 || result.is_disputed)
        sim_fail(checks->sim, "node %zu reports a state hash mismatch", node->number);
    return result;
}

void sim_check_comparison(struct sim_checks *checks, const struct sim_node *node) {
    struct sim_comparer *comparer = &checks->comparers[node->number];
    if (checks->sim->now_us < comparer->due_us)
        return;
    comparer->due_us = checks->sim->now_us + COMPARE_US;
    comparer->sent = *replica_hashes(node->replica);
    (void)compare(checks, node); /* how far it has compared matters only at the end */
}

void sim_check_all_compared(struct sim_checks *checks) {
    struct sim *sim = checks->sim;
    raft_index applied = UINT64_MAX;
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        if (!sim->nodes[i].replica)
            return;
        checks->comparers[i].sent = *replica_hashes(sim->nodes[i].replica);
        if (i > 0 && sim_node_applied(&sim->nodes[i]) != applied)
            return;
        applied = sim_node_applied(&sim->nodes[i]);
    }
    if (sim->weather.node_count > 1 && compare(checks, &sim->nodes[0]).compared_index != applied)
        sim_fail(sim, "the nodes do not compare their hashes at %llu", (unsigned long long)applied);
}
