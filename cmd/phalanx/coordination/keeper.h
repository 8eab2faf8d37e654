/* Ties a lease to a job, for `lock`, `elect` and `register`. The keeper's thread renews the lease
 * and forwards signals to the job. When the job has ended, or a signal arrives while there is none,
 * it revokes the lease and exits the process. Call cli_signals_hold() first. */
#ifndef PHALANX_CLI_KEEPER_H
#define PHALANX_CLI_KEEPER_H

#include "phalanx/client/caller.h"
#include "phalanx/line/invocation.h"
#include "phalanx/shared/process/signals.h"

struct cli_keeper;

/* -ttl, or its default. */
uint64_t cli_keeper_ttl_ms(const struct cli_flags *flags, bool is_lock);

/* With `is_lock`, the job is stopped before the lease can expire. Otherwise it runs on, and the
 * lease is revoked before the job is told to stop. */
struct cli_keeper *cli_keeper_new(const struct cli_invocation *invocation,
                                  const struct cli_caller *caller, bool is_lock);

/* Returns the lease, and first grants one if there is none. Fails as cli_caller_etcd(), or
 * silently with CLI_EXIT_PRECONDITION while a service is stopping. */
enum cli_exit cli_keeper_lease(struct cli_keeper *keeper, struct cli_caller *caller,
                               int64_t *ret_lease);

/* Revokes the lease, if there is one. If that fails, the lease expires. */
void cli_keeper_release(struct cli_keeper *keeper, struct cli_caller *caller);

/* Starts the job, or exits as a shell would if it cannot. The keeper sets its deadline. */
void cli_keeper_start(struct cli_keeper *keeper, struct cli_caller *caller,
                      struct cli_job_options options);

/* Reports that the lock is lost, and stops the job. */
void cli_keeper_lose(struct cli_keeper *keeper, const char *reason);

/* Revokes the lease and exits the process. No job may be running. */
_Noreturn void cli_keeper_exit(struct cli_keeper *keeper, struct cli_caller *caller,
                               enum cli_exit end);

#endif
