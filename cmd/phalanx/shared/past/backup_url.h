/* Reads a server's BACKUP_URL, and the state of its backup, from its status page. */
#ifndef PHALANX_CLI_UNDO_BACKUP_URL_H
#define PHALANX_CLI_UNDO_BACKUP_URL_H

#include "backup/archive.h"
#include "rpc/client/client.h"

struct cli_backup_state {
    char url[BACKUP_URL_BYTES_MAX]; /* empty: the server has no backup, and the rest is 0 */
    uint64_t as_of_ms;              /* the server's clock; all times are since 1970 */
    uint64_t from_ms;               /* the newest restorable span; 0: none is known */
    uint64_t until_ms;
    uint64_t lag_ms;
    uint64_t verified_at_ms;                 /* 0: not yet */
    char problem[NODE_BACKUP_PROBLEM_BYTES]; /* empty: none */
};

/* A cli_attempt that fills a struct cli_backup_state. */
void cli_backup_state_ask(void *state, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome);

/* A cli_attempt that fills `url`, a buffer of BACKUP_URL_BYTES_MAX bytes. The URL is empty if the
 * server names none. */
void cli_backup_url_ask(void *url, struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_outcome *ret_outcome);

#endif
