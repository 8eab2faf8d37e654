/* Decides when a node is ready for a rolling restart to go on, and tells systemd. Loop only. */
#ifndef PHALANX_SERVER_READINESS_H
#define PHALANX_SERVER_READINESS_H

#include "node/node_status.h"

struct server;

/* Whether this node is a learner on its way to voting: it was added as a voter, or replaces one. */
bool readiness_awaits_promotion(const struct server *s, const struct node_status *status);

/* Send READY=1 to NOTIFY_SOCKET once per process, as soon as the node counts as started. */
void readiness_notify(const struct server *s, const struct node_status *status);

#endif
