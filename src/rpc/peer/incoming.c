/* RaftService.InstallSnapshot, received: a stream of messages that a worker takes one by one. */
#include "rpc/peer/codec_install.h"
#include "rpc/peer/service.h"
#include "rpc/server/blocking.h"
#include "rpc/server/send.h"

/* A sender that opens the stream and says nothing is given up. */
#define HEAD_MS_MAX 10000

/*   waiting for the head --> handed over --> finished, by the worker
 *                       \--> refused */
struct rpc_incoming {
    struct rpc__blocking blocking;
    struct rpc__timer timer; /* while it waits for the head */
    bool has_begun;          /* handed over */
    grpc_slice current;      /* the worker's: what its chunk lies in */
};

/* What came first must be the head. */
static void begin(struct rpc__stream *stream, grpc_slice message) {
    const struct rpc_handlers *handlers = &rpc__stream_server(stream)->handlers;
    struct rpc_incoming *incoming = rpc__stream_user(stream);
    struct rpc_install_head head;
    rpc__timer_clear(&incoming->timer);
    if (rpc__install_head_decode(rpc__slice_bytes(&message), &head) != STATUS_OK) {
        rpc__stream_end(stream, GRPC_STATUS_INVALID_ARGUMENT,
                        "a snapshot must begin with its header");
        return;
    }
    incoming->has_begun = true;
    rpc__stream_ref(stream); /* the worker's */
    rpc__stream_receive(stream);
    handlers->snapshots.on_install(handlers->snapshots.context, incoming, &head);
}

static void on_message(struct rpc__stream *stream, grpc_slice message) {
    const struct rpc_incoming *incoming = rpc__stream_user(stream);
    if (incoming->has_begun)
        rpc__blocking_on_message(stream, message);
    else
        begin(stream, message);
}

static void on_half_close(struct rpc__stream *stream) {
    const struct rpc_incoming *incoming = rpc__stream_user(stream);
    if (incoming->has_begun)
        rpc__blocking_on_half_close(stream);
    else
        begin(stream, grpc_empty_slice());
}

/* The worker sees it, and finishes. */
static void on_drain(struct rpc__stream *stream) {
    const struct rpc_incoming *incoming = rpc__stream_user(stream);
    if (!incoming->has_begun)
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, "the server is stopping");
}

static void on_over(struct rpc__stream *stream) {
    struct rpc_incoming *incoming = rpc__stream_user(stream);
    rpc__timer_clear(&incoming->timer);
    rpc__blocking_on_over(stream);
}

static void on_free(struct rpc__stream *stream) {
    struct rpc_incoming *incoming = rpc__stream_user(stream);
    grpc_slice_unref(incoming->current);
    atomic_fetch_sub(&rpc__links_of(rpc__stream_server(stream))->installs, 1);
    rpc__blocking_on_free(stream);
}

static const struct rpc__stream_kind installing = {
    .user_bytes = sizeof(struct rpc_incoming),
    .is_admitted = true,
    .on_message = on_message,
    .on_half_close = on_half_close,
    .on_drain = on_drain,
    .on_over = on_over,
    .on_free = on_free,
};

static void on_silent(struct rpc__timer *timer) {
    struct rpc_incoming *incoming = CONTAINER_OF(timer, struct rpc_incoming, timer);
    rpc__stream_cancel(incoming->blocking.stream, GRPC_STATUS_CANCELLED,
                       "no snapshot was received");
}

void rpc__install_on_call(struct rpc_call *call) {
    struct rpc__queue *queue = call->queue;
    struct rpc_server *server = queue->server;
    if (server->handlers.snapshots.on_install == NULL) {
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server has no peers");
        return;
    }
    if (rpc__refuse_if_draining(call))
        return;
    if (atomic_fetch_add(&rpc__links_of(server)->installs, 1) >= RPC__INSTALLS_MAX) {
        atomic_fetch_sub(&rpc__links_of(server)->installs, 1);
        rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, "too many snapshots are arriving");
        return;
    }
    struct rpc__stream *stream = rpc__stream_open(call, &installing);
    struct rpc_incoming *incoming = rpc__stream_user(stream);
    rpc__blocking_init(&incoming->blocking, stream);
    incoming->current = grpc_empty_slice();
    incoming->timer.run = on_silent;
    rpc__timer_set(queue, &incoming->timer, HEAD_MS_MAX);
    rpc__stream_receive(stream);
}

/* ---- The worker's -------------------------------------------------------------------------- */

enum status rpc_incoming_read(struct rpc_incoming *incoming, uint64_t timeout_ms,
                              struct bytes *ret_chunk) {
    grpc_slice message = grpc_empty_slice();
    bool has_message = false;
    enum status status =
        rpc__blocking_read(&incoming->blocking, timeout_ms, &message, &has_message);
    if (status != STATUS_OK)
        return status;
    grpc_slice_unref(incoming->current);
    incoming->current = message;
    *ret_chunk = bytes_of(NULL, 0);
    if (!has_message) /* the sender says no more */
        return STATUS_OK;
    status = rpc__install_chunk_decode(rpc__slice_bytes(&incoming->current), ret_chunk);
    return status != STATUS_OK || ret_chunk->len == 0 ? STATUS_CORRUPT : STATUS_OK;
}

void rpc_incoming_finish(struct rpc_incoming *incoming, enum status status, const char *detail,
                         raft_index index) {
    struct rpc__stream *stream = incoming->blocking.stream;
    if (status == STATUS_OK) {
        rpc__stream_respond(stream, rpc__install_answer_encode(index));
    } else if (detail == NULL) {
        detail = status_text(status);
    }
    rpc__stream_end(stream, rpc__code_of(status), detail);
    rpc__stream_unref(stream);
}
