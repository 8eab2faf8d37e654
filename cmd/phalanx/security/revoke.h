/* Revokes client certificates. */
#ifndef PHALANX_CLI_REVOKE_H
#define PHALANX_CLI_REVOKE_H

#include "phalanx/client/caller.h"

/* Returns as cli_caller_etcd(). */
enum cli_exit cli_revoke(struct cli_caller *caller, const char *command,
                         struct revocation revocation);

/* Reads all revocations, including every acknowledged one. The list is valid until the next call of
 * this file. Returns likewise. */
enum cli_exit cli_revocations_read(struct cli_caller *caller, const char *command,
                                   struct wire_reader *ret_list);

#endif
