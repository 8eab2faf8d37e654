/* Finds the cluster's backup for the commands whose URL was left out. */
#ifndef PHALANX_CLI_BACKUP_STATUS_H
#define PHALANX_CLI_BACKUP_STATUS_H

#include "backup/archive.h"
#include "phalanx/line/invocation.h"

/* Takes BACKUP_URL, or else the local service's setting, or else asks a server. It applies the
 * context and asks for a password only if it must. On failure, stderr says why. */
enum cli_exit cli_backup_find_url(const struct cli_invocation *invocation,
                                  char ret_url[static BACKUP_URL_BYTES_MAX]);

#endif
