#include "sim/sim.h"

void sim_check_one_leader(struct sim_checks *checks, const struct sim_node *node) {
    raft_term term = raft_status(node->replica->raft)->term;
    if (sim_table_get(&checks->leaders, term, 0) == 0)
        sim_trace(checks->sim, "node %zu leads term %llu", node->number, (unsigned long long)term);
    raft_id leader = sim_table_settle(&checks->leaders, term, node->id);
    if (leader != node->id)
        sim_fail(checks->sim, "two leaders in term %llu: nodes %llu and %zu",
                 (unsigned long long)term, (unsigned long long)((leader - 1) % SIM_NODES_MAX),
                 node->number);
}

void sim_check_no_older_lease(struct sim_checks *checks, const struct sim_node *leader) {
    struct sim *sim = checks->sim;
    raft_term term = raft_status(leader->replica->raft)->term;
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        const struct sim_node *old = &sim->nodes[i];
        if (sim_node_leads(old) && raft_status(old->replica->raft)->term < term &&
            raft_has_lease(old->replica->raft, sim_node_clock_ms(old)))
            sim_fail(sim, "node %zu leads while node %zu has a lease", leader->number, i);
    }
}
