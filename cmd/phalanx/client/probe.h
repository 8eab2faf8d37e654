/* Finds out whether a server has every write that its cluster has acknowledged. */
#ifndef PHALANX_CLI_PROBE_H
#define PHALANX_CLI_PROBE_H

#include "phalanx/client/caller.h"

struct cli_probe {
    bool is_status_only; /* in: skip the linearizable read */
    bool has_status;     /* out: the server responded, and `status` is set */
    struct node_status status;
};

/* A cli_attempt whose context is a struct cli_probe. RPC_OK means that a linearizable read
 * succeeded, and that the server itself has reached the revision of that read. */
void cli_probe_attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                       struct rpc_outcome *ret_outcome);

/* The exit status for a probe with this outcome. */
enum cli_exit cli_probe_exit(const struct rpc_outcome *outcome);

#endif
