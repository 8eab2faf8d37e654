/* An etcd cluster that converts in place. etcd elects, replicates, commits and changes its members,
 * while an operator switches one machine after the other to Phalanx, and some of them back. */
#ifndef PHALANX_BOOTSTRAP_ETCD_H
#define PHALANX_BOOTSTRAP_ETCD_H

#include "bootstrap/world.h"

#define ETCD_MACHINES 7
#define ETCD_ENTRIES_MAX 128

/* Sets have a bit for each machine. */
struct etcd_entry {
    raft_term term;
    unsigned members, voters; /* once this entry is applied */
};

struct etcd_log {
    struct etcd_entry entries[ETCD_ENTRIES_MAX]; /* from index 1 */
    raft_index last;
};

struct etcd_node {
    bool runs;
    bool leads;
    raft_term term;
    struct etcd_log log;
    raft_index commit;
    raft_index synced_commit; /* a mere change of the commit index is not synced */
    raft_index match[ETCD_MACHINES];
};

struct etcd {
    struct etcd_node nodes[ETCD_MACHINES];
    struct etcd_log committed;
    struct etcd_log converted[IDENTITIES_MAX]; /* by digest */
    size_t converted_count;
    unsigned used;           /* machines that have been members */
    uint64_t change_percent; /* of the entries */
    bool has_split;          /* the operator went back to etcd on a member after its commit point */
};

/* ---- etcd_raft.c ---- */
void etcd_raft_begin(struct world *w, size_t voter_count);
/* One election, append or replication, at random. */
void etcd_raft_step(struct world *w);
void etcd_raft_kill(struct etcd_node *node);
/* Whether the machines in `alive` could elect a leader, and are a majority of the committed voters.
 * A minority can win an election under an older configuration, but cannot keep committing. */
bool etcd_raft_has_quorum(const struct etcd *etcd, unsigned alive);
/* Whether `log` has the entry that `other` has at `index`. */
bool etcd_log_has(const struct etcd_log *log, const struct etcd_log *other, raft_index index);

/* ---- etcd_operator.c ---- */
void etcd_begin(struct world *w, struct etcd *etcd);
/* With each fault. */
void etcd_go_on(struct world *w);
/* Switches the remaining machines. */
void etcd_end(struct world *w);

/* ---- etcd_checks.c ---- */
/* Every cluster has every write that etcd has acknowledged, and no learner has become a founder. */
void etcd_check_clusters(struct world *w);
/* A leader accepts writes exactly if a majority of etcd's voters vote in its cluster. */
void etcd_check_writes(struct world *w, const struct cluster *cluster, size_t voter_count);
/* The machine has every write of etcd that a running machine has. */
void etcd_check_forced(struct world *w, const struct machine *chosen);
void etcd_check_superseded(struct world *w, const struct machine *m);
/* Whether a node without data of etcd has joined, and may have taken the last place. */
bool etcd_has_newcomer(struct world *w, const struct cluster *cluster);
bool etcd_is_settled_in(struct world *w, const struct machine *m, const struct cluster *cluster);

#endif
