#include "phalanx/client/wait.h"

#include "os/clock.h"
#include "phalanx/client/backoff.h"

/* A partitioned member ends a watch that needs a leader, but a proxy may stall it silently. */
#define REREAD_MS 90000

/* A token expires unless requests use it, and without a password no login can replace it. */
#define TOKEN_REREAD_MS 5000

struct wait {
    struct rpc_watch_request request;
    cli_is_due *is_due;
    void *context;
    bool has_begun; /* a server has answered */
};

static enum status stop_at_change(void *context, const struct kv_event *events, size_t count,
                                  int64_t revision) {
    struct wait *wait = context;
    (void)events;
    (void)revision;
    wait->has_begun = true;
    return count > 0 || wait->is_due(wait->context) ? STATUS_ABORTED : STATUS_OK;
}

/* However it ends, what has changed is read again. etcd's watch also calls its sink while idle. */
static void attempt_wait(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    struct wait *wait = context;
    rpc_client_etcd_watch(client, &wait->request, timeout_ms, stop_at_change, wait, ret_outcome);
    if (wait->has_begun || ret_outcome->code == RPC_OUT_OF_RANGE)
        ret_outcome->code = RPC_OK;
}

enum cli_exit cli_wait_for_change_until(struct cli_caller *caller, const char *command,
                                        struct rpc_watch_request request, cli_is_due *is_due,
                                        void *context) {
    struct wait wait = {request, is_due, .context = context};
    return cli_caller_read_keys(caller, command, request.key, request.is_prefix, attempt_wait,
                                &wait);
}

static bool is_past(void *until_ms) {
    return clock_ms() >= *(const uint64_t *)until_ms;
}

enum cli_exit cli_wait_for_change(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms) {
    return cli_wait_for_change_until(caller, command, request, is_past, &until_ms);
}

uint64_t cli_reread_at_ms(const struct cli_flags *flags) {
    bool has_only_token = flags->token[0] != '\0' && flags->user[0] == '\0';
    return clock_ms() + cli_jitter_ms(has_only_token ? TOKEN_REREAD_MS : REREAD_MS);
}
