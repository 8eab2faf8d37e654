/* -wait of push, cp and mv: follows the hosts' reports until each has a verdict on the pushed
 * content. */
#ifndef PHALANX_CLI_PUSH_ROLLOUT_H
#define PHALANX_CLI_PUSH_ROLLOUT_H

#include "phalanx/shared/folder/changes.h"
#include "phalanx/shared/rollout/rollout.h"

/* It starts zeroed. The caller closes `all.arena` at the end. */
struct push_rollout {
    struct rollout rollout;
    struct mirror_hosts all;
    const struct cli_changes *pushed;
};

/* As rollout_begin() and rollout_wait(). */
enum cli_exit push_rollout_begin(struct push_rollout *rollout, struct cli_caller *caller,
                                 const struct cli_changes *pushed, const struct cli_flags *flags);
enum cli_exit push_rollout_wait(struct push_rollout *rollout);

#endif
