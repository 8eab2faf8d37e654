/* Asynchronous requests over one stream: KVService.Pipeline. */
#include "base/container.h"
#include "rpc/client/client_internal.h"
#include "rpc/codec/codec_pipeline.h"

#include <grpc/byte_buffer.h>
#include <stdlib.h>

#define PATH "/phalanx.v1.KVService/Pipeline"

/* Requests under way, by their numbers. */
#define BUCKETS 1024

/* A message of requests ends once it has so much; what is left goes with the next. */
#define MESSAGE_BYTES_ENOUGH (256 * KIB)

struct waiting {
    LIST_ENTRY(waiting) place;
    uint64_t id;
    void *tag;
};

struct rpc__client_pipeline {
    LIST_ENTRY(rpc__client_pipeline) place; /* in its queue's */
    struct rpc_client *client;
    grpc_call *call; /* NULL: no stream is open */
    struct rpc__call_end end;
    struct rpc__client_event sent;
    struct rpc__client_event received;
    struct rpc__client_event ended;
    bool is_sending;
    bool is_receiving;
    bool has_heard_all;
    bool has_ended;
    bool is_left; /* its client is gone; it goes once its last event has come */
    LIST_HEAD(, waiting) waiting[BUCKETS];
    size_t waiting_count;
    uint64_t last_id;
    grpc_slice_buffer requests;   /* not sent yet */
    grpc_byte_buffer *body;       /* what is being received */
    grpc_slice message;           /* its responses are being given out; */
    struct rpc__pipelined *parts; /* NULL: there is none */
};

/* ---- The stream ------------------------------------------------------------------------------ */

static void receive(struct rpc__client_pipeline *pipeline) {
    grpc_op op = {.op = GRPC_OP_RECV_MESSAGE, .data.recv_message.recv_message = &pipeline->body};
    pipeline->body = NULL;
    pipeline->is_receiving = true;
    rpc__client_batch_start(pipeline->call, &op, 1, &pipeline->received);
}

static void open_stream(struct rpc__client_pipeline *pipeline) {
    const struct rpc_client *client = pipeline->client;
    grpc_metadata metadata;
    grpc_op ops[3] = {{.op = GRPC_OP_SEND_INITIAL_METADATA}};
    pipeline->call =
        grpc_channel_create_call(client->channel, NULL, GRPC_PROPAGATE_DEFAULTS,
                                 client->queue->completions, grpc_slice_from_static_string(PATH),
                                 NULL, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    CHECK(pipeline->call != NULL);
    ops[0].data.send_initial_metadata.count = rpc__client_metadata(client, &metadata);
    ops[0].data.send_initial_metadata.metadata = &metadata;
    ops[1] = rpc__await_opening(&pipeline->end);
    ops[2] = rpc__await_end(&pipeline->end);
    rpc__client_batch_start(pipeline->call, ops, 3, &pipeline->ended);
    receive(pipeline);
}

static void close_stream(struct rpc__client_pipeline *pipeline) {
    grpc_call_unref(pipeline->call);
    rpc__call_end_clear(&pipeline->end);
    pipeline->call = NULL;
    pipeline->has_ended = false;
    pipeline->has_heard_all = false;
}

/* No event is on its way. */
static bool is_quiet(const struct rpc__client_pipeline *pipeline) {
    return pipeline->call == NULL ||
           (pipeline->has_ended && !pipeline->is_sending && !pipeline->is_receiving);
}

/* ---- Requests -------------------------------------------------------------------------------- */

void rpc__client_pipeline_add(struct rpc__client_pipeline *pipeline, const char *method,
                              grpc_slice body, uint64_t timeout_ms, void *tag) {
    struct waiting *waiting = malloc(sizeof *waiting);
    CHECK(waiting != NULL);
    *waiting = (struct waiting){.id = ++pipeline->last_id, .tag = tag};
    LIST_INSERT_HEAD(&pipeline->waiting[waiting->id % BUCKETS], waiting, place);
    pipeline->waiting_count++;
    struct rpc__pipelined_request request = {
        .id = waiting->id,
        .method = bytes_of_text(method),
        .message = bytes_of(GRPC_SLICE_START_PTR(body), GRPC_SLICE_LENGTH(body)),
        .timeout_ms = timeout_ms,
    };
    grpc_slice_buffer_add(&pipeline->requests, rpc__pipeline_request_encode(&request));
    grpc_slice_unref(body);
}

/* One at least, and no more than a message may have. */
static grpc_byte_buffer *take_requests(struct rpc__client_pipeline *pipeline) {
    grpc_slice_buffer *requests = &pipeline->requests;
    grpc_byte_buffer *body = grpc_raw_byte_buffer_create(NULL, 0);
    grpc_slice_buffer *slices = &body->data.raw.slice_buffer;
    do
        grpc_slice_buffer_add(slices, grpc_slice_buffer_take_first(requests));
    while (requests->count > 0 &&
           slices->length + GRPC_SLICE_LENGTH(requests->slices[0]) <= MESSAGE_BYTES_ENOUGH);
    return body;
}

static void send_requests(struct rpc__client_pipeline *pipeline) {
    if (pipeline->requests.count == 0 || pipeline->is_sending || pipeline->has_ended)
        return;
    if (pipeline->call == NULL)
        open_stream(pipeline);
    grpc_byte_buffer *body = take_requests(pipeline);
    grpc_op op = {.op = GRPC_OP_SEND_MESSAGE, .data.send_message.send_message = body};
    pipeline->is_sending = true;
    rpc__client_batch_start(pipeline->call, &op, 1, &pipeline->sent);
    grpc_byte_buffer_destroy(body);
}

/* ---- Responses ------------------------------------------------------------------------------- */

static struct waiting *find(struct rpc__client_pipeline *pipeline, uint64_t id) {
    struct waiting *waiting;
    LIST_FOREACH (waiting, &pipeline->waiting[id % BUCKETS], place)
        if (waiting->id == id)
            return waiting;
    return NULL;
}

static void complete(struct rpc__client_pipeline *pipeline, struct waiting *waiting,
                     struct rpc_completion *completion) {
    completion->tag = waiting->tag;
    LIST_REMOVE(waiting, place);
    pipeline->waiting_count--;
    free(waiting);
}

static bool next_response(struct rpc__client_pipeline *pipeline,
                          struct rpc_completion *ret_completion) {
    struct rpc__pipelined_response response;
    while (pipeline->parts != NULL) {
        if (!rpc__pipelined_next_response(pipeline->parts, &response)) {
            rpc__pipelined_free(pipeline->parts);
            grpc_slice_unref(pipeline->message);
            pipeline->parts = NULL;
            return false;
        }
        struct waiting *waiting = find(pipeline, response.id);
        if (waiting == NULL)
            continue;
        rpc__outcome_set(&ret_completion->outcome, (enum rpc_code)response.code,
                         response.is_not_applied, "");
        rpc__outcome_set_detail(&ret_completion->outcome, response.detail);
        ret_completion->body = response.message;
        complete(pipeline, waiting, ret_completion);
        return true;
    }
    return false;
}

/* The stream is over, and with it all that waited. */
static bool next_ended(struct rpc__client_pipeline *pipeline,
                       struct rpc_completion *ret_completion) {
    if (!pipeline->has_ended || !is_quiet(pipeline))
        return false;
    for (size_t i = 0; i < BUCKETS && pipeline->waiting_count > 0; i++) {
        struct waiting *waiting = LIST_FIRST(&pipeline->waiting[i]);
        if (waiting == NULL)
            continue;
        rpc__outcome_fill(&pipeline->end, &ret_completion->outcome);
        ret_completion->body = bytes_of(NULL, 0);
        complete(pipeline, waiting, ret_completion);
        return true;
    }
    grpc_slice_buffer_reset_and_unref(&pipeline->requests);
    close_stream(pipeline);
    return false;
}

bool rpc__client_pipelines_next(struct rpc_queue *queue, struct rpc_completion *ret_completion) {
    struct rpc__client_pipeline *pipeline;
    LIST_FOREACH (pipeline, &queue->pipelines, place) {
        if (pipeline->is_left)
            continue;
        if (next_response(pipeline, ret_completion) || next_ended(pipeline, ret_completion))
            return true;
        bool is_open = pipeline->call != NULL && !pipeline->has_ended;
        if (is_open && !pipeline->is_receiving && !pipeline->has_heard_all)
            receive(pipeline);
        send_requests(pipeline);
    }
    return false;
}

/* ---- Events ---------------------------------------------------------------------------------- */

static bool on_sent(struct rpc__client_event *event, bool is_ok, struct rpc_completion *ret) {
    (void)is_ok, (void)ret; /* when it failed, the end is on the way */
    CONTAINER_OF(event, struct rpc__client_pipeline, sent)->is_sending = false;
    return false;
}

static bool on_received(struct rpc__client_event *event, bool is_ok, struct rpc_completion *ret) {
    (void)is_ok, (void)ret;
    struct rpc__client_pipeline *pipeline =
        CONTAINER_OF(event, struct rpc__client_pipeline, received);
    pipeline->is_receiving = false;
    pipeline->has_heard_all = pipeline->body == NULL;
    if (pipeline->has_heard_all)
        return false;
    pipeline->message = rpc__message_take(pipeline->body);
    pipeline->parts = rpc__pipeline_response_parse(rpc__slice_bytes(&pipeline->message));
    if (pipeline->parts == NULL) {
        grpc_slice_unref(pipeline->message);
        rpc__client_pipeline_cancel(pipeline);
    }
    return false;
}

static bool on_ended(struct rpc__client_event *event, bool is_ok, struct rpc_completion *ret) {
    (void)is_ok, (void)ret;
    struct rpc__client_pipeline *pipeline = CONTAINER_OF(event, struct rpc__client_pipeline, ended);
    pipeline->has_ended = true;
    return false;
}

/* ---- Life ------------------------------------------------------------------------------------ */

void rpc_client_pipeline(struct rpc_client *client) {
    if (client->pipeline != NULL)
        return;
    struct rpc__client_pipeline *pipeline = calloc(1, sizeof *pipeline);
    CHECK(pipeline != NULL);
    pipeline->client = client;
    pipeline->sent.take = on_sent;
    pipeline->received.take = on_received;
    pipeline->ended.take = on_ended;
    rpc__call_end_init(&pipeline->end);
    grpc_slice_buffer_init(&pipeline->requests);
    LIST_INSERT_HEAD(&client->queue->pipelines, pipeline, place);
    client->pipeline = pipeline;
}

void rpc__client_pipeline_cancel(struct rpc__client_pipeline *pipeline) {
    if (pipeline->call != NULL)
        (void)grpc_call_cancel(pipeline->call, NULL); /* one that has ended is left as it is */
}

void rpc__client_pipeline_leave(struct rpc__client_pipeline *pipeline) {
    CHECK(pipeline->waiting_count == 0);
    rpc__client_pipeline_cancel(pipeline);
    pipeline->is_left = true;
}

static void pipeline_free(struct rpc__client_pipeline *pipeline) {
    LIST_REMOVE(pipeline, place);
    if (pipeline->call != NULL)
        grpc_call_unref(pipeline->call);
    if (pipeline->parts != NULL)
        grpc_slice_unref(pipeline->message);
    rpc__pipelined_free(pipeline->parts);
    rpc__call_end_close(&pipeline->end);
    grpc_slice_buffer_destroy(&pipeline->requests);
    free(pipeline);
}

void rpc__client_pipelines_free(struct rpc_queue *queue) {
    struct rpc_completion none;
    struct rpc__client_pipeline *pipeline;
    while ((pipeline = LIST_FIRST(&queue->pipelines)) != NULL) {
        if (is_quiet(pipeline)) {
            pipeline_free(pipeline);
            continue;
        }
        grpc_event event = grpc_completion_queue_next(queue->completions,
                                                      gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
        (void)rpc__client_event_take(&event, &none);
    }
}
