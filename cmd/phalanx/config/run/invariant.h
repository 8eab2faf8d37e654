/* What is true of the machine of states.h after each step. The simulator checks it. */
#ifndef PHALANX_CLI_RUN_INVARIANT_H
#define PHALANX_CLI_RUN_INVARIANT_H

#include "phalanx/config/run/states.h"

const char *run_state_name(enum run_state state);

/* Says what is wrong after a step from the state `before`. nullptr: nothing. */
[[nodiscard]] const char *run_machine_find_violation(const struct run_machine *machine,
                                                     enum run_state before);

#endif
