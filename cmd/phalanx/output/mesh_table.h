/* The whole cluster as a table, as one server sees it: `top`, `status -all`. */
#ifndef PHALANX_CLI_MESH_TABLE_H
#define PHALANX_CLI_MESH_TABLE_H

#include "node/node_report.h"

/* The worst that is wrong, two lines about the cluster, one for each node with `!` behind what is
 * out of its range, and the rest that is wrong; on stdout. */
void cli_mesh_print(const struct node_report *report);

/* The same as one line of JSON. */
void cli_mesh_print_json(const struct node_report *report);

#endif
