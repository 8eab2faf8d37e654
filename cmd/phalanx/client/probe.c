#include "phalanx/client/probe.h"

#include "os/clock.h"
#include "phalanx/client/retry.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

/* A server publishes its status this often. */
#define STATUS_AGE_MS 20

static bool ask_status(struct cli_probe *probe, struct rpc_client *client, uint64_t end_at_ms,
                       struct rpc_outcome *ret_outcome) {
    char version[NAME_BYTES_MAX];
    rpc_client_status(client, cli_time_left_ms(end_at_ms), &probe->status, version, sizeof version,
                      ret_outcome);
    probe->has_status |= ret_outcome->code == RPC_OK;
    return ret_outcome->code == RPC_OK;
}

/* The read spans all keys, since a member with a read lease waits only for writes to the keys that
 * are read. A member that is far behind forwards it, so its own revision is checked too. */
void cli_probe_attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                       struct rpc_outcome *ret_outcome) {
    struct cli_probe *probe = context;
    const struct kv_request scan = {.operation = KV_SCAN, .limit = 1};
    struct kv_response response;
    uint64_t end_at_ms = clock_ms() + timeout_ms;
    if (!ask_status(probe, client, end_at_ms, ret_outcome) || probe->is_status_only)
        return;
    rpc_client_kv(client, &scan, cli_time_left_ms(end_at_ms), &response, ret_outcome);
    while (ret_outcome->code == RPC_OK && probe->status.revision < response.revision) {
        if (cli_time_left_ms(end_at_ms) <= STATUS_AGE_MS) {
            ret_outcome->code = RPC_UNAVAILABLE;
            snprintf(ret_outcome->detail, sizeof ret_outcome->detail,
                     "it is at revision %" PRId64 " of %" PRId64, probe->status.revision,
                     response.revision);
            return;
        }
        poll(NULL, 0, STATUS_AGE_MS);
        ask_status(probe, client, end_at_ms, ret_outcome);
    }
}

enum cli_exit cli_probe_exit(const struct rpc_outcome *outcome) {
    struct cli_retry retry = {0};
    (void)cli_retry_next(&retry, outcome); /* a probe is not repeated */
    return cli_retry_exit(&retry);
}
