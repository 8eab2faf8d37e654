/* Which protections a node has, for `phalanx status` and the dashboard, and which it has lost
 * since an earlier start. */
#ifndef PHALANX_SERVER_PROTECTIONS_H
#define PHALANX_SERVER_PROTECTIONS_H

#include "node/node_report.h"
#include "server/settings/settings.h"

/* A protection counts as on only if no listener lets a client or a node bypass it. */
struct node_protections protections_of(const struct settings *settings, bool has_authentication);

/* Whether every node that connects has to show a certificate that is verified. */
bool protections_verify_peers(const struct settings *settings);

/* Compares the settings with the protections that the data directory has recorded.
 *
 * STATUS_INVALID  the node had a cluster key, and would now serve without mutual TLS. */
enum status protections_check_key(const struct settings *settings,
                                  char ret_error[static SETTINGS_ERROR_BYTES_MAX]);

/* Records the protections in the data directory. Logs those that it had and that are off now, and
 * lists them in `report`. They stay recorded until the operator removes their files. */
void protections_remember(const struct settings *settings, struct node_report *report);

#endif
