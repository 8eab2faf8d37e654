/* A call's deadline: how long the server may work on it, and when a timeout is reported. */
#include "rpc/server/internal.h"

#include <string.h>

/* Of the caller's time, kept for the answer to get there: whether nothing was applied is told by it
 * only, not by the caller's own clock. */
#define RETURN_MS_MAX 100

/* Deleting millions of keys takes longer than other requests may wait. */
static uint64_t wait_ms_max(const struct rpc_call *call) {
    const struct kv_request *request = &call->request;
    bool may_be_large =
        call->has_request && (request->operation == KV_LEASE_REVOKE ||
                              (request->operation == KV_TXN && request->may_be_large));
    return may_be_large ? LARGE_WRITE_WAIT_MS_MAX : REQUEST_WAIT_MS_MAX;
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
    left_ms -= left_ms / 8 < RETURN_MS_MAX ? left_ms / 8 : RETURN_MS_MAX;
    return least((uint64_t)left_ms, wait_ms_max(call));
}

static void on_delay_over(struct rpc__timer *timer) {
    struct rpc_call *call = CONTAINER_OF(timer, struct rpc_call, delay);
    rpc__timer_clear(timer);
    LIST_REMOVE(call, delay_link);
    rpc__call_send(call);
}

static bool is_direct(const struct rpc_call *call) {
    return call->endpoint != NULL && !call->endpoint->is_in_process && !rpc_call_is_forwarded(call);
}

/* Programs for etcd expect the error of their own clock at their deadline, such as Go's
 * context.DeadlineExceeded. This node and the leader have each kept RETURN_MS_MAX of that time. */
bool rpc__timeout_delay(struct rpc_call *call) {
    const struct rpc__answer *answer = &call->answer;
    const char *text = answer->detail != NULL ? rpc__api(call)->delayed_timeout : NULL;
    if (text == NULL || strcmp(answer->detail, text) != 0 || !is_direct(call))
        return false;
    bool tells_outcome = answer->is_not_applied && rpc__call_wait_ms(call) > 0;
    if (tells_outcome || atomic_load(&call->queue->server->is_draining))
        return false;
    int64_t left_ms = rpc__ms_until(call->deadline);
    if (left_ms > 3 * RETURN_MS_MAX || left_ms <= -RETURN_MS_MAX)
        return false;
    call->delay.run = on_delay_over;
    LIST_INSERT_HEAD(&call->queue->delayed, call, delay_link);
    rpc__timer_set(call->queue, &call->delay, (uint64_t)(left_ms + RETURN_MS_MAX));
    return true;
}

void rpc__timeouts_drain(struct rpc__queue *queue) {
    while (!LIST_EMPTY(&queue->delayed))
        on_delay_over(&LIST_FIRST(&queue->delayed)->delay);
}
