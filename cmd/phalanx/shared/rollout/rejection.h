/* What a rejection by hosts that take turns means for the write of a command with -wait.
 *
 * The write may be taken back if those hosts work again with their previous values, and if it is
 * all that separates the store from these. Otherwise the previous values may be dead, as after a
 * rotation, or the write may be one step of a correction. */
#ifndef PHALANX_CLI_ROLLOUT_REJECTION_H
#define PHALANX_CLI_ROLLOUT_REJECTION_H

#include "phalanx/shared/rollout/rollout.h"

/* The revision whose keys the rejecting hosts work with. 0: no host has rejected the keys of the
 * place, or one does not say that it works again. */
[[nodiscard]] int64_t rollout_good_revision(const struct rollout *rollout);

/* After the verdicts. If a rejected write must stay, this says why on stderr, and names the other
 * changes that the hosts lack. */
[[nodiscard]] bool rollout_may_take_back(const struct rollout *rollout);

#endif
