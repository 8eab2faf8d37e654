#include "sim/copies.h"

#include "sim/sim.h"

#include <stdlib.h>

static bool find_start(void *context, uint64_t counter, uint64_t *ret_nonce) {
    const struct sim_copy *copy = context;
    *ret_nonce = copy->nonces[counter];
    return counter > 0;
}

static void take(struct sim_copy *copy, const struct sim_node *node, uint64_t nonce) {
    const struct sim_disk *disk = &node->disk;
    uint64_t counter = disk->start_count + 1;
    *copy = (struct sim_copy){.nonces = calloc(counter, sizeof *copy->nonces)};
    CHECK(copy->nonces);
    memcpy(copy->nonces, disk->nonces, counter * sizeof *copy->nonces);
    if (disk->configuration_count > 0)
        copy->members = disk->configurations[disk->configuration_count - 1];
    copy->party.self = (struct handshake_self){.id = node->id,
                                               .cluster_id = 1,
                                               .current = {.counter = counter, .nonce = nonce},
                                               .last_index = disk->last_index,
                                               .find_start = find_start,
                                               .context = copy};
    sim_party_start(&copy->party, disk, &copy->members, node->election_ms);
}

/* A node that is down has forgotten what it was shown. */
static bool has_seen_more(const struct sim_node *node, size_t number) {
    const struct handshake_self *copy = &node->sim->copies[number].party.self;
    return node->replica && node->shown[number].id == copy->id &&
           node->shown[number].held_index > copy->last_index;
}

static void collect_evidence(struct sim *sim, size_t number) {
    struct sim_copy *copy = &sim->copies[number];
    copy->started_us = sim->now_us;
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        struct sim_node *node = &sim->nodes[i];
        copy->evidence[i] =
            (struct sim_evidence){.life = node->disk.life,
                                  .has_seen_more = has_seen_more(node, number),
                                  .link_number = sim_links_let_out(node, copy->party.self.id)};
    }
}

static void boot(void *context, void *data, uint64_t subset) {
    struct sim *sim = context;
    (void)data;
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        struct sim_copy *copy = &sim->copies[i];
        if (!(subset >> i & 1) || !copy->nonces)
            continue;
        sim_trace(sim, "a copy of node %zu starts", i);
        sim->result.copy_count++;
        copy->is_running = true;
        collect_evidence(sim, i);
        sim_links_up(sim, SIM_COPY_OF(i));
    }
}

/* A move, but of a directory that was copied too early. */
static void stop_original(void *context, void *data, uint64_t number) {
    struct sim *sim = context;
    (void)data;
    if (sim->is_calm)
        return;
    sim->copies[number].has_stopped_original = true;
    sim_stop_node(sim, number);
}

/* One time in three, all nodes are copied. */
void sim_copies_take(struct sim *sim, struct sim_fault *fault) {
    uint64_t wanted = fault->pick % 3 == 0 ? UINT64_MAX : fault->pick >> 8;
    CHECK(sim->weather.node_count > 0);
    fault->mark = 0;
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        const struct sim_node *node = &sim->nodes[i];
        if (!(wanted >> i & 1) || !node->replica || node->is_doomed || sim->copies[i].nonces)
            continue;
        take(&sim->copies[i], node, sim_mix(fault->pick, i));
        fault->mark |= UINT64_C(1) << i;
    }
    uint64_t delay_us = (fault->pick >> 24) % (fault->lasts_us / 2);
    size_t moved = (size_t)(fault->pick >> 48) % sim->weather.node_count;
    if (sim->weather.stops_originals && fault->mark >> moved & 1)
        sim_plan(sim, delay_us >> (fault->pick >> 61), stop_original, sim, NULL, moved);
    sim_plan(sim, delay_us, boot, sim, NULL, fault->mark);
}

void sim_copy_stop(struct sim *sim, size_t number) {
    sim->copies[number].is_running = false;
    sim_links_down(sim, SIM_COPY_OF(number));
}

void sim_copies_remove(struct sim *sim, uint64_t subset) {
    for (size_t i = 0; i < sim->weather.node_count; i++) {
        if (!(subset >> i & 1) || !sim->copies[i].nonces)
            continue;
        sim_copy_stop(sim, i);
        free(sim->copies[i].nonces);
        sim->copies[i].nonces = NULL;
        if (sim->copies[i].has_stopped_original && !sim->is_calm)
            sim_start_node(sim, i);
    }
}

/* ---- Verdicts -------------------------------------------------------------------------------- */

void sim_copy_refuses(struct sim *sim, size_t number, const struct handshake *handshake) {
    struct sim_copy *copy = &sim->copies[number];
    bool stops = handshake->state == HANDSHAKE_COPY_SELF &&
                 start_history_believes(&copy->members, handshake->peer);
    if (handshake->state == HANDSHAKE_ROLLED_BACK_SELF)
        stops = start_history_accuse(&copy->party.memory, &copy->members, copy->party.self.id,
                                     handshake->peer) == HANDSHAKE_CONVICTED;
    if (!stops)
        return;
    sim_trace(sim, "the copy of node %zu stops", number);
    sim->result.stopped_copy_count++;
    sim_copy_stop(sim, number);
}

/* A node that has not reached the original since its own start cannot know that the accuser is a
 * copy. It may fall silent or exit, but it keeps its identity and must return. */
void sim_copy_is_refused(struct sim_node *node, size_t number, const struct handshake *handshake) {
    struct sim *sim = node->sim;
    bool is_expelled =
        handshake->state == HANDSHAKE_COPY_SELF || handshake->state == HANDSHAKE_ROLLED_BACK_SELF;
    if (!is_expelled || node->is_rolled_back)
        return;
    const struct handshake_peer *original =
        start_history_find(&node->party.memory, handshake->peer);
    bool knows_better =
        original && original->has_met && !(sim->copies[number].cleared >> node->number & 1);
    if (handshake->state == HANDSHAKE_COPY_SELF || knows_better)
        sim_fail(sim, "a copy of node %zu expels the healthy node %zu", number, node->number);
    if (start_history_accuse(&node->party.memory, raft_configuration(node->replica->raft), node->id,
                             handshake->peer) == HANDSHAKE_CONVICTED)
        sim_end_process(sim, node);
}

/* Whether the node has had a reason to object ever since the copy started. */
static bool would_object(struct sim_node *node, const struct sim_copy *copy) {
    const struct sim_evidence *evidence = &copy->evidence[node->number];
    const struct handshake_self *self = &copy->party.self;
    const struct handshake_peer *original = start_history_find(&node->party.memory, self->id);
    if (!node->replica || node->disk.life != evidence->life || !original ||
        original->newest.counter >= self->current.counter)
        return false;
    return evidence->has_seen_more || (evidence->link_number != 0 &&
                                       evidence->link_number == sim_links_let_out(node, self->id));
}

static void check_leader_was_heard(struct sim_node *node, size_t number) {
    struct sim *sim = node->sim;
    const struct sim_copy *copy = &sim->copies[number];
    raft_id id = node->party.memory.leader;
    if (id == 0 || node->leader_since_us >= copy->started_us ||
        start_history_find(&node->party.memory, copy->party.self.id)->newest.counter == 0)
        return;
    struct sim_node *leader = sim_node_of(sim, id);
    if (leader->id == id && would_object(leader, copy))
        sim_fail(sim, "node %zu accepts a copy of node %zu, to which its leader objects",
                 node->number, number);
}

static void check_members_had_time(struct sim *sim, size_t number) {
    const struct sim_copy *copy = &sim->copies[number];
    if (sim->now_us >= copy->started_us + 1000 * copy->party.inquiry.patience_ms)
        return;
    for (size_t i = 0; i < sim->weather.node_count; i++)
        if (raft_configuration_find(&copy->members, sim->nodes[i].id) &&
            !(copy->met_copies >> i & 1) && would_object(&sim->nodes[i], copy))
            sim_fail(sim, "a copy of node %zu is accepted before node %zu could object", number, i);
}

void sim_copy_is_accepted(struct sim_node *node, size_t number) {
    struct sim *sim = node->sim;
    const struct handshake_self *copy = &sim->copies[number].party.self;
    if (sim_links_let_out(node, copy->id) != 0)
        sim_fail(sim, "node %zu accepts a copy of node %zu, to which it is connected", node->number,
                 number);
    if (has_seen_more(node, number))
        sim_fail(sim, "node %zu accepts a copy of node %zu, which has acknowledged more",
                 node->number, number);
    check_leader_was_heard(node, number);
    check_members_had_time(sim, number);
    sim_trace(sim, "node %zu takes the copy of node %zu for a move", node->number, number);
    sim->result.unnoticed_copy_count++;
    sim_copy_stop(sim, number);
}
