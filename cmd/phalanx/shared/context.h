/* Named contexts. Each is a file of the CLI's connection variables, one NAME=value a line, in
 * $XDG_CONFIG_HOME/phalanx/contexts. The symbolic link `current` beside that folder names the one
 * in use. */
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

/* Calls `visit` with the name of each saved context, in order. False: errno says why not. */
bool cli_context_each(void (*visit)(void *context, const char *name), void *context);

/* The NAME:PASSWORD that the context's file has now, if `user` is the very string that
 * cli_context_apply() has put into the flags. Otherwise, or if the file has none, NULL. The caller
 * frees the result. Any thread may call this. */
char *cli_context_reread_user(const char *user);

/* Whether a context has put this NAME=value into the environment, and it may hold a secret. Child
 * processes get PHALANX_CONTEXT instead of such variables. */
bool cli_context_owns_secret(const char *entry);

#endif
