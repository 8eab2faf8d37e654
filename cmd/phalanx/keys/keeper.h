/* Keeps a lease alive on a thread of its own, and takes this process's signals meanwhile. SIGINT,
 * SIGTERM and SIGHUP go on to the program that runs under the lease. While there is none, they
 * revoke the lease and end the process. */
#ifndef PHALANX_CLI_KEEPER_H
#define PHALANX_CLI_KEEPER_H

#include "phalanx/commands.h"

#include <signal.h>

#include "phalanx/client/caller.h"

struct cli_keeper;

/* Hold the signals back until there is a keeper; before any other thread is started. Returns those
 * that were held back before, for the program. */
sigset_t cli_keeper_hold_signals(void);

/* The lease was granted for `ttl_s` after `granted_ms`. There is a caller already. */
struct cli_keeper *cli_keeper_new(const struct cli_invocation *invocation,
                                  const struct cli_caller *caller, int64_t lease, int64_t ttl_s,
                                  uint64_t granted_ms);

/* Run a program to its end, and return its exit status; that of a shell when a signal ended it or
 * it could not be started. It gets SIGTERM once the lease is lost. */
int cli_keeper_run(struct cli_keeper *keeper, const char *const *words, char *const *environment,
                   const sigset_t *signals);

/* False: the lease was lost before. It is the caller's to revoke. */
bool cli_keeper_free(struct cli_keeper *keeper);

#endif
