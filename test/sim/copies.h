/* Copies of running nodes, started beside the cluster: volumes that were cloned for a rehearsal.
 *
 * A copy runs the real handshake and inquiry, with the nodes and with the other copies, and no
 * replica. It may be taken for a move only if neither that node nor its leader has evidence
 * against it, and the other members had time to object. It ends there, because two live holders of
 * one identity are more than Raft tolerates. No healthy node may be expelled. */
#ifndef PHALANX_SIM_COPIES_H
#define PHALANX_SIM_COPIES_H

#include "replica/start_inquiry.h"
#include "sim/weather.h"

struct sim;
struct sim_fault;
struct sim_node;

/* What the handshakes of one process share. */
struct sim_party {
    struct handshake_self self;
    struct start_history memory;
    struct start_inquiry inquiry;
};

/* What a node could hold against a copy when that started. */
struct sim_evidence {
    uint64_t life;
    bool has_seen_more;   /* the original had acknowledged entries that the copy lacks */
    uint64_t link_number; /* of its connection to the original; 0: none */
};

struct sim_copy {
    uint64_t *nonces; /* of its starts, by counter; NULL: there is no copy of this node */
    bool is_running;
    bool has_stopped_original; /* until the copy is removed */
    struct sim_party party;
    struct raft_configuration members;
    unsigned cleared;    /* a bit for each node that it has cleared */
    unsigned met_copies; /* a bit for each node whose copy it has met */
    uint64_t started_us;
    struct sim_evidence evidence[SIM_NODES_MAX];
};

/* The fault SIM_CLONE: copy any subset of the nodes, start the copies later, remove them. */
void sim_copies_take(struct sim *sim, struct sim_fault *fault);
void sim_copies_remove(struct sim *sim, uint64_t subset);

/* The copy of node `number` ends its process. */
void sim_copy_stop(struct sim *sim, size_t number);

/* A handshake of the copy has refused its peer. */
void sim_copy_refuses(struct sim *sim, size_t number, const struct handshake *handshake);

/* A handshake of a node has refused the copy of node `number`, or is about to record its start. */
void sim_copy_is_refused(struct sim_node *node, size_t number, const struct handshake *handshake);
void sim_copy_is_accepted(struct sim_node *node, size_t number);

#endif
