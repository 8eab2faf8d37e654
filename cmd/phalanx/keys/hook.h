/* Runs a user's command for a change. */
#ifndef PHALANX_CLI_HOOK_H
#define PHALANX_CLI_HOOK_H

#include "kv/kv.h"
#include "phalanx/output/encoding.h"

/* Run `command` by the shell, and wait for its end. It gets the value on its stdin, and the rest in
 * its environment; the key there is encoded as on a line of output. A line on stderr says if it
 * failed. `origin` may be NULL. */
void cli_hook_run(const char *command, const struct kv_event *event, const struct kv_origin *origin,
                  enum cli_encoding encoding);

/* Runs a shell command with `value` on its stdin. False: it failed, and a line on stderr that
 * begins with `name` says how. */
bool cli_shell_run(const char *name, const char *command, struct bytes value,
                   char *const *environment);

/* Our environment for another program, with `variables`, each NAME=value, in front. To be freed. */
char **cli_environment_new(char *const *variables, size_t variable_count);

#endif
