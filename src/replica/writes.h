/* The switch by which the lifecycle keeps commands out of a replica's log. */
#ifndef PHALANX_REPLICA_WRITES_H
#define PHALANX_REPLICA_WRITES_H

#include "replica/replica.h"

/* The default is NODE_WRITES_OPEN. In any other mode, the node is not ready and no lease expires.
 * Held writes wait; a sealed node refuses them, lease renewals and membership changes. Call it on
 * the thread that runs the replica. */
void replica_set_writes(struct replica *replica, enum node_writes writes);

#endif
