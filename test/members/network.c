/* Connections keep the order of messages, as TCP does. Packet loss shows as delay. */
#include "world.h"

#define DIAL_US 200000
#define LOSS_PERCENT 30
#define RETRANSMIT_US ((uint64_t)200000)
#define RETRANSMITS_MAX 6

struct packet {
    sim_action *action;
    void *data;
    size_t from;
};

/* ---- Connections ----------------------------------------------------------------------------- */

static void set_end(struct node *node, const struct node *peer, uint64_t connection) {
    struct link *link = &node->from[peer->number];
    link->connection = connection;
    link->heard_at_ms = clock_ms();
    link->arrival_at_us = link->digest_at_ms = 0;
    if (connection != 0) {
        replica_peer_found(node->replica);
        members_peer_found(node->members);
    } else {
        replica_peer_lost(node->replica, peer->identity.id);
    }
    node_wake(node);
}

static void set_connection(struct node *a, struct node *b, uint64_t connection) {
    set_end(a, b, connection);
    set_end(b, a, connection);
}

static void tend_connection(struct node *a, struct node *b) {
    struct link *link = &a->from[b->number];
    bool passes = link->fault != FAULT_CUT && b->from[a->number].fault != FAULT_CUT;
    if (passes)
        link->passed_at_ms = clock_ms();
    if (passes && link->connection == 0 && world_chance(90))
        set_connection(a, b, ++world.connection_count);
    else if (link->connection != 0 && world.has_keepalives &&
             clock_ms() > link->passed_at_ms + world.election_ms)
        set_connection(a, b, 0);
}

static void tend_connections(void *context, void *data, uint64_t tag) {
    FOR_EACH_NODE (a)
        for (struct node *b = world.nodes; b < a; b++)
            if (a->replica && b->replica)
                tend_connection(a, b);
    world_plan(DIAL_US, tend_connections, context, data, tag);
}

/* One data center, or regions whose longest RTT is a twelfth of the election timeout. */
void network_open(void) {
    uint64_t most_us = world_chance(40) ? 300 : 1000 * world.election_ms / 24;
    FOR_EACH_NODE (a)
        for (struct node *b = world.nodes; b < a; b++)
            a->from[b->number].delay_us = b->from[a->number].delay_us = world_between(100, most_us);
    world_plan(0, tend_connections, NULL, NULL, 0);
}

void network_disconnect(struct node *node) {
    FOR_EACH_NODE (peer)
        if (node->from[peer->number].connection != 0)
            set_connection(node, peer, 0);
}

/* ---- Messages -------------------------------------------------------------------------------- */

static void arrive(void *context, void *data, uint64_t connection) {
    struct node *node = context;
    const struct packet *packet = data;
    struct link *link = &node->from[packet->from];
    if (link->connection != connection)
        return;
    link->heard_at_ms = clock_ms();
    packet->action(node, packet->data, packet->from);
}

void network_send(struct node *from, struct node *to, sim_action *action, void *data) {
    struct link *link = to ? &to->from[from->number] : NULL;
    if (!link || link->connection == 0 || link->fault == FAULT_CUT)
        return;
    uint64_t at_us = world.now_us + link->delay_us + world_between(0, link->delay_us / 8);
    for (int i = 0; link->fault == FAULT_LOSSY && i < RETRANSMITS_MAX && world_chance(LOSS_PERCENT);
         i++)
        at_us += RETRANSMIT_US << i;
    if (at_us > link->arrival_at_us)
        link->arrival_at_us = at_us;
    const struct packet packet = {action, data, from->number};
    world_plan(link->arrival_at_us - world.now_us, arrive, to, world_copy(&packet, sizeof packet),
               link->connection);
}

static void take_raft(void *node, void *event, uint64_t from) {
    (void)from;
    node_post(node, event);
}

void network_send_raft(void *node, const struct raft_message *message,
                       const struct raft_entry *entries, size_t count) {
    struct node *from = node, *to = world_find(message->to);
    struct replica_message copy = {.event.kind = REPLICA_MESSAGE, .message = *message};
    if (message->kind == RAFT_APPEND) {
        if (!to || to->from[from->number].fault == FAULT_NO_APPENDS)
            return;
        struct raft_entry *copies = world_copy(entries, count * sizeof *entries);
        for (size_t i = 0; i < count; i++)
            copies[i].payload.data = world_copy(entries[i].payload.data, entries[i].payload.len);
        copy.message.append.entries = copies;
        copy.message.append.count = count;
    }
    network_send(from, to, take_raft, world_copy(&copy, sizeof copy));
}
