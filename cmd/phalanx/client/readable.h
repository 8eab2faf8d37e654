/* Finds the keys that a user may read, from the user's roles. */
#ifndef PHALANX_CLI_READABLE_H
#define PHALANX_CLI_READABLE_H

#include "base/arena.h"
#include "phalanx/client/caller.h"

/* Starts zeroed. */
struct cli_readable {
    struct bytes user;
    /* Sorted by key; they may overlap. Each excludes its end, and an empty end is no bound. */
    struct kv_span *spans;
    size_t count;
    size_t capacity;
    struct arena memory;
};

/* `denial` is cli_caller_failure() after a denied request. It names the user, whom the CLI does
 * not know if it has a token or a certificate. Returns as cli_caller_auth(). */
enum cli_exit cli_readable_find(struct cli_readable *readable, struct cli_caller *caller,
                                const char *command, const char *denial);
void cli_readable_close(struct cli_readable *readable);

#endif
