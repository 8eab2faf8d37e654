/* Checks that the given addresses lead to one cluster. No server can tell: each knows only its
 * own. */
#ifndef PHALANX_CLI_ONE_CLUSTER_H
#define PHALANX_CLI_ONE_CLUSTER_H

#include "phalanx/client/caller.h"

/* Ask each address for its cluster ID. If two differ, or a node still waits for its cluster, put a
 * critical finding first in `findings`. Nodes that do not respond are left out. */
void cli_check_one_cluster(struct cli_caller *caller, struct node_findings *findings);

#endif
