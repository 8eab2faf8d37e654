/* Adds up the rows of clients. A client is an address and a user. */
#ifndef PHALANX_DEBUG_CLIENTS_H
#define PHALANX_DEBUG_CLIENTS_H

#include "node/node_report.h"

/* Orders by address and user, as strcmp() does. */
int debug__compare_clients(const struct node_client *a, const struct node_client *b);

/* Returns the load's row of the same client, or NULL. */
const struct node_client *debug__find_client(const struct node_load *load,
                                             const struct node_client *client);

/* Adds the client to its row of `sums`, or appends it. Returns the new count. */
size_t debug__add_client(struct node_client *sums, size_t count, const struct node_client *client);

/* Leaves one row for each address, for pages that need no login. */
void debug__hide_users(struct node_load *load);

#endif
