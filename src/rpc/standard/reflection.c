/* grpc.reflection.v1.ServerReflection and v1alpha's: a stream of questions, each answered before
 * the next is read. */
#include "rpc/server/stream.h"
#include "rpc/standard/reflection_answer.h"
#include "rpc/standard/service.h"

static void answer(struct rpc__stream *stream, grpc_slice question) {
    grpc_slice reply;
    const struct rpc__index *index = rpc__standard_of(rpc__stream_server(stream))->index;
    if (!rpc__reflection_answer(index, rpc__slice_bytes(&question), &reply)) {
        rpc__stream_end(stream, GRPC_STATUS_INVALID_ARGUMENT,
                        "the body is not a ServerReflectionRequest");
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
