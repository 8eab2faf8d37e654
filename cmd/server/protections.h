/* Which protections a node has, for `phalanx status` and the dashboard. */
#ifndef PHALANX_SERVER_PROTECTIONS_H
#define PHALANX_SERVER_PROTECTIONS_H

#include "node/node_report.h"
#include "server/settings/settings.h"

/* A protection is on only if no listener lets a client or a node go around it. */
struct node_protections protections_of(const struct settings *settings, bool has_authentication);

#endif
