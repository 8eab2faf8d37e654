/* Waits for keys to change. */
#ifndef PHALANX_CLI_WAIT_H
#define PHALANX_CLI_WAIT_H

#include "phalanx/client/caller.h"

/* Returns once the keys may have changed, so that the caller reads them again: after an event, a
 * compaction or a lost connection, and at `until_ms` at the latest. Fails as cli_caller_read(). */
enum cli_exit cli_wait_for_change(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms);

/* Likewise, but until `is_due`, which it asks several times a second. */
typedef bool cli_is_due(void *context);
enum cli_exit cli_wait_for_change_until(struct cli_caller *caller, const char *command,
                                        struct rpc_watch_request request, cli_is_due *is_due,
                                        void *context);

/* When a command that begins to wait now should read its keys again, even without an event. */
uint64_t cli_reread_at_ms(const struct cli_flags *flags);

#endif
