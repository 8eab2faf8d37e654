/* Enables authentication before a node with a root password serves. */
#ifndef PHALANX_REPLICA_ROOT_USER_H
#define PHALANX_REPLICA_ROOT_USER_H

#include "replica/internal.h"

/* Whether all requests have to wait. */
bool replica__awaits_auth(const struct replica *r);

/* Called once in each step. */
void replica__require_auth(struct replica *r);

#endif
