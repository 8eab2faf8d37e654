/* Tells systemd and the log that the node is ready. Loop only. */
#ifndef PHALANX_SERVER_READINESS_H
#define PHALANX_SERVER_READINESS_H

#include <stdbool.h>

struct server;

/* Whether etcd's line "ready to serve client requests", which tools wait for, is to be logged. */
bool readiness_is_due(const struct server *s);

/* Log that line, and send READY=1 to NOTIFY_SOCKET, each once. Call this after each report. */
void readiness_announce(struct server *s);

#endif
