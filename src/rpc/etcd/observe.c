/* Election.Observe: the leader as it is, and again whenever it or its value has changed. A client
 * that is slow to take what it is told misses some, but never the last. */
#include "rpc/etcd/long_call.h"

#include "rpc/etcd/codec.h"

#include <stdlib.h>

#define QUEUE_BYTES_MAX (64 * KIB)

struct observation {
    struct rpc__long_call call; /* first */
    struct kv_request request;  /* for the leader's key; it lies in: */
    void *memory;
    int64_t told; /* the last revision that changed what the client was told of */
};

static struct observation *observation_of(struct rpc__long_call *call) {
    return CONTAINER_OF(call, struct observation, call);
}

/* False: it has to take others first. */
static bool tell(struct observation *o, const struct kv_response *response) {
    int64_t revision = response->result.items[0].mod_revision;
    if (revision == o->told)
        return true;
    if (rpc__long_call_send(&o->call, response) != STATUS_OK)
        return false;
    o->told = revision;
    return true;
}

static void on_leader(struct rpc__long_call *call, const struct kv_response *response) {
    struct observation *o = observation_of(call);
    struct kv_span span = o->request.range.span;
    if (call->is_over) {
        call->go_on(call);
        return;
    }
    if (response->result.item_count > 0) {
        if (!tell(o, response))
            return;
        span = (struct kv_span){.key = response->result.items[0].key};
    }
    rpc__long_call_wait(call, &span, response->revision + 1, false);
}

static void go_on(struct rpc__long_call *call) {
    if (call->is_over)
        rpc__long_call_close(call);
    else
        rpc__long_call_ask(call, &observation_of(call)->request, NULL, on_leader);
}

static void on_free(struct rpc__stream *stream) {
    struct observation *o = rpc__stream_user(stream);
    free(o->memory);
}

static const struct rpc__stream_kind kind = {
    .user_bytes = sizeof(struct observation),
    .request_copies = 4, /* its name is both ends of a span, here and in a range request */
    .queue_bytes_max = QUEUE_BYTES_MAX,
    .on_room = rpc__long_call_on_wake,
    .may_need_leader = true,
    .on_wake = rpc__long_call_on_wake,
    .on_users_changed = rpc__long_call_on_users_changed,
    .on_over = rpc__long_call_on_over,
    .on_free = on_free,
};

static void begin(struct observation *o, struct bytes message) {
    const struct rpc__etcd_limits *limits = &rpc__etcd_of(o->call.queue->server)->limits;
    struct rpc__error error =
        rpc__etcd_decode(o->call.method, limits, message, &o->request, &o->memory);
    if (error.code == GRPC_STATUS_OK)
        go_on(&o->call);
    else
        rpc__stream_end(o->call.stream, error.code, error.detail);
}

void rpc__etcd_observe_on_call(struct rpc_call *from) {
    grpc_slice message = rpc__call_message_ref(from);
    struct rpc__long_call *call = rpc__long_call_open(from, &kind, go_on);
    if (call != NULL)
        begin(observation_of(call), rpc__slice_bytes(&message));
    grpc_slice_unref(message);
}
