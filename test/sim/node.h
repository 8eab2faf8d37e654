/* One node: a replica with ports of the simulation's, a disk that outlives it, and a clock of its
 * own. */
#ifndef PHALANX_SIM_NODE_H
#define PHALANX_SIM_NODE_H

#include "replica/internal.h"
#include "sim/copies.h"
#include "sim/detours.h"
#include "sim/disk.h"
#include "sim/transfer.h"
#include "sim/watcher.h"
#include "sim/weather.h"

#include <bsd/sys/queue.h>
#include <setjmp.h>

struct sim_call;
LIST_HEAD(sim_calls, sim_call);

/* An operator's change. The replica has it until it is done. */
struct sim_change {
    struct replica_change replica; /* first: the replica gives it back as this */
    LIST_ENTRY(sim_change) link;
};
LIST_HEAD(sim_changes, sim_change);

/* The committed entries that a peer has reported or acknowledged. */
struct sim_shown {
    raft_id id;
    raft_index held_index;
};

struct sim_node {
    struct sim *sim;
    size_t number;
    raft_id id;                  /* number + 1; once lost, SIM_NODES_MAX more */
    struct replica *replica;     /* NULL: down */
    struct lifecycle *lifecycle; /* of its process; NULL: down */
    uint64_t told_division; /* as a leader: for which rules, and in which term, it was told who */
    raft_term told_term;    /* may have read leases */
    struct sim_disk disk;
    struct replica_events event_queue;
    struct sim_calls calls;         /* requests that the replica has */
    struct sim_snapshots snapshots; /* likewise */
    struct sim_changes changes;     /* likewise */
    struct sim_watcher watcher;
    struct sim_random random;

    /* Its clock runs at rate_ppm of true time; the process may be frozen, with or without it. */
    uint64_t clock_true_us;
    uint64_t clock_local_us;
    uint64_t clock_rate_ppm;
    unsigned pauses;        /* how many faults freeze it */
    unsigned downs;         /* how many faults keep it down */
    bool is_doomed;         /* its disk is damaged, and that may be found */
    bool is_lost;           /* it was: down, until it is replaced */
    bool has_met_rot;       /* its log was read where it is damaged */
    bool is_rolled_back;    /* its disk was set back to an earlier start */
    struct sim_disk *image; /* what it will be set back to; or NULL */
    struct sim_party party;
    struct detours detours;
    uint64_t ping_at_ms;                   /* on its own clock */
    struct sim_shown shown[SIM_NODES_MAX]; /* by each other node, since this one's start */
    uint64_t leader_since_us;              /* when `party.memory.leader` changed */
    uint64_t started_ms;                   /* on its own clock */
    uint64_t election_ms;                  /* its election timeout */
    jmp_buf escape;                        /* from a step that cannot go on */

    uint64_t wake_us; /* of the next step planned; UINT64_MAX: none */
    uint64_t wake_number;
    raft_index seen_applied; /* by the checkers */
};

void sim_node_open(struct sim_node *node, struct sim *sim, size_t number,
                   const struct raft_configuration *bootstrap);
void sim_node_close(struct sim_node *node);

void sim_node_boot(struct sim_node *node);
void sim_node_crash(struct sim_node *node);
void sim_node_give_up(struct sim_node *node); /* it cannot go on */
void sim_node_pause(struct sim_node *node);
void sim_node_resume(struct sim_node *node);
void sim_node_set_clock(struct sim_node *node, uint64_t rate_ppm);
void sim_node_leap(struct sim_node *node, uint64_t us); /* so much passes on its clock at once */

/* An event for its next step; the node is up. */
void sim_node_post(struct sim_node *node, struct replica_event *event);

/* Something may be due: it takes a step soon, unless it is frozen. */
void sim_node_wake(struct sim_node *node);

/* Its connection to a peer has broken, and it notices if it runs. */
void sim_node_lose(struct sim_node *node, raft_id peer);

/* A client's call arrives. */
void sim_node_call(struct sim_node *node, struct sim_call *call);

/* An operator's change arrives; from malloc. */
void sim_node_change(struct sim_node *node, struct sim_change *change);

uint64_t sim_node_clock_ms(const struct sim_node *node);
bool sim_node_leads(const struct sim_node *node);
raft_index sim_node_applied(const struct sim_node *node);

#endif
