/* A signal that the CLI inherits as ignored, as SIGHUP under nohup, stays ignored. Both a handler
 * and sigwait() would receive it, so their users must ask first. */
#ifndef PHALANX_CLI_IGNORED_SIGNAL_H
#define PHALANX_CLI_IGNORED_SIGNAL_H

#include <signal.h>
#include <stdbool.h>
#include <stddef.h>

static inline bool cli_signal_is_ignored(int number) {
    struct sigaction action;
    return sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

#endif
