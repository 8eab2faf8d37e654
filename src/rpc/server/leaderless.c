/* Clients of etcd's API may insist on a leader, by metadata. Without one their calls are refused,
 * and their streams end after a while: they look for a node that has one. */
#include "rpc/server/stream.h"

#include "os/clock.h"

#define NO_LEADER "etcdserver: no leader"

bool rpc__call_needs_leader(const struct rpc_call *call) {
    for (size_t i = 0; i < call->metadata.count; i++) {
        const grpc_metadata *entry = &call->metadata.metadata[i];
        if (grpc_slice_str_cmp(entry->key, "hasleader") == 0 &&
            grpc_slice_str_cmp(entry->value, "true") == 0)
            return true;
    }
    return false;
}

bool rpc__is_leaderless(struct rpc_server *server) {
    return atomic_load(&server->leaderless_since_ms) != 0;
}

bool rpc__refuse_if_leaderless(struct rpc_call *call) {
    if (!rpc__is_leaderless(call->queue->server))
        return false;
    rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE, NO_LEADER);
    return true;
}

void rpc__leader_changed(struct rpc_server *server, bool is_known) {
    uint64_t none = 0;
    if (is_known)
        atomic_store(&server->leaderless_since_ms, 0);
    else
        atomic_compare_exchange_strong(&server->leaderless_since_ms, &none, clock_ms());
}

static bool is_leaderless_for_long(struct rpc_server *server) {
    uint64_t since_ms = atomic_load(&server->leaderless_since_ms);
    return since_ms != 0 && clock_ms() - since_ms >= server->leaderless_ms;
}

/* Looks a few times in the while that a leader may be missing. */
static void look(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, leaderless);
    bool is_to_end = is_leaderless_for_long(queue->server);
    if (rpc__streams_end_leaderless(queue, is_to_end, NO_LEADER))
        rpc__timer_set(queue, timer, queue->server->leaderless_ms / 4 + 1);
}

void rpc__leader_watch(struct rpc__queue *queue) {
    if (queue->server->leaderless_ms == 0 || queue->leaderless.is_set)
        return;
    queue->leaderless.run = look;
    rpc__timer_set(queue, &queue->leaderless, queue->server->leaderless_ms / 4 + 1);
}
