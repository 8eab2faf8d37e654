/* A call's deadline: how long the server may work on it. */
#include "rpc/server/call.h"

/* A lossy link between continents may be this slow without BBR. */
#define SLOW_LINK_BYTES_PER_S (32 * KIB)

uint64_t rpc_call_commit_ms_max(const struct rpc_call *call) {
    return least(REQUEST_WAIT_MS_MAX + call->message_bytes / SLOW_LINK_BYTES_PER_S * 1000,
                 LARGE_WRITE_WAIT_MS_MAX);
}

/* Deleting millions of keys takes longer than other requests may wait. */
static uint64_t wait_ms_max(const struct rpc_call *call) {
    const struct kv_request *request = &call->request;
    bool may_be_large =
        call->has_request && (request->operation == KV_LEASE_REVOKE || request->is_physical ||
                              (request->operation == KV_TXN && request->may_be_large));
    return may_be_large ? LARGE_WRITE_WAIT_MS_MAX : rpc_call_commit_ms_max(call);
}

static int32_t ms_between(gpr_timespec from, gpr_timespec deadline) {
    from = gpr_convert_clock_type(from, deadline.clock_type);
    return gpr_time_to_millis(gpr_time_sub(deadline, from));
}

int32_t rpc__ms_until(gpr_timespec deadline) {
    return ms_between(gpr_now(deadline.clock_type), deadline);
}

uint64_t rpc__call_wait_ms(const struct rpc_call *call) {
    int32_t left_ms = ms_between(call->begun, call->deadline);
    if (left_ms <= 0)
        return 0;
    left_ms -= left_ms / 8 < RPC__RETURN_MS_MAX ? left_ms / 8 : RPC__RETURN_MS_MAX;
    return least((uint64_t)left_ms, wait_ms_max(call));
}
