/* Finds the descendants of this process in /proc. */
#ifndef PHALANX_CLI_DESCENDANTS_H
#define PHALANX_CLI_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

/* Signals `child` (0: none) first, even without /proc, and then all other descendants. Processes
 * that start meanwhile are missed. It does not allocate, so it is safe after fork(). */
void cli_descendants_signal(pid_t child, int number);

/* Whether there are descendants, and all of them have left `session`. */
bool cli_descendants_are_daemons(pid_t session);

/* Whether this signal, one of the first 31, would have no effect on the process. */
[[nodiscard]] bool cli_process_ignores(pid_t pid, int number);

#endif
