#include "sim/detours.h"

#include "base/deadline.h"
#include "sim/sim.h"

#include <stdlib.h>

#define PING_MS 1000
#define RETRY_US ((uint64_t)20000)

enum note_kind { NOTE_PING, NOTE_PONG, NOTE_PROBE, NOTE_PROBE_ANSWER };

struct note {
    enum note_kind kind;
    uint64_t sent_at_us;       /* of the ping or the probe */
    struct detour_stamp stamp; /* of probes and their responses, like the next */
    bool is_broken;
    size_t from; /* the node that sent it last, and the connection */
    uint64_t link_number;
};

/* ---- Notes ----------------------------------------------------------------------------------- */

static void arrive(void *context, void *data, uint64_t tag);

static void send(struct sim_node *node, raft_id hop, struct note note) {
    struct sim *sim = node->sim;
    struct sim_node *to = sim_node_of(sim, hop);
    note.from = node->number;
    note.link_number = sim_links_let_out(node, hop);
    if (note.link_number == 0 || sim->network.cuts[node->number][to->number] > 0)
        return;
    struct note *copy = malloc(sizeof *copy);
    CHECK(copy);
    *copy = note;
    uint64_t way_us = sim_network_way_us(&sim->network, node->number, to->number) +
                      sim->network.extra_delay_us[node->number][to->number];
    sim_plan_owned(sim, way_us, arrive, to, copy, 0);
}

static void take_probe(struct sim_node *node, raft_id relay, struct note note) {
    raft_id from = note.stamp.from;
    uint64_t now_ms = sim_node_clock_ms(node);
    if (note.kind == NOTE_PROBE_ANSWER) {
        detours_probe_answered(&node->detours, from, relay, node->sim->now_us - note.sent_at_us,
                               now_ms);
        return;
    }
    note.kind = NOTE_PROBE_ANSWER;
    note.stamp = detours_stamp(&node->detours, from);
    send(node, relay, note);
    detours_probed(&node->detours, from, note.is_broken, now_ms);
}

static void take(struct sim_node *node, const struct handshake *handshake, struct note note) {
    detours_heard(&node->detours, handshake->peer, sim_node_clock_ms(node));
    if (note.kind == NOTE_PING) {
        note.kind = NOTE_PONG;
        send(node, handshake->peer, note);
    } else if (note.kind == NOTE_PONG) {
        detours_pong(&node->detours, handshake->peer, (node->sim->now_us - note.sent_at_us) / 1000);
    } else {
        switch (detours_admit(&node->detours, handshake, note.stamp)) {
        case DETOUR_DROP: break;
        case DETOUR_TAKE: take_probe(node, handshake->peer, note); break;
        case DETOUR_PASS_ON:
            send(node, note.stamp.to, note);
            if (note.kind == NOTE_PROBE)
                detours_probe_relayed(&node->detours, note.stamp.to, sim_node_clock_ms(node));
            break;
        }
    }
    sim_node_wake(node);
}

static void arrive(void *context, void *data, uint64_t tag) {
    struct sim_node *node = context;
    const struct note note = *(struct note *)data;
    const struct handshake *handshake = sim_links_handshake(node, note.from, note.link_number);
    if (handshake && node->pauses > 0) {
        sim_plan_owned(node->sim, RETRY_US, arrive, node, data, tag);
        return;
    }
    free(data);
    if (handshake)
        take(node, handshake, note);
}

/* ---- Ports ----------------------------------------------------------------------------------- */

static void port_ping(void *context, raft_id id) {
    struct sim_node *node = context;
    send(node, id, (struct note){.kind = NOTE_PING, .sent_at_us = node->sim->now_us});
}

static void port_probe(void *context, raft_id relay, struct detour_stamp stamp, bool is_broken) {
    struct sim_node *node = context;
    send(node, relay,
         (struct note){.kind = NOTE_PROBE,
                       .sent_at_us = node->sim->now_us,
                       .stamp = stamp,
                       .is_broken = is_broken});
}

static bool port_is_receiving(void *context, raft_id id, uint64_t within_ms) {
    (void)context, (void)id, (void)within_ms; /* messages arrive in one piece */
    return false;
}

static void port_on_route(void *context, raft_id id) {
    struct sim_node *node = context;
    sim_trace(node->sim, "node %zu takes a detour to node %zu", node->number,
              sim_node_of(node->sim, id)->number);
    replica_peer_found(node->replica);
}

static void close_link(void *context, void *data, uint64_t other) {
    struct sim_node *node = context;
    (void)data;
    sim_links_break(node->sim, node->number, other);
}

static void port_close(void *context, raft_id id) {
    struct sim_node *node = context;
    size_t other = sim_node_of(node->sim, id)->number;
    sim_trace(node->sim, "node %zu closes its broken link to node %zu", node->number, other);
    node->sim->result.closed_count++;
    sim_plan(node->sim, 0, close_link, node, nullptr, other);
}

/* The kernel of a frozen process responds. */
static bool port_knock_is_answered(void *context, raft_id id) {
    const struct sim_node *node = context;
    const struct sim_network *network = &node->sim->network;
    size_t other = sim_node_of(node->sim, id)->number;
    return network->cuts[node->number][other] == 0 && network->cuts[other][node->number] == 0;
}

static bool port_knock(void *context, raft_id id, uint64_t within_ms) {
    (void)within_ms;
    return !port_knock_is_answered(context, id);
}

static void port_on_vanished(void *context, raft_id id) {
    struct sim_node *node = context;
    sim_trace(node->sim, "node %zu takes its leader for vanished", node->number);
    replica_peer_lost(node->replica, id);
}

void sim_detours_start(struct sim_node *node) {
    node->detours = (struct detours){.self = &node->party.self,
                                     .memory = &node->party.memory,
                                     .members = raft_configuration(node->replica->raft),
                                     .election_ms = node->election_ms,
                                     .ports = {.context = node,
                                               .ping = port_ping,
                                               .probe = port_probe,
                                               .is_receiving = port_is_receiving,
                                               .on_route = port_on_route,
                                               .close = port_close,
                                               .knock = port_knock,
                                               .knock_is_answered = port_knock_is_answered,
                                               .on_vanished = port_on_vanished}};
    node->ping_at_ms = 0;
}

void sim_detours_tick(struct sim_node *node) {
    uint64_t now_ms = sim_node_clock_ms(node);
    detours_tick(&node->detours, now_ms);
    if (now_ms < node->ping_at_ms)
        return;
    node->ping_at_ms = now_ms + PING_MS;
    for (size_t i = 0; i < node->detours.count; i++)
        detours_ping(&node->detours, node->detours.peers[i].id, now_ms);
}

uint64_t sim_detours_deadline_ms(const struct sim_node *node) {
    return earliest(node->ping_at_ms, detours_deadline_ms(&node->detours));
}

/* ---- Messages -------------------------------------------------------------------------------- */

static void pass_on(struct sim_node *node, const struct sim_message *message) {
    const struct raft_message *raft = &message->replica.message;
    struct sim_stamp stamp = message->stamp;
    if (sim_node_of(node->sim, raft->from)->number != stamp.sender)
        sim_fail(node->sim, "node %zu relays a message a second time", node->number);
    stamp.sender = node->number;
    stamp.link_number = sim_links_let_out(node, raft->to);
    bool is_append = raft->kind == RAFT_APPEND;
    if (stamp.link_number != 0)
        sim_network_send(&node->sim->network, raft->to, raft,
                         is_append ? raft->append.entries : NULL,
                         is_append ? raft->append.count : 0, &stamp);
}

static void check_starts(struct sim_node *node, const struct sim_message *message) {
    if (message->stamp.receiver_life != node->disk.life)
        sim_fail(node->sim, "node %zu takes a relayed message for its last start", node->number);
    if (!sim_disk_has_noted(&node->disk, message->replica.message.from, message->stamp.start))
        sim_fail(node->sim, "node %zu takes a relayed message of an unknown start", node->number);
}

bool sim_detours_let_in(struct sim_node *node, const struct sim_message *message) {
    const struct raft_message *raft = &message->replica.message;
    const struct handshake *handshake =
        sim_links_handshake(node, message->stamp.sender, message->stamp.link_number);
    if (!handshake || node->pauses > 0)
        return false;
    enum detour_verdict verdict = detours_admit_message(&node->detours, handshake, raft);
    if (verdict == DETOUR_PASS_ON)
        pass_on(node, message);
    if (verdict != DETOUR_TAKE)
        return false;
    check_starts(node, message);
    sim_links_show(node, raft->from, raft->held_index);
    node->sim->result.relayed_count++;
    return true;
}
