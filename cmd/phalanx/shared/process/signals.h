/* What signals mean to a command that runs a job, and waits for them in a thread. */
#ifndef PHALANX_CLI_SIGNALS_H
#define PHALANX_CLI_SIGNALS_H

#include "phalanx/shared/process/job.h"

/* Holds the signals back, before any other thread is started. Returns those that were held back
 * before, for the job. */
sigset_t cli_signals_hold(void);

/* False: no signal came in time, or this process has sent it to itself, as it does SIGPIPE if its
 * stderr has no reader. */
bool cli_signals_wait(uint64_t timeout_ms, siginfo_t *ret_info);

/* Whether the signal must have no effect. `job` may be NULL. */
bool cli_signal_is_void(const siginfo_t *info, const struct cli_job *job, bool is_service);

/* Whether the signal ends a command that has no job. */
bool cli_signal_ends_wait(const siginfo_t *info);

/* Until when a service that gets this signal counts as stopping: for ever, for `doubt_ms`, or, with
 * the result 0, not at all. */
uint64_t cli_signal_stops_until_ms(int number, uint64_t doubt_ms);

/* Passes the signal on, unless the job has got it too. */
void cli_signal_forward(const siginfo_t *info, struct cli_job *job);

#endif
