/* What push -wait prints about the hosts. */
#ifndef PHALANX_CLI_PUSH_VERDICTS_H
#define PHALANX_CLI_PUSH_VERDICTS_H

#include "phalanx/shared/rollout/rollout.h"

void push_print_verdict(const struct push_rollout *rollout, const struct mirror_host *host);

/* Lists the hosts that have no verdict, sums up, and returns the exit status. */
enum cli_exit push_conclude(const struct push_rollout *rollout);

#endif
