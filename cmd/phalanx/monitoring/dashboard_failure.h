/* What the page of `phalanx dashboard -edit` says about a request that failed. */
#ifndef PHALANX_CLI_DASHBOARD_FAILURE_H
#define PHALANX_CLI_DASHBOARD_FAILURE_H

#include "phalanx/client/caller.h"

/* As cli_caller_failure(). In an outage, that quotes the transport's error for each address, so it
 * is left to the terminal. */
static inline const char *cli_dashboard_failure(const struct cli_caller *caller) {
    const enum rpc_code code = cli_caller_code(caller);
    if (code != RPC_UNAVAILABLE && code != RPC_DEADLINE_EXCEEDED && code != RPC_CANCELLED)
        return cli_caller_failure(caller);
    return "the cluster is unreachable or has no leader; `phalanx dashboard` prints the details";
}

#endif
