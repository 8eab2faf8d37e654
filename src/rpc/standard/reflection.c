/* grpc.reflection.v1.ServerReflection and v1alpha's: a stream of questions, each answered before
 * the next is read. */
#include "os/clock.h"
#include "rpc/server/stream.h"
#include "rpc/standard/reflection_answer.h"
#include "rpc/standard/service.h"

/* The rule of unary responses. A refusal also evicts streams that have stalled. */
static bool has_room(const struct rpc__stream *stream, size_t bytes) {
    struct admission *admission = rpc__stream_admission(stream);
    struct admission_reservation memory;
    admission_reservation_init(&memory, admission, ADMISSION_RESPONSES, rpc__stream_client(stream));
    bool fits = bytes <= REPLY_SMALL_BYTES_MAX || admission_reserve(&memory, bytes, clock_ms());
    admission_release(&memory); /* the stream charges what it queues */
    if (!fits)
        admission_count_refusal(admission, ADMISSION_RESPONSES);
    return fits;
}

static void answer(struct rpc__stream *stream, grpc_slice question) {
    grpc_slice reply;
    const struct rpc__index *index = rpc__standard_of(rpc__stream_server(stream))->index;
    if (!rpc__reflection_answer(index, rpc__slice_bytes(&question), &reply)) {
        rpc__stream_end(stream, GRPC_STATUS_INVALID_ARGUMENT,
                        "the body is not a ServerReflectionRequest");
        return;
    }
    /* A response repeats its question. Those of real tools are short. */
    bool may_refuse = GRPC_SLICE_LENGTH(question) > REPLY_SMALL_BYTES_MAX ||
                      admission_is_memory_low(rpc__stream_admission(stream));
    if (may_refuse && !has_room(stream, GRPC_SLICE_LENGTH(reply))) {
        grpc_slice_unref(reply);
        rpc__stream_end(stream, GRPC_STATUS_RESOURCE_EXHAUSTED,
                        "too many responses are waiting for slow clients");
        return;
    }
    rpc__stream_respond(stream, reply);
    rpc__stream_receive(stream);
}

static const struct rpc__stream_kind questions = {
    .on_message = answer,
    .on_over = rpc__stream_unref,
};

void rpc__reflection_on_call(struct rpc_call *call) {
    struct rpc__stream *stream = rpc__stream_open(call, &questions);
    if (stream != NULL)
        rpc__stream_receive(stream);
}
