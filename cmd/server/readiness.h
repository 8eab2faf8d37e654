/* When a rolling restart may go on to the next node, and telling systemd so. On the loop. */
#ifndef PHALANX_SERVER_READINESS_H
#define PHALANX_SERVER_READINESS_H

#include "node/node_status.h"

struct server;

/* Whether this node is a learner on its way to voting: it was added as a voter, or replaces one. */
bool readiness_awaits_promotion(const struct server *s, const struct node_status *status);

/* Send READY=1 to NOTIFY_SOCKET, once in the life of the process, if the time has come. */
void readiness_notify(const struct server *s, const struct node_status *status);

#endif
