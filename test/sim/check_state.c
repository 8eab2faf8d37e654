#include "sim/sim.h"

void sim_check_state(struct sim_checks *checks, const struct sim_node *node) {
    const struct kv_meta *meta = kv_machine_meta(node->replica->machine);
    if (meta->applied_index == 0)
        return;
    uint64_t state = sim_mix(meta->hash, (uint64_t)meta->revision);
    if (sim_table_settle(&checks->hashes, meta->applied_index, state) != state)
        sim_fail(checks->sim, "node %zu has another state at %llu", node->number,
                 (unsigned long long)meta->applied_index);
}

void sim_check_origins(struct sim_checks *checks, const struct sim_node *node,
                       const struct kv_request *request, const struct kv_response *response) {
    struct kv_machine *machine = node->replica->machine;
    struct kv_origin origin = {0};
    if (request->has_origin && !request->keeps_origins &&
        kv_machine_meta(machine)->sweep_revision != 0)
        sim_fail(checks->sim, "the entry %llu sweeps without keeping origins",
                 (unsigned long long)response->index);
    if (request->operation != KV_PUT || response->status != STATUS_OK ||
        kv_machine_origin(machine, response->revision, &origin) != STATUS_OK)
        return;
    if (origin.at_ms != 0 && !bytes_equal(origin.message, request->sender.message))
        sim_fail(checks->sim, "the entry %llu has lost its message",
                 (unsigned long long)response->index);
}
