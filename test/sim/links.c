#include "sim/links.h"

#include "sim/sim.h"

#include <stdlib.h>

#define RETRY_US ((uint64_t)20000)

/* A hello on its way. */
struct flight {
    uint64_t number;
    size_t from;
    size_t to;
    struct handshake_hello hello;
};

static struct sim_link *link_of(struct sim *sim, size_t a, size_t b) {
    CHECK(a != b);
    return &sim->links.links[a < b ? a : b][a < b ? b : a];
}

/* The end at `self`. */
static struct sim_end *end_of(struct sim *sim, size_t self, size_t other) {
    return &link_of(sim, self, other)->ends[self > other];
}

/* Two parties, and the number of their connection, as the tag of an event. */
static uint64_t tag_of(struct sim *sim, size_t self, size_t other) {
    return self + (other + link_of(sim, self, other)->number * SIM_PARTIES_MAX) * SIM_PARTIES_MAX;
}

/* False: that connection is over. */
static bool read_tag(struct sim *sim, uint64_t tag, size_t *ret_self, size_t *ret_other) {
    *ret_self = tag % SIM_PARTIES_MAX;
    *ret_other = tag / SIM_PARTIES_MAX % SIM_PARTIES_MAX;
    return tag == tag_of(sim, *ret_self, *ret_other);
}

static void settle(struct sim *sim, size_t self, size_t other);
static void plan_review(struct sim *sim, size_t self, uint64_t delay_us);

/* ---- Parties --------------------------------------------------------------------------------- */

static bool is_copy(size_t party) {
    return party >= SIM_NODES_MAX;
}

static size_t place_of(size_t party) {
    return party % SIM_NODES_MAX;
}

static struct sim_party *party_of(struct sim *sim, size_t party) {
    return is_copy(party) ? &sim->copies[place_of(party)].party : &sim->nodes[party].party;
}

static bool is_running(const struct sim *sim, size_t party) {
    return is_copy(party) ? sim->copies[place_of(party)].is_running
                          : sim->nodes[party].replica != NULL;
}

static bool is_paused(const struct sim *sim, size_t party) {
    return !is_copy(party) && sim->nodes[party].pauses > 0;
}

static bool is_linked(struct sim *sim, size_t a, size_t b) {
    return a != b && link_of(sim, a, b)->is_up;
}

void sim_party_start(struct sim_party *party, const struct sim_disk *disk,
                     const struct raft_configuration *members, uint64_t election_ms) {
    start_history_init(&party->memory);
    for (size_t i = 0; i < disk->note_count; i++)
        CHECK(start_history_load(&party->memory, disk->notes[i].id, disk->notes[i].pair) ==
              STATUS_OK);
    start_inquiry_begin(&party->inquiry, &party->memory, members, party->self.id, election_ms);
}

/* ---- Hellos ---------------------------------------------------------------------------------- */

/* A node may go away while it takes one: each looks anew whether there is a connection. */
static void take_hellos(struct sim *sim, size_t self, size_t other);

static void look_again(void *context, void *data, uint64_t tag) {
    struct sim *sim = context;
    size_t self, other;
    (void)data;
    (void)read_tag(sim, tag, &self, &other); /* the wait outlasts its connection */
    end_of(sim, self, other)->is_waiting = false;
    take_hellos(sim, self, other);
}

static bool must_wait(struct sim *sim, size_t self, size_t other) {
    return is_paused(sim, self) || sim->network.cuts[place_of(other)][place_of(self)] > 0;
}

static void wait(struct sim *sim, size_t self, size_t other) {
    struct sim_end *end = end_of(sim, self, other);
    if (end->is_waiting)
        return;
    end->is_waiting = true;
    sim_plan(sim, RETRY_US, look_again, sim, NULL, tag_of(sim, self, other));
}

static void take_hellos(struct sim *sim, size_t self, size_t other) {
    const struct sim_link *link = link_of(sim, self, other);
    struct sim_end *end = end_of(sim, self, other);
    uint64_t number = link->number;
    while (link->is_up && link->number == number && end->count > 0) {
        if (must_wait(sim, self, other)) {
            wait(sim, self, other);
            return;
        }
        struct handshake_hello hello = end->hellos[end->first];
        end->first = (end->first + 1) % SIM_HELLOS_MAX;
        end->count--;
        hello.seal = hello.answer != 0 ? HANDSHAKE_SEAL_RIGHT : HANDSHAKE_SEAL_NONE;
        bool was_cleared = end->handshake.is_cleared;
        handshake_receive(&end->handshake, &hello);
        if (end->handshake.is_cleared && !was_cleared)
            plan_review(sim, self, 0);
        settle(sim, self, other);
    }
}

static void arrive(void *context, void *data, uint64_t tag) {
    struct sim *sim = context;
    struct flight flight = *(struct flight *)data;
    (void)tag;
    free(data);
    const struct sim_link *link = link_of(sim, flight.from, flight.to);
    struct sim_end *end = end_of(sim, flight.to, flight.from);
    if (!link->is_up || link->number != flight.number)
        return;
    CHECK(end->count < SIM_HELLOS_MAX);
    end->hellos[(end->first + end->count++) % SIM_HELLOS_MAX] = flight.hello;
    take_hellos(sim, flight.to, flight.from);
}

static void send(struct sim *sim, size_t from, size_t to, const struct handshake_hello *hello) {
    struct sim_end *end = end_of(sim, to, from);
    struct flight *flight = malloc(sizeof *flight);
    CHECK(flight);
    *flight = (struct flight){.number = link_of(sim, from, to)->number,
                              .from = from,
                              .to = to,
                              .hello = *hello};
    uint64_t at_us = sim->now_us + sim_network_way_us(&sim->network, place_of(from), place_of(to)) +
                     sim->network.extra_delay_us[place_of(from)][place_of(to)];
    if (at_us < end->arrival_us)
        at_us = end->arrival_us;
    end->arrival_us = at_us;
    sim_plan_owned(sim, at_us - sim->now_us, arrive, sim, flight, 0);
}

/* ---- Held indexes ---------------------------------------------------------------------------- */

void sim_links_show(struct sim_node *node, raft_id id, raft_index held_index) {
    struct sim_shown *shown = &node->shown[sim_node_of(node->sim, id)->number];
    if (start_history_find(&node->party.memory, id) &&
        (shown->id != id || shown->held_index < held_index))
        *shown = (struct sim_shown){.id = id, .held_index = held_index};
}

static bool reaches(struct sim *sim, size_t self, size_t other) {
    return is_linked(sim, self, other) && !must_wait(sim, other, self) &&
           end_of(sim, other, self)->handshake.state == HANDSHAKE_OPEN;
}

/* The note PEERS_HELD of peers/copies.c. A real connection times out where a simulated one only
 * waits, so a member that is paused or cut off counts as disconnected. */
static void share_held(struct sim *sim, size_t self, size_t absent) {
    const struct sim_node *node = &sim->nodes[self];
    const struct sim_shown *shown = &node->shown[absent];
    const struct handshake_peer *known = start_history_find(&node->party.memory, shown->id);
    if (!known || known->id != sim->nodes[absent].id || reaches(sim, self, absent) ||
        detours_relay(&node->detours, known->id, sim_node_clock_ms(node)) != 0)
        return;
    for (size_t other = 0; other < sim->weather.node_count; other++) {
        if (!reaches(sim, self, other))
            continue;
        start_history_learn_held(&sim->nodes[other].party.memory, known->id, known->held);
        sim_links_show(&sim->nodes[other], known->id, shown->held_index);
    }
}

/* ---- Reviews and probes ---------------------------------------------------------------------- */

static void review(struct sim *sim, size_t self) {
    for (size_t other = 0; !is_copy(self) && other < sim->weather.node_count; other++)
        share_held(sim, self, other);
    for (size_t other = 0; other < SIM_PARTIES_MAX; other++)
        if (is_linked(sim, self, other))
            handshake_review(&end_of(sim, self, other)->handshake);
    for (size_t other = 0; other < SIM_PARTIES_MAX; other++)
        if (is_linked(sim, self, other))
            settle(sim, self, other);
}

static bool inquiry_ends(struct sim *sim, size_t self) {
    struct start_inquiry *inquiry = &party_of(sim, self)->inquiry;
    if (is_copy(self))
        return start_inquiry_ends(inquiry, &sim->copies[place_of(self)].members,
                                  sim->now_us / 1000);
    const struct sim_node *node = &sim->nodes[self];
    return start_inquiry_ends(inquiry, raft_configuration(node->replica->raft),
                              sim_node_clock_ms(node));
}

static void review_now(void *context, void *data, uint64_t self) {
    struct sim *sim = context;
    (void)data;
    sim->links.is_reviewing[self] = false;
    if (!is_running(sim, self))
        return;
    if (is_paused(sim, self)) {
        plan_review(sim, self, RETRY_US);
        return;
    }
    (void)inquiry_ends(sim, self); /* the review follows either way */
    review(sim, self);
    if (start_inquiry_deadline_ms(&party_of(sim, self)->inquiry) != UINT64_MAX)
        plan_review(sim, self, RETRY_US);
}

static void plan_review(struct sim *sim, size_t self, uint64_t delay_us) {
    if (!sim->links.is_reviewing[self])
        sim_plan(sim, delay_us, review_now, sim, NULL, self);
    sim->links.is_reviewing[self] = true;
}

static void inquire(struct sim *sim, size_t self) {
    if (inquiry_ends(sim, self))
        review(sim, self);
    else if (start_inquiry_deadline_ms(&party_of(sim, self)->inquiry) != UINT64_MAX)
        plan_review(sim, self, RETRY_US);
}

/* The ping is repeated until the earlier start responds or its connection is over. */
static void probe(void *context, void *data, uint64_t tag) {
    struct sim *sim = context;
    size_t self, other;
    (void)data;
    if (!read_tag(sim, tag, &self, &other))
        return;
    struct handshake *handshake = &end_of(sim, self, other)->handshake;
    size_t earlier = (other + SIM_NODES_MAX) % SIM_PARTIES_MAX;
    if (!is_linked(sim, self, earlier) ||
        !handshake_lets_out(&end_of(sim, self, earlier)->handshake, handshake->peer))
        return;
    if (must_wait(sim, self, earlier) || must_wait(sim, earlier, self)) {
        sim_plan(sim, RETRY_US, probe, sim, NULL, tag);
        return;
    }
    handshake_outlived(handshake);
    settle(sim, self, other);
}

/* ---- What handshakes say --------------------------------------------------------------------- */

/* Between nodes, only one that was rolled back may be refused; that it was, it must learn itself,
 * from a member. Whoever is silent for good is lost. */
static void heed_between_nodes(struct sim_node *node, const struct sim_node *other,
                               enum handshake_state state) {
    struct sim *sim = node->sim;
    bool blames_self = state == HANDSHAKE_ROLLED_BACK_SELF || state == HANDSHAKE_COPY_SELF ||
                       state == HANDSHAKE_KNOWS_COPY;
    bool blames_other = state == HANDSHAKE_ROLLED_BACK_PEER || state == HANDSHAKE_COPY_PEER;
    if (!(blames_self && node->is_rolled_back) && !(blames_other && other->is_rolled_back))
        sim_fail(sim, "node %zu refuses node %zu: %s", node->number, other->number,
                 handshake_state_text(state));
    if (state == HANDSHAKE_ROLLED_BACK_SELF &&
        start_history_accuse(&node->party.memory, raft_configuration(node->replica->raft), node->id,
                             other->id) != HANDSHAKE_UNJUDGED)
        sim_lose(sim, node);
}

static void heed(struct sim *sim, size_t self, size_t other) {
    const struct handshake *handshake = &end_of(sim, self, other)->handshake;
    sim_trace(sim, "party %zu refuses party %zu: %s", self, other,
              handshake_state_text(handshake->state));
    if (is_copy(self))
        sim_copy_refuses(sim, place_of(self), handshake);
    else if (is_copy(other))
        sim_copy_is_refused(&sim->nodes[self], place_of(other), handshake);
    else
        heed_between_nodes(&sim->nodes[self], &sim->nodes[other], handshake->state);
}

/* A copy's disk takes no time. A node does not record a copy: see copies.h. */
static void note(struct sim *sim, size_t self, size_t other, raft_id id,
                 struct handshake_pair pair) {
    if (is_copy(self)) {
        start_history_noted(&party_of(sim, self)->memory, id, pair);
        plan_review(sim, self, 0);
    } else if (is_copy(other)) {
        sim_disk_recall_note(&sim->nodes[self].disk, id, &party_of(sim, self)->memory);
        sim_copy_is_accepted(&sim->nodes[self], place_of(other));
    } else {
        sim_disk_note(&sim->nodes[self].disk, id, pair);
    }
}

static void settle(struct sim *sim, size_t self, size_t other) {
    struct sim_end *end = end_of(sim, self, other);
    struct handshake *handshake = &end->handshake;
    struct handshake_hello hello;
    struct handshake_pair pair;
    raft_id id;
    while (handshake_take_hello(handshake, &hello))
        send(sim, self, other, &hello);
    if (is_copy(other) && !is_copy(self) && handshake->is_cleared)
        sim->copies[place_of(other)].cleared |= 1u << self;
    if (is_copy(other) && is_copy(self))
        sim->copies[place_of(self)].met_copies |= 1u << place_of(other);
    if (handshake_take_probe(handshake))
        sim_plan(sim, 2 * sim_network_way_us(&sim->network, place_of(self), place_of(other)), probe,
                 sim, NULL, tag_of(sim, self, other));
    if (handshake_take_note(handshake, &id, &pair))
        note(sim, self, other, id, pair);
    if (handshake->state == HANDSHAKE_OPEN && !end->is_open && !is_copy(self) && !is_copy(other)) {
        end->is_open = true;
        detours_connected(&sim->nodes[self].detours, handshake);
    }
    if (handshake_state_is_refusal(handshake->state) && !end->is_refused) {
        end->is_refused = true;
        heed(sim, self, other);
    }
    if (is_running(sim, self))
        inquire(sim, self);
}

void sim_links_follow(struct sim_node *node) {
    raft_id leader = raft_status(node->replica->raft)->leader;
    if (leader == node->party.memory.leader)
        return;
    node->party.memory.leader = leader;
    node->leader_since_us = node->sim->now_us;
    plan_review(node->sim, node->number, 0);
}

void sim_links_noted(struct sim_node *node, raft_id id, struct handshake_pair pair) {
    start_history_noted(&node->party.memory, id, pair);
    review(node->sim, node->number);
}

/* ---- Up and down ----------------------------------------------------------------------------- */

static void open_end(struct sim *sim, size_t self, size_t other, raft_id peer) {
    struct sim_end *end = end_of(sim, self, other);
    struct sim_party *party = party_of(sim, self);
    bool is_waiting = end->is_waiting;
    *end = (struct sim_end){.is_waiting = is_waiting};
    handshake_open(&end->handshake, &party->self, &party->memory, peer, tag_of(sim, self, other));
}

/* Who dials knows whom it means, or only where it lives. */
static void connect(void *context, void *data, uint64_t tag) {
    struct sim *sim = context;
    size_t a, b;
    (void)data;
    if (!read_tag(sim, tag, &a, &b) || !is_running(sim, a) || !is_running(sim, b))
        return;
    link_of(sim, a, b)->is_up = true;
    open_end(sim, a, b,
             sim_random_percent(&sim->network.random, 50) ? party_of(sim, b)->self.id : 0);
    open_end(sim, b, a, 0);
    settle(sim, a, b);
    if (is_linked(sim, a, b))
        settle(sim, b, a);
}

/* A copy may find the nodes long after it has found the other copies. */
static void dial(struct sim *sim, size_t a, size_t b) {
    uint64_t delay_us = 2 * sim_network_way_us(&sim->network, place_of(a), place_of(b));
    if (is_copy(a) != is_copy(b) && sim_random_percent(&sim->network.random, 50))
        delay_us += sim_random_below(&sim->network.random, 1000 * sim->weather.election_ms);
    sim_plan(sim, delay_us, connect, sim, NULL, tag_of(sim, a, b));
}

static void close_end(struct sim *sim, size_t self, size_t other) {
    handshake_close(&end_of(sim, self, other)->handshake);
    plan_review(sim, self, 0);
    if (!is_copy(self) && !is_copy(other))
        sim_node_lose(&sim->nodes[self], sim->nodes[other].id);
}

static void hang_up(struct sim *sim, size_t a, size_t b) {
    struct sim_link *link = link_of(sim, a, b);
    bool was_up = link->is_up;
    link->is_up = false;
    link->number++;
    if (!was_up)
        return;
    close_end(sim, a, b);
    close_end(sim, b, a);
}

void sim_links_break(struct sim *sim, size_t a, size_t b) {
    hang_up(sim, a, b);
    dial(sim, a, b);
}

void sim_links_up(struct sim *sim, size_t party) {
    for (size_t other = 0; other < SIM_PARTIES_MAX; other++)
        if (place_of(other) != place_of(party) && is_running(sim, other))
            sim_links_break(sim, party, other);
}

void sim_links_down(struct sim *sim, size_t party) {
    for (size_t other = 0; other < SIM_PARTIES_MAX; other++)
        if (other != party)
            hang_up(sim, party, other);
}

/* ---- Messages -------------------------------------------------------------------------------- */

void sim_links_sending(struct sim_node *node, const struct raft_message *message) {
    start_history_sending(&node->party.memory, message);
    if (message->kind == RAFT_HEARTBEAT)
        sim_links_show(node, message->to, message->heartbeat.commit_index);
}

uint64_t sim_links_let_out(struct sim_node *node, raft_id to) {
    size_t other = sim_node_of(node->sim, to)->number;
    if (other == node->number)
        return 0; /* who it was before it was replaced */
    const struct sim_link *link = link_of(node->sim, node->number, other);
    bool is_let_out =
        link->is_up && handshake_lets_out(&end_of(node->sim, node->number, other)->handshake, to);
    return is_let_out ? link->number : 0;
}

/* What comes late, over a connection that is no more, may have passed the handshake in time: that
 * is so if its sender's start was noted. No connection really outlives the process at its end; a
 * node bears it all the same, unless its disk went back: a heartbeat's commit index counts on what
 * its former life acknowledged. */
bool sim_links_let_in(struct sim_node *node, const struct sim_message *message) {
    const struct raft_message *raft = &message->replica.message;
    size_t other = sim_node_of(node->sim, raft->from)->number;
    const struct sim_link *link = link_of(node->sim, node->number, other);
    bool is_noted = sim_disk_has_noted(&node->disk, raft->from, message->stamp.start);
    if (!link->is_up || link->number != message->stamp.link_number)
        return is_noted && raft->to == node->id && !node->is_rolled_back;
    bool is_let_in = handshake_lets_in(&end_of(node->sim, node->number, other)->handshake, raft);
    if (is_let_in && !is_noted && !node->sim->options.is_blind)
        sim_fail(node->sim, "node %zu lets node %zu in before its disk holds that start",
                 node->number, other);
    if (is_let_in) {
        sim_links_show(node, raft->from, raft->held_index);
        detours_heard(&node->detours, raft->from, sim_node_clock_ms(node));
    }
    return is_let_in;
}

const struct handshake *sim_links_handshake(struct sim_node *node, size_t other, uint64_t number) {
    const struct sim_link *link = link_of(node->sim, node->number, other);
    return link->is_up && link->number == number
               ? &end_of(node->sim, node->number, other)->handshake
               : NULL;
}
