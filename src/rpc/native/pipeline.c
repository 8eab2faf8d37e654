/* KVService.Pipeline: many requests over one stream, each a call inside the server. What is
 * answered while one event is handled leaves as one message. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_pipeline.h"
#include "rpc/native/service.h"
#include "rpc/server/authorize.h"
#include "rpc/server/caller.h"
#include "rpc/server/method.h"
#include "rpc/server/send.h"
#include "rpc/server/stream.h"
#include "rpc/server/use.h"

#include <stdlib.h>

/* Requests of one stream that are worked on at a time. The others wait, and so does the client. */
#define UNANSWERED_MAX 2048

/* A message of responses ends once it has so much. gRPC's clients take 4 MiB unless told
 * otherwise. */
#define MESSAGE_BYTES_ENOUGH (256 * KIB)
#define QUEUE_BYTES_MAX (1 * MIB)

#define TIMEOUT_MS 30000

struct pipeline {
    struct rpc__stream *stream;
    grpc_slice message;           /* its requests are being begun */
    struct rpc__pipelined *parts; /* of `message`; NULL: there is none */
    struct rpc__route *route;     /* of the message's previous request, or NULL */
    size_t unanswered;
    bool has_heard_all;
    bool is_draining;
    bool is_over;                /* its call is gone, and no further request begins */
    grpc_slice_buffer responses; /* since the last message of them */
    struct rpc__job go_on;       /* after each event that has changed something */
    bool is_going_on;
};

static void go_on_later(struct pipeline *pipeline) {
    if (pipeline->is_going_on)
        return;
    pipeline->is_going_on = true;
    rpc__stream_ref(pipeline->stream);
    rpc__queue_run_later(rpc__stream_queue(pipeline->stream), &pipeline->go_on);
}

/* ---- Responses ------------------------------------------------------------------------------- */

struct question {
    struct pipeline *pipeline;
    uint64_t id;
};

/* However much waits already: the client asked for it. */
static void send_responses(struct pipeline *pipeline) {
    const grpc_slice_buffer *responses = &pipeline->responses;
    size_t begin = 0, bytes = 0;
    for (size_t i = 0; i < responses->count; i++) {
        bytes += GRPC_SLICE_LENGTH(responses->slices[i]);
        bool is_last = i + 1 == responses->count;
        if (!is_last && bytes + GRPC_SLICE_LENGTH(responses->slices[i + 1]) <= MESSAGE_BYTES_ENOUGH)
            continue;
        if (rpc__stream_send_rest(pipeline->stream, &responses->slices[begin], i + 1 - begin) !=
            STATUS_OK)
            break; /* the client is gone */
        begin = i + 1;
        bytes = 0;
    }
    grpc_slice_buffer_reset_and_unref(&pipeline->responses);
}

static void on_answer(void *asker, const struct rpc__answer *answer) {
    struct question *question = asker;
    struct pipeline *pipeline = question->pipeline;
    struct rpc__pipelined_response response = {
        .id = question->id,
        .code = (uint32_t)answer->code,
        .is_not_applied = answer->is_not_applied,
        .message = rpc__slice_bytes(&answer->body),
    };
    if (answer->detail != NULL)
        response.detail = bytes_of_text(answer->detail);
    grpc_slice encoded = rpc__pipeline_response_encode(&response);
    grpc_slice_unref(answer->body);
    if (answer->charge != NULL) { /* the copy takes the place of the body */
        admission_resize(&answer->charge->memory, GRPC_SLICE_LENGTH(encoded));
        encoded = rpc__charge_slice(answer->charge, encoded);
    }
    grpc_slice_buffer_add(&pipeline->responses, encoded);
    if (pipeline->responses.length >= MESSAGE_BYTES_ENOUGH)
        send_responses(pipeline);
    free(question);
    pipeline->unanswered--;
    go_on_later(pipeline);
    rpc__stream_unref(pipeline->stream);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void begin(struct pipeline *pipeline, const struct rpc__pipelined_request *request) {
    struct question *question = malloc(sizeof *question);
    CHECK(question != NULL);
    *question = (struct question){.pipeline = pipeline, .id = request->id};
    if (request->method.len > 0 || pipeline->route == NULL)
        pipeline->route = rpc__route_find(rpc__stream_server(pipeline->stream), request->method);
    grpc_slice message = rpc__slice_part(&pipeline->message, request->message);
    pipeline->unanswered++;
    struct rpc_call *call =
        rpc__stream_call(pipeline->stream, pipeline->route, message, on_answer, question);
    grpc_slice_unref(message);
    call->origin = rpc__stream_origin(pipeline->stream);
    call->deadline =
        rpc__deadline_after(request->timeout_ms > 0 ? request->timeout_ms : TIMEOUT_MS);
    rpc__receive_part(call, request->message.len);
    rpc__use_count(call);
    if (rpc__stream_is_over_limit(pipeline->stream))
        rpc__call_refuse_status(call, STATUS_OVERLOAD, "too many large requests wait for memory");
    else
        rpc__call_begin_pipelined(call);
}

static void begin_requests(struct pipeline *pipeline) {
    struct rpc__pipelined_request request;
    if (pipeline->is_over || pipeline->parts == NULL)
        return;
    size_t max = rpc__stream_backlog(pipeline->stream) < QUEUE_BYTES_MAX ? UNANSWERED_MAX : 0;
    for (size_t i = pipeline->unanswered; pipeline->parts != NULL && i < max; i++) {
        if (!rpc__stream_may_call(pipeline->stream, pipeline->unanswered))
            break;
        if (rpc__pipelined_next_request(pipeline->parts, &request)) {
            begin(pipeline, &request);
            continue;
        }
        rpc__pipelined_free(pipeline->parts);
        grpc_slice_unref(pipeline->message);
        pipeline->parts = NULL;
    }
}

static void go_on(struct rpc__job *job) {
    struct pipeline *pipeline = CONTAINER_OF(job, struct pipeline, go_on);
    struct rpc__stream *stream = pipeline->stream;
    pipeline->is_going_on = false;
    send_responses(pipeline);
    begin_requests(pipeline);
    bool is_idle = pipeline->parts == NULL && pipeline->unanswered == 0 && !pipeline->is_going_on;
    if (pipeline->parts == NULL && !pipeline->has_heard_all && !pipeline->is_draining)
        rpc__stream_receive(stream);
    else if (is_idle && pipeline->has_heard_all)
        rpc__stream_end(stream, GRPC_STATUS_OK, NULL);
    else if (is_idle)
        rpc__stream_end(stream, GRPC_STATUS_UNAVAILABLE, "the server is stopping");
    rpc__stream_unref(stream);
}

/* ---- The stream ------------------------------------------------------------------------------ */

static void on_message(struct rpc__stream *stream, grpc_slice message) {
    struct pipeline *pipeline = rpc__stream_user(stream);
    pipeline->message = grpc_slice_ref(message);
    pipeline->route = NULL;
    pipeline->parts = rpc__pipeline_request_parse(rpc__slice_bytes(&pipeline->message));
    if (pipeline->parts != NULL) {
        go_on_later(pipeline);
        return;
    }
    grpc_slice_unref(pipeline->message);
    rpc__stream_cancel(stream, GRPC_STATUS_INVALID_ARGUMENT,
                       "the body is not the request's message");
}

static void on_half_close(struct rpc__stream *stream) {
    struct pipeline *pipeline = rpc__stream_user(stream);
    pipeline->has_heard_all = true;
    go_on_later(pipeline);
}

static void on_room(struct rpc__stream *stream) {
    go_on_later(rpc__stream_user(stream));
}

static void on_drain(struct rpc__stream *stream) {
    ((struct pipeline *)rpc__stream_user(stream))->is_draining = true;
    go_on_later(rpc__stream_user(stream));
}

static void on_over(struct rpc__stream *stream) {
    ((struct pipeline *)rpc__stream_user(stream))->is_over = true;
    rpc__stream_unref(stream);
}

static void on_free(struct rpc__stream *stream) {
    struct pipeline *pipeline = rpc__stream_user(stream);
    if (pipeline->parts != NULL)
        grpc_slice_unref(pipeline->message);
    rpc__pipelined_free(pipeline->parts);
    grpc_slice_buffer_destroy(&pipeline->responses);
}

static const struct rpc__stream_kind kind = {
    .user_bytes = sizeof(struct pipeline),
    .queue_bytes_max = QUEUE_BYTES_MAX,
    .on_message = on_message,
    .on_half_close = on_half_close,
    .on_room = on_room,
    .on_drain = on_drain,
    .on_over = on_over,
    .on_free = on_free,
};

void rpc__pipeline_on_call(struct rpc_call *call) {
    rpc__sender_find(call);
    struct rpc__stream *stream = rpc__stream_open(call, &kind);
    if (stream == NULL)
        return;
    struct pipeline *pipeline = rpc__stream_user(stream);
    pipeline->stream = stream;
    pipeline->go_on.run = go_on;
    grpc_slice_buffer_init(&pipeline->responses);
    rpc__stream_receive(stream);
}
