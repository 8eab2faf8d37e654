#include "rpc/server/write_reply.h"

#include "rpc/server/reply_buffer.h"

size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results) {
    struct wire_writer counter = wire_counter();
    if (call->method->appender != NULL && results != NULL)
        call->method->appender->put_results(&counter, results);
    return counter.len;
}

/* A stream or a link sends a copy, which counts among the other responses. */
static bool reserve(struct rpc_call *call, struct rpc__grant *grant, size_t bytes) {
    struct rpc_server *server = call->queue->server;
    if (call->grpc == NULL &&
        admission_used(server->admission, ADMISSION_RESPONSES) > rpc__budget_limit(server->budget))
        return false;
    return rpc__grant_force(grant, bytes);
}

void rpc__write_reply_send(struct rpc_call *call, struct rpc__answer answer,
                           const struct kv_result *results) {
    struct rpc__budget *budget = call->queue->server->budget;
    struct rpc__grant *grant = rpc__grant_new(budget, call->client);
    struct rpc__reply_buffer buffer = {0};
    const grpc_slice head = answer.body;
    size_t bytes = GRPC_SLICE_LENGTH(head) + rpc__appended_bytes(call, results);
    if (reserve(call, grant, bytes))
        buffer = rpc__reply_buffer_new(bytes, rpc__budget_used(budget));
    if (buffer.writer.data != NULL) {
        wire_put(&buffer.writer, GRPC_SLICE_START_PTR(head), GRPC_SLICE_LENGTH(head));
        if (results != NULL)
            call->method->appender->put_results(&buffer.writer, results);
        rpc__reply_buffer_attach(&buffer, grant, call, &answer);
    } else {
        answer = (struct rpc__answer){.code = GRPC_STATUS_ABORTED, .detail = RPC__RESPONSE_DROPPED};
    }
    grpc_slice_unref(head);
    rpc__grant_unref(grant, 0);
    rpc__call_return(call, &answer);
}
