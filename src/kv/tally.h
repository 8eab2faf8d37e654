/* Counts the operations that this machine has applied, for metrics. */
#ifndef PHALANX_KV_TALLY_H
#define PHALANX_KV_TALLY_H

#include "kv/task.h"

/* Once for each command, when its write has ended. */
void kv__tally(struct kv_machine *m, const struct kv_task *task);

#endif
