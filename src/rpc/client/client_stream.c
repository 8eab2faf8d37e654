/* Calls that are answered by a stream of messages: SaveSnapshot and Watch. Messages are taken one
 * by one, so that a slow sink slows the server. */
#include "base/container.h"
#include "rpc/client/client_internal.h"
#include "rpc/transport/credentials.h"

#include <grpc/byte_buffer.h>
#include <stdio.h>

struct transfer;

/* Hands the message on. A status that is not STATUS_OK ends the call. */
typedef enum status taker(struct transfer *t, struct bytes message);

/* How often a call that has something to do between messages does it. */
#define IDLE_MS 200

struct transfer {
    const struct rpc_client *client;
    struct rpc_queue *queue;
    taker *take;
    enum status (*idle)(struct transfer *t); /* while no message comes; likewise. NULL: nothing */
    grpc_call *call;
    /* Encodes a request that follows the first; empty: there is no more. NULL: there is none. */
    grpc_slice (*next_request)(struct transfer *t);
    struct rpc__call_end end;
    grpc_byte_buffer *message; /* the newest received; NULL: the stream has ended */
    bool is_resumable;         /* a watch, which its caller continues on a new connection */
    bool may_be_stale;
    bool stays_open; /* etcd's gRPC proxy ends a stream whose client has closed its side */
    bool is_cancelled;
    bool is_sending;
    bool is_receiving; /* a message is asked for */
    bool has_status;   /* the call has ended and its status is known */
};

/* Tags: which of the batches completed. */
static char sent_tag;
static char message_tag;
static char status_tag;

static void send_request(struct transfer *t, grpc_slice body) {
    grpc_op ops[2] = {{.op = GRPC_OP_SEND_MESSAGE}, {.op = GRPC_OP_SEND_CLOSE_FROM_CLIENT}};
    grpc_byte_buffer *request = grpc_raw_byte_buffer_create(&body, 1);
    size_t count = t->stays_open ? 1 : 2;
    ops[0].data.send_message.send_message = request;
    CHECK(grpc_call_start_batch(t->call, ops, count, &sent_tag, NULL) == GRPC_CALL_OK);
    grpc_byte_buffer_destroy(request);
    t->is_sending = true;
}

static void start_call(struct transfer *t, grpc_slice body) {
    grpc_metadata metadata[2];
    size_t count = rpc__client_metadata(t->client, metadata);
    if (t->is_resumable && !t->may_be_stale) /* otherwise it would stall at a partitioned member */
        metadata[count++] = (grpc_metadata){.key = grpc_slice_from_static_string("hasleader"),
                                            .value = grpc_slice_from_static_string("true")};
    grpc_op ops[3] = {{.op = GRPC_OP_SEND_INITIAL_METADATA}};
    ops[0].data.send_initial_metadata.count = count;
    ops[0].data.send_initial_metadata.metadata = metadata;
    ops[1] = rpc__await_opening(&t->end);
    ops[2] = rpc__await_end(&t->end);
    CHECK(grpc_call_start_batch(t->call, ops, 3, &status_tag, NULL) == GRPC_CALL_OK);
    send_request(t, body);
}

static void finish_sending(struct transfer *t, bool is_sent) {
    grpc_slice next = is_sent && t->next_request ? t->next_request(t) : grpc_empty_slice();
    t->is_sending = false;
    if (!GRPC_SLICE_IS_EMPTY(next))
        send_request(t, next);
    grpc_slice_unref(next);
}

static void ask_for_message(struct transfer *t) {
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE};
    op.data.recv_message.recv_message = &t->message;
    CHECK(grpc_call_start_batch(t->call, &op, 1, &message_tag, NULL) == GRPC_CALL_OK);
    t->is_receiving = true;
}

/* Wait for one of the batches. False: nothing came in time. */
static bool wait_for_batch(struct transfer *t, gpr_timespec deadline) {
    grpc_event event = grpc_completion_queue_next(t->queue->completions, deadline, NULL);
    if (event.type == GRPC_QUEUE_TIMEOUT)
        return false;
    CHECK(event.type == GRPC_OP_COMPLETE);
    if (event.tag == &status_tag)
        t->has_status = true;
    else if (event.tag == &sent_tag)
        finish_sending(t, event.success);
    else
        t->is_receiving = false;
    return true;
}

static void cancel(struct transfer *t, grpc_status_code code, const char *detail) {
    t->is_cancelled = true;
    (void)grpc_call_cancel_with_status(t->call, code, detail, NULL);
}

/* Ends a watch that should continue on another connection. */
static void supervise(struct transfer *t, bool has_begun) {
    const struct rpc_client *client = t->client;
    if (client->generation != rpc__credentials_generation(client->credentials))
        cancel(t, GRPC_STATUS_UNAVAILABLE, "reconnecting with the renewed certificate");
    else if (has_begun && client->should_leave != NULL && client->should_leave(client->supervisor))
        cancel(t, GRPC_STATUS_UNAVAILABLE, "moving to another server");
}

/* UINT64_MAX: it takes as long as it takes. */
static void wait_for_message(struct transfer *t, uint64_t timeout_ms) {
    ask_for_message(t);
    bool is_idle = timeout_ms == UINT64_MAX;
    gpr_timespec never = gpr_inf_future(GPR_CLOCK_MONOTONIC);
    gpr_timespec deadline = rpc__deadline_after(is_idle ? IDLE_MS : timeout_ms);
    while (t->is_receiving) {
        if (t->is_resumable && !t->is_cancelled)
            supervise(t, is_idle);
        if (wait_for_batch(t, deadline))
            continue;
        enum status status = !is_idle ? STATUS_TIMEOUT : t->idle ? t->idle(t) : STATUS_OK;
        if (status == STATUS_OK) {
            deadline = rpc__deadline_after(IDLE_MS);
            continue;
        }
        if (is_idle)
            cancel(t, GRPC_STATUS_CANCELLED, status_text(status));
        else
            cancel(t, GRPC_STATUS_DEADLINE_EXCEEDED, "timed out waiting for a message");
        deadline = never; /* a cancelled call ends at once */
    }
}

/* Hand the newest message over and let go of it. */
static enum status take_message(struct transfer *t) {
    grpc_slice joined = grpc_empty_slice();
    enum status status = t->take(t, rpc__buffer_bytes(t->message, &joined));
    grpc_slice_unref(joined);
    grpc_byte_buffer_destroy(t->message);
    t->message = NULL;
    return status;
}

static void run(struct transfer *t, grpc_slice body, uint64_t first_ms, uint64_t next_ms) {
    start_call(t, body);
    for (uint64_t timeout_ms = first_ms;; timeout_ms = next_ms) {
        wait_for_message(t, timeout_ms);
        if (t->message == NULL)
            break;
        enum status status = take_message(t);
        if (status == STATUS_OK)
            continue;
        cancel(t, GRPC_STATUS_CANCELLED, status_text(status));
        break;
    }
    while (!t->has_status || t->is_sending)
        (void)wait_for_batch(t, gpr_inf_future(GPR_CLOCK_MONOTONIC)); /* no deadline, no timeout */
}

/* One call from its beginning to its end. Takes `body`. The first message may take first_ms, each
 * other one next_ms. */
static void call(struct rpc_client *client, const char *method, grpc_slice body, struct transfer *t,
                 uint64_t first_ms, uint64_t next_ms, struct rpc_outcome *ret_outcome) {
    if (t->is_resumable)
        rpc_client_set_use(client, RPC_USE_WATCHES);
    if (!rpc__client_connect(client, rpc__deadline_after(first_ms), ret_outcome)) {
        grpc_slice_unref(body);
        return;
    }
    t->client = client;
    t->queue = client->queue;
    rpc__call_end_init(&t->end);
    t->call =
        grpc_channel_create_call(client->channel, NULL, GRPC_PROPAGATE_DEFAULTS,
                                 client->queue->completions, grpc_slice_from_static_string(method),
                                 NULL, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    CHECK(t->call != NULL);
    run(t, body, first_ms, next_ms);
    rpc__outcome_fill(&t->end, ret_outcome);
    grpc_slice_unref(body);
    grpc_call_unref(t->call);
    rpc__client_review(&t->end);
    rpc__call_end_close(&t->end);
}

/* ---- SaveSnapshot ---------------------------------------------------------------------------- */

struct snapshot {
    struct transfer transfer;
    kv_sink *sink;
    void *context;
};

static enum status take_chunk(struct transfer *t, struct bytes message) {
    struct snapshot *snapshot = CONTAINER_OF(t, struct snapshot, transfer);
    struct bytes chunk;
    enum status status = rpc__decode_chunk(t->queue->memory, message, &chunk);
    return status == STATUS_OK ? snapshot->sink(snapshot->context, chunk) : status;
}

void rpc_client_snapshot(struct rpc_client *client, uint64_t timeout_ms, kv_sink *sink,
                         void *context, struct rpc_outcome *ret_outcome) {
    struct snapshot snapshot = {.transfer.take = take_chunk, .sink = sink, .context = context};
    call(client, "/phalanx.v1.ClusterService/SaveSnapshot", grpc_empty_slice(), &snapshot.transfer,
         timeout_ms, timeout_ms, ret_outcome);
}

/* ---- Watch ----------------------------------------------------------------------------------- */

struct watch {
    struct transfer transfer;
    rpc_watch_sink *sink;
    void *context;
};

static enum status take_changes(struct transfer *t, struct bytes message) {
    struct watch *watch = CONTAINER_OF(t, struct watch, transfer);
    const struct kv_event *events = NULL;
    size_t count = 0;
    int64_t revision = 0;
    enum status status = rpc__decode_changes(t->queue->memory, message, &events, &count, &revision);
    return status == STATUS_OK ? watch->sink(watch->context, events, count, revision) : status;
}

void rpc_client_watch(struct rpc_client *client, const struct rpc_watch_request *request,
                      uint64_t timeout_ms, rpc_watch_sink *sink, void *context,
                      struct rpc_outcome *ret_outcome) {
    struct watch watch = {.transfer = {.take = take_changes, .is_resumable = true},
                          .sink = sink,
                          .context = context};
    watch.transfer.may_be_stale = request->may_be_stale;
    call(client, "/phalanx.v1.KVService/Watch", rpc__encode_watch(request), &watch.transfer,
         timeout_ms, UINT64_MAX, ret_outcome);
}

/* ---- Watch of etcd's API --------------------------------------------------------------------- */

struct etcd_watch {
    struct transfer transfer;
    rpc_watch_sink *sink;
    void *context;
    const struct rpc_watch_request *request;
    size_t sent_count;           /* of the requests after the first */
    struct rpc_outcome *outcome; /* set if the server has cancelled the watch */
    bool is_cancelled;
    int64_t compact_revision; /* why it was cancelled */
    bool has_progress;
};

static void note_cancelled(struct etcd_watch *watch, const struct rpc__etcd_changes *changes) {
    bool is_compacted = changes->compact_revision != 0;
    watch->is_cancelled = true;
    watch->compact_revision = changes->compact_revision;
    rpc__outcome_set(watch->outcome, is_compacted ? RPC_OUT_OF_RANGE : RPC_INVALID_ARGUMENT, true,
                     is_compacted ? "the revision has been compacted" : "the watch was refused");
    if (changes->reason.len > 0)
        snprintf(watch->outcome->detail, sizeof watch->outcome->detail, "%.*s",
                 (int)changes->reason.len, (const char *)changes->reason.data);
}

static enum status take_etcd_changes(struct transfer *t, struct bytes message) {
    struct etcd_watch *watch = CONTAINER_OF(t, struct etcd_watch, transfer);
    struct rpc__etcd_changes changes;
    enum status status = rpc__etcd_decode_changes(t->queue->memory, message, &changes);
    if (status != STATUS_OK)
        return status;
    watch->has_progress = changes.is_progress && !changes.is_cancelled;
    if (watch->has_progress)
        return STATUS_ABORTED;
    if (!changes.is_cancelled)
        return watch->sink(watch->context, changes.events, changes.count, changes.revision);
    note_cancelled(watch, &changes);
    return STATUS_ABORTED;
}

static enum status tell_idle(struct transfer *t) {
    struct etcd_watch *watch = CONTAINER_OF(t, struct etcd_watch, transfer);
    return watch->sink(watch->context, NULL, 0, 0);
}

static grpc_slice next_watch_request(struct transfer *t) {
    struct etcd_watch *watch = CONTAINER_OF(t, struct etcd_watch, transfer);
    size_t index = watch->sent_count++;
    if (!t->is_resumable) /* it reads the history */
        return index == 0 ? rpc__etcd_encode_progress_request() : grpc_empty_slice();
    return index < watch->request->extra_count ? rpc__etcd_encode_extra_watch(watch->request, index)
                                               : grpc_empty_slice();
}

static int64_t watch_etcd(struct rpc_client *client, const struct rpc_watch_request *request,
                          bool is_of_history, uint64_t timeout_ms, rpc_watch_sink *sink,
                          void *context, struct rpc_outcome *ret_outcome) {
    struct rpc_outcome cancelled;
    struct etcd_watch watch = {.transfer = {.take = take_etcd_changes, .idle = tell_idle},
                               .sink = sink,
                               .context = context,
                               .request = request,
                               .outcome = &cancelled};
    watch.transfer.is_resumable = !is_of_history;
    watch.transfer.stays_open = true;
    watch.transfer.next_request = next_watch_request;
    call(client, "/etcdserverpb.Watch/Watch", rpc__etcd_encode_watch(request, is_of_history),
         &watch.transfer, timeout_ms, UINT64_MAX, ret_outcome);
    if (watch.is_cancelled)
        *ret_outcome = cancelled;
    else if (watch.has_progress)
        ret_outcome->code = RPC_OK;
    else if (is_of_history && ret_outcome->code == RPC_OK)
        rpc__outcome_set(ret_outcome, RPC_UNAVAILABLE, true, "the watch ended early");
    return watch.compact_revision;
}

void rpc_client_etcd_watch(struct rpc_client *client, const struct rpc_watch_request *request,
                           uint64_t timeout_ms, rpc_watch_sink *sink, void *context,
                           struct rpc_outcome *ret_outcome) {
    (void)watch_etcd(client, request, false, timeout_ms, sink, context, ret_outcome);
}

int64_t rpc_client_history(struct rpc_client *client, const struct rpc_watch_request *request,
                           uint64_t timeout_ms, rpc_watch_sink *sink, void *context,
                           struct rpc_outcome *ret_outcome) {
    return watch_etcd(client, request, true, timeout_ms, sink, context, ret_outcome);
}
