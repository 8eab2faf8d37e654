/* A node's process, which src/lifecycle runs as it runs the server's: it opens the stores, starts
 * the replica, repairs what is corrupt, and stops a node that was removed. A supervisor starts it
 * again at once, and an operator replaces a node that cannot go on by itself (losses.h).
 *
 * Every directory here belongs to the cluster. test/bootstrap has those that do not. */
#ifndef PHALANX_SIM_PROCESS_H
#define PHALANX_SIM_PROCESS_H

#include "sim/node.h"

/* True: the stores are open, and the caller starts the replica. False: the node is lost. */
bool sim_process_start(struct sim_node *node, struct store_log_summary *ret_log);
void sim_process_close(struct sim_node *node);

/* During a step: the replica has applied a configuration. */
void sim_process_configure(struct sim_node *node, const struct raft_configuration *applied);

/* After a step. With either, the node may restart or be lost. */
void sim_process_tend(struct sim_node *node);
void sim_process_meet_corruption(struct sim_node *node);

#endif
