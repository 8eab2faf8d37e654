/* Waits for keys to change. */
#ifndef PHALANX_CLI_WAIT_H
#define PHALANX_CLI_WAIT_H

#include "phalanx/client/caller.h"

/* Returns once the keys may have changed, so that the caller reads them again: after an event, a
 * compaction or a lost connection, and at `until_ms` at the latest. Fails as cli_caller_read(). */
enum cli_exit cli_wait_for_change(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms);

#endif
