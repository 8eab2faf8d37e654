/* Lease.LeaseKeepAlive: each message renews a lease, and is answered by one. A client renews all
 * its leases over one stream, so several are on their way at a time.
 *
 * Each message becomes a call inside the server. So a follower forwards it to the leader, where it
 * arrives as a stream with one message. */
#include "rpc/etcd/codec.h"
#include "rpc/server/authorize.h"
#include "rpc/server/caller.h"
#include "rpc/server/stream.h"

/* On their way, each stream. Their answers fit the queue. */
#define RENEWALS_MAX 64
#define QUEUE_BYTES_MAX (64 * KIB)

struct keep_alive {
    unsigned renewals; /* not answered yet */
    bool has_heard_all;
    bool is_draining;
    bool is_forwarded;
};

static void go_on(struct rpc__stream *stream, struct keep_alive *keep_alive) {
    if (keep_alive->has_heard_all && keep_alive->renewals == 0)
        rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
    else if (keep_alive->is_draining && keep_alive->renewals == 0)
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, rpc__etcd_api.stopping);
    else if (!keep_alive->has_heard_all && !keep_alive->is_draining &&
             keep_alive->renewals < RENEWALS_MAX &&
             rpc__stream_may_call(stream, keep_alive->renewals))
        rpc__stream_receive(stream);
}

static void on_answer(void *asker, const struct rpc__answer *answer) {
    struct rpc__stream *stream = asker;
    struct keep_alive *keep_alive = rpc__stream_user(stream);
    keep_alive->renewals--;
    rpc__stream_audit_denial(stream, answer);
    if (answer->code == GRPC_STATUS_OK)
        rpc__stream_respond(stream, answer->body);
    else
        rpc__stream_end(stream, answer->code, answer->detail);
    go_on(stream, keep_alive);
    rpc__stream_unref(stream);
}

static void on_message(struct rpc__stream *stream, grpc_slice message) {
    struct keep_alive *keep_alive = rpc__stream_user(stream);
    struct rpc_call *call =
        rpc__stream_call(stream, rpc__stream_route(stream), message, on_answer, stream);
    call->is_forwarded = keep_alive->is_forwarded;
    keep_alive->renewals++;
    rpc__call_begin_pipelined(call);
    go_on(stream, keep_alive);
}

static void on_half_close(struct rpc__stream *stream) {
    struct keep_alive *keep_alive = rpc__stream_user(stream);
    keep_alive->has_heard_all = true;
    go_on(stream, keep_alive);
}

static void on_drain(struct rpc__stream *stream) {
    struct keep_alive *keep_alive = rpc__stream_user(stream);
    keep_alive->is_draining = true;
    go_on(stream, keep_alive);
}

static const struct rpc__stream_kind kind = {
    .user_bytes = sizeof(struct keep_alive),
    .queue_bytes_max = QUEUE_BYTES_MAX,
    .may_need_leader = true,
    .on_message = on_message,
    .on_half_close = on_half_close,
    .on_drain = on_drain,
    .on_over = rpc__stream_unref,
};

void rpc__etcd_keep_alive_on_call(struct rpc_call *call) {
    bool is_forwarded = rpc_call_is_forwarded(call);
    struct rpc__stream *stream = rpc__stream_open(call, &kind);
    if (stream == NULL)
        return;
    ((struct keep_alive *)rpc__stream_user(stream))->is_forwarded = is_forwarded;
    rpc__stream_receive(stream);
}
