/* Warns on stderr before the CLI's client certificate expires. */
#ifndef PHALANX_CLI_EXPIRY_H
#define PHALANX_CLI_EXPIRY_H

#include "rpc/rpc.h"

/* The warnings begin in the certificate's last month, or last tenth if that is shorter. This
 * warns now if that is due, and then daily on a thread, until the certificate is renewed. Borrows
 * the credentials and the path of their certificate until cli_expiry_forget(). All credentials of
 * a process have the same certificate, so only the first ones are followed. */
void cli_expiry_follow(struct rpc_credentials *credentials, const char *path);
void cli_expiry_forget(const struct rpc_credentials *credentials);

#endif
