/* What -wait prints about the hosts. */
#ifndef PHALANX_CLI_ROLLOUT_VERDICTS_H
#define PHALANX_CLI_ROLLOUT_VERDICTS_H

#include "phalanx/output/progress.h"
#include "phalanx/shared/rollout/rollout.h"

/* Before the wait: says on stderr if required hosts do not report yet, and why that may be. */
void rollout_announce(const struct rollout *rollout);

void rollout_print_verdict(const struct rollout *rollout, const struct mirror_host *host);

void rollout_show_progress(const struct rollout *rollout, const struct mirror_tally *tally,
                           const struct cli_progress *progress);

/* Prints nothing if there is none. */
void rollout_explain_obstacle(const struct rollout *rollout);

/* Lists the hosts that have no verdict, sums up, and returns the exit status. */
enum cli_exit rollout_conclude(const struct rollout *rollout, const struct mirror_tally *tally);

/* Says on stderr why a rejected write stays in the store. */
void rollout_explain_stay(const struct rollout *rollout, const char *reason);

#endif
