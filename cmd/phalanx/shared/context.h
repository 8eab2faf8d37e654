/* Applies a named context (context_file.h) to a command. */
#ifndef PHALANX_CLI_CONTEXT_H
#define PHALANX_CLI_CONTEXT_H

#include "phalanx/line/flags.h"

/* Put the context that was named, or else the current one, into the environment and `flags`.
 *
 * Credentials must not reach another cluster. So a context replaces the variables of all
 * credentials, and the current one applies only if no address is given. Flags always win.
 * Without any context, the settings of the local service apply (host.h).
 *
 * Returns false, and prints the reason to stderr, if the context cannot be read. */
MUST_USE bool cli_context_apply(struct cli_flags *flags);

/* Whether a context has put this NAME=value into the environment, and it may hold a secret. Child
 * processes get PHALANX_CONTEXT instead of such variables. */
bool cli_context_owns_secret(const char *entry);

/* Replaces the connection's variables by those of a file, which messages call `name`, and updates
 * the flags that were not given. False: a line on stderr says what is wrong. */
MUST_USE bool cli_context_read(int fd, const char *name, struct cli_flags *flags);

/* Whether the user has set PHALANX_ADDR, and no context has replaced it. */
bool cli_context_has_own_address(void);

#endif
