/* The first process of a container inherits all orphans, and the kernel discards each signal that
 * it does not handle. Kubernetes' `command:` makes the CLI that process, in place of an init. */
#ifndef PHALANX_CLI_INIT_H
#define PHALANX_CLI_INIT_H

#include <stdbool.h>

/* Forks, and returns in the child. The parent reaps orphans and relays signals until the child
 * exits, and then exits with the child's status as a shell reports it. Call it before any thread
 * starts. False: errno says why there is no child. */
bool cli_init_fork(void);

#endif
