/* The data directory at a start, and an operator who uses one-time flags, leaves them set, runs
 * etcd's runbooks, and follows the advice of the nodes. */
#ifndef PHALANX_BOOTSTRAP_STARTUP_H
#define PHALANX_BOOTSTRAP_STARTUP_H

#include "bootstrap/world.h"

/* ---- directory.c ---- */
/* As recovery_survey() does. */
struct node_directory directory_survey(struct world *w, const struct machine *m);
/* The end of its log, which grows over all clusters of a run; 0: it is blank. */
raft_index directory_position(const struct disk *disk);
raft_term directory_term(const struct disk *disk);
void directory_set_aside(struct world *w, struct machine *m);
void directory_convert(struct world *w, struct machine *m, bool is_forced);
void directory_force(struct world *w, struct machine *m, bool is_converted);
/* `phalanx recover`, from aside-N if the node is blank. */
void directory_recover(struct world *w, struct machine *m);
void directory_check_flag(struct world *w, const struct machine *m, enum node_flag flag);

/* ---- advice.c ---- */
/* Restarts the machine with this flag only, which then stays set. */
void advice_use_flag(struct world *w, struct machine *m, enum node_flag flag);
/* Forces `chosen`, and lets all others rejoin. */
void advice_force(struct world *w, struct machine *chosen);
/* Does what one of the waiting nodes advises. False: none advises anything. */
bool advice_follow(struct world *w);
/* The leader appends an entry, which is a client's write if it accepts writes. */
void advice_replicate(struct world *w, struct cluster *cluster);
void advice_check_found(struct world *w, const struct machine *m);
bool advice_is_settled_in(struct world *w, const struct machine *m, const struct cluster *cluster);

/* ---- runbooks.c ---- */
/* Begins one at random, on a healthy cluster. */
void runbooks_begin(struct world *w);

#endif
