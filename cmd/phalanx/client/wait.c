#include "phalanx/client/wait.h"

#include "os/clock.h"
#include "phalanx/client/backoff.h"

/* A partitioned member ends a watch, but a proxy may stall it silently. */
#define REREAD_MS 90000

/* A lock or a push is blocked for as long as its watch is stalled, and rereads only a few keys. */
#define BLOCKED_REREAD_MS 10000

/* A token expires unless requests use it, and without a password no login can replace it. */
#define TOKEN_REREAD_MS 5000

struct waiting {
    struct cli_wait *wait;
    cli_event_sink *sink; /* NULL: none */
    void *sink_context;
    uint64_t reread_at_ms;
    bool has_begun; /* a server has answered */
};

static enum status stop_at_change(void *context, const struct kv_event *events, size_t count,
                                  int64_t revision) {
    struct waiting *waiting = context;
    struct cli_wait *wait = waiting->wait;
    (void)revision;
    for (size_t i = 0; i < count && waiting->sink != NULL; i++)
        waiting->sink(waiting->sink_context, &events[i]);
    waiting->has_begun = true;
    if (count > 0 || wait->is_due(wait->context))
        return STATUS_ABORTED;
    wait->is_reread = clock_ms() >= waiting->reread_at_ms;
    return wait->is_reread ? STATUS_ABORTED : STATUS_OK;
}

/* However it ends, what has changed is read again. etcd's watch also calls its sink while idle. */
static void attempt_wait(void *context, struct rpc_client *client, uint64_t timeout_ms,
                         struct rpc_outcome *ret_outcome) {
    struct waiting *waiting = context;
    rpc_client_etcd_watch(client, &waiting->wait->request, timeout_ms, stop_at_change, waiting,
                          ret_outcome);
    if (waiting->has_begun || ret_outcome->code == RPC_OUT_OF_RANGE)
        ret_outcome->code = RPC_OK;
}

static enum cli_exit watch(struct cli_caller *caller, const char *command, struct waiting waiting) {
    const struct rpc_watch_request *request = &waiting.wait->request;
    waiting.reread_at_ms = cli_reread_at_ms(caller);
    return cli_caller_read_keys(caller, command, request->key, request->is_prefix, attempt_wait,
                                &waiting);
}

enum cli_exit cli_wait_for(struct cli_caller *caller, const char *command, struct cli_wait *wait) {
    return watch(caller, command, (struct waiting){.wait = wait});
}

static bool is_past(void *until_ms) {
    return clock_ms() >= *(const uint64_t *)until_ms;
}

enum cli_exit cli_wait_for_events(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms,
                                  cli_event_sink *sink, void *context) {
    until_ms = least(until_ms, clock_ms() + BLOCKED_REREAD_MS);
    struct cli_wait wait = {request, is_past, .context = &until_ms};
    return watch(caller, command, (struct waiting){&wait, sink, .sink_context = context});
}

enum cli_exit cli_wait_for_change(struct cli_caller *caller, const char *command,
                                  struct rpc_watch_request request, uint64_t until_ms) {
    return cli_wait_for_events(caller, command, request, until_ms, NULL, NULL);
}

uint64_t cli_reread_at_ms(const struct cli_caller *caller) {
    return clock_ms() +
           cli_jitter_ms(cli_caller_has_only_token(caller) ? TOKEN_REREAD_MS : REREAD_MS);
}

bool cli_watch_resume(struct rpc_outcome *outcome) {
    if (cli_remedy_of(outcome) == CLI_FINAL)
        return false;
    outcome->code = RPC_OK;
    return true;
}
