/* Adds up the rows of clients. A client is an address and a user. */
#ifndef PHALANX_NODE_CLIENT_SUMS_H
#define PHALANX_NODE_CLIENT_SUMS_H

#include "node/node_report.h"

/* Orders by address and user, as strcmp() does. */
int node_client_compare(const struct node_client *a, const struct node_client *b);

/* Returns the load's row of the same client, or NULL. */
const struct node_client *node_load_find_client(const struct node_load *load,
                                                const struct node_client *client);

/* Adds the client to its row of `sums`, or appends it. Returns the new count. */
size_t node_client_add(struct node_client *sums, size_t count, const struct node_client *client);

/* Leaves one row for each address, without a user's name. */
void node_load_merge_users(struct node_load *load);

#endif
