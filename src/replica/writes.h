/* How the server keeps commands out of a replica's log, and adds its own. */
#ifndef PHALANX_REPLICA_WRITES_H
#define PHALANX_REPLICA_WRITES_H

#include "replica/replica.h"

/* The default is NODE_WRITES_OPEN. In any other mode, the node is not ready and no lease expires.
 * Writes wait unless it is sealed, and linearizable reads wait while it is checking. A sealed node
 * refuses both, and membership changes. Call it on the thread that runs the replica. */
void replica_set_writes(struct replica *replica, enum node_writes writes);

/* On the leader, proposes a cluster setting unless it has this value. A missing setting counts as
 * empty. False: that is not possible now. Call it on the thread that runs the replica. */
bool replica_keep_setting(struct replica *replica, struct bytes name, struct bytes value);

#endif
