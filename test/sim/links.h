/* The connections between parties, which are nodes and their copies, one for each two, and the
 * handshakes at their ends (replica/handshake.h). Hellos keep their order and are not lost: they
 * wait while a link is cut or a process is frozen. What follows a handshake goes over the network
 * as it is, late, twice or never. */
#ifndef PHALANX_SIM_LINKS_H
#define PHALANX_SIM_LINKS_H

#include "sim/copies.h"
#include "sim/weather.h"

struct sim;
struct sim_disk;
struct sim_node;
struct sim_message;

/* A node's number is that of its party. A copy shares the original's place in the network. */
#define SIM_PARTIES_MAX (2 * SIM_NODES_MAX)
#define SIM_COPY_OF(number) (SIM_NODES_MAX + (number))

#define SIM_HELLOS_MAX ((size_t)32)

/* One end. */
struct sim_end {
    struct handshake handshake;
    struct handshake_hello hellos[SIM_HELLOS_MAX]; /* arrived, not yet taken; a ring */
    size_t first;
    size_t count;
    uint64_t arrival_us; /* of the last hello on its way here */
    bool is_refused;     /* and that was acted on */
    bool is_open;        /* likewise */
    bool is_waiting;     /* to look again whether they can be taken */
};

struct sim_link {
    uint64_t number; /* of the connection; those of an earlier one are void */
    bool is_up;
    struct sim_end ends[2]; /* of the node with the lower number, of the other */
};

struct sim_links {
    struct sim_link links[SIM_PARTIES_MAX]
                         [SIM_PARTIES_MAX]; /* from the lower to the higher number */
    bool is_reviewing[SIM_PARTIES_MAX];     /* a review of the party's handshakes is planned */
};

/* A process begins with what `disk` remembers of the others. `party->self` is set. */
void sim_party_start(struct sim_party *party, const struct sim_disk *disk,
                     const struct raft_configuration *members, uint64_t election_ms);

/* A party has started, and connects to all; has stopped. */
void sim_links_up(struct sim *sim, size_t party);
void sim_links_down(struct sim *sim, size_t party);

/* Two nodes lose their connection, and connect again. */
void sim_links_break(struct sim *sim, size_t a, size_t b);

/* After a step: the node may follow another leader. */
void sim_links_follow(struct sim_node *node);

/* The node is about to send a message, if it has a connection. */
void sim_links_sending(struct sim_node *node, const struct raft_message *message);

/* A note is on the node's disk. */
void sim_links_noted(struct sim_node *node, raft_id id, struct handshake_pair pair);

/* The number of the connection over which a message may go; 0: it may not. Whether one that
 * arrives may come in. */
uint64_t sim_links_let_out(struct sim_node *node, raft_id to);
bool sim_links_let_in(struct sim_node *node, const struct sim_message *message);

/* The node's end of a connection to node `other`; NULL: that connection is over. */
const struct handshake *sim_links_handshake(struct sim_node *node, size_t other, uint64_t number);

/* For the checks of copies: a peer has reported a held index to the node. */
void sim_links_show(struct sim_node *node, raft_id id, raft_index held_index);

#endif
