/* Reads a server's BACKUP_URL from its status page. */
#ifndef PHALANX_CLI_UNDO_BACKUP_URL_H
#define PHALANX_CLI_UNDO_BACKUP_URL_H

#include "backup/archive.h"
#include "rpc/client/client.h"

/* A cli_attempt that fills `url`, a buffer of BACKUP_URL_BYTES_MAX bytes. The URL is empty if the
 * server has no backup, or hides the URL from this user. */
void cli_backup_url_ask(void *url, struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_outcome *ret_outcome);

#endif
