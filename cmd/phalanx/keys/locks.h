/* Who holds a lock, for a command that waits for it. */
#ifndef PHALANX_CLI_LOCKS_H
#define PHALANX_CLI_LOCKS_H

#include "phalanx/client/caller.h"
#include "phalanx/commands.h"

/* Prints a line about the holder of the queue `prefix` on stderr. Where the server cannot tell
 * more, it names only the key of `holder`, which may borrow from the caller. */
void cli_lock_report(struct cli_caller *caller, const struct cli_invocation *invocation,
                     const char *action, struct bytes prefix, const struct kv_item *holder);

#endif
