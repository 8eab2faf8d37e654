#include "phalanx/client/lease_calls.h"

#include <stdlib.h>

/* A follower of etcd opens a connection to its leader for each call in flight. */
#define GENTLE_CALLS_MAX ((size_t)32)

/* The calls that share a round trip and a timeout. */
struct group {
    enum kv_operation operation;
    struct cli_lease_call *list;
    size_t count;
};

/* Sends the calls of a group that are not done yet to one server. */
struct attempt {
    enum kv_operation operation;
    struct cli_lease_call *calls[CLI_LEASE_CALLS_MAX]; /* by the index of their request */
    struct rpc_outcome *outcome;                       /* the first failure, or RPC_OK */
};

static void take_response(void *context, size_t index, const struct kv_response *response,
                          const struct rpc_outcome *outcome) {
    struct attempt *attempt = context;
    struct cli_lease_call *call = attempt->calls[index];
    bool is_final = cli_remedy_of(outcome) == CLI_FINAL;
    bool exists = is_final && outcome->code == RPC_FAILED_PRECONDITION;
    call->is_done =
        outcome->code == RPC_OK || outcome->code == RPC_NOT_FOUND || (exists && call->may_exist);
    if (call->is_done) {
        /* A read also has the remaining time, which is 0 in the lease's last second. */
        int64_t ttl_s =
            attempt->operation == KV_LEASE_READ ? response->granted_ttl_s : response->ttl_s;
        call->ttl_s = ttl_s > 0 ? ttl_s : 0;
        if (call->ttl_s > 0)
            call->remaining_s = response->ttl_s > 0 ? response->ttl_s : 1;
        return;
    }
    call->may_exist |= !is_final && !outcome->is_not_applied;
    if (attempt->outcome->code == RPC_OK)
        *attempt->outcome = *outcome;
}

static void attempt_calls(void *context, struct rpc_client *client, uint64_t timeout_ms,
                          struct rpc_outcome *ret_outcome) {
    const struct group *calls = context;
    struct attempt attempt = {calls->operation, .outcome = ret_outcome};
    struct kv_request *requests = calloc(calls->count, sizeof *requests);
    CHECK(requests != NULL);
    size_t count = 0;
    for (struct cli_lease_call *call = calls->list; call < calls->list + calls->count; call++) {
        if (call->is_done)
            continue;
        attempt.calls[count] = call;
        requests[count++] =
            (struct kv_request){calls->operation, .lease = call->id, .ttl_s = call->ttl_s};
    }
    *ret_outcome = (struct rpc_outcome){RPC_OK};
    rpc_client_etcd_pipeline(client, requests, count, timeout_ms, take_response, &attempt);
    free(requests);
}

enum cli_exit cli_lease_calls_run(struct cli_lease_calls *calls, struct cli_caller *caller,
                                  const char *command) {
    CHECK(calls->count <= CLI_LEASE_CALLS_MAX);
    bool is_write = kv_request_is_write(&(struct kv_request){.operation = calls->operation});
    size_t step = calls->is_gentle ? GENTLE_CALLS_MAX : CLI_LEASE_CALLS_MAX;
    enum cli_exit end = CLI_EXIT_OK;
    for (size_t first = 0; first < calls->count && end == CLI_EXIT_OK; first += step) {
        struct group group = {calls->operation, &calls->list[first],
                              least(step, calls->count - first)};
        end = is_write ? cli_caller_write(caller, command, attempt_calls, &group)
                       : cli_caller_read(caller, command, true, attempt_calls, &group);
    }
    return end;
}
