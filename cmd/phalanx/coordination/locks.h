/* Who holds a lock, for a command that waits for it. */
#ifndef PHALANX_CLI_LOCKS_H
#define PHALANX_CLI_LOCKS_H

#include "phalanx/client/caller.h"
#include "phalanx/line/invocation.h"

/* Prints the holder of the lock queue `prefix` to stderr. If the server gives no details, prints
 * only the key of `holder`. `holder` may point into the last response of `caller`. */
void cli_lock_report(struct cli_caller *caller, const struct cli_invocation *invocation,
                     const char *action, struct bytes prefix, const struct kv_item *holder);

#endif
