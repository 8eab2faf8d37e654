#include "rpc/server/response_memory.h"

#include "os/clock.h"
#include "rpc/server/large_reply.h"

/* The response to a write takes the usual path below this size, unless many responses wait. */
#define LARGE_WRITE_BYTES_MIN MIB

size_t rpc__appended_bytes(const struct rpc_call *call, const struct kv_result *results) {
    struct wire_writer counter = wire_counter();
    if (call->method->appender != NULL && results != NULL)
        call->method->appender->put_results(&counter, results);
    return counter.len;
}

static bool is_write(const struct rpc_call *call) {
    return call->has_request && kv_request_is_write(&call->request);
}

bool rpc__call_may_have_changed(const struct rpc_call *call) {
    return is_write(call) || (call->method->flags & RPC__AUDITED);
}

bool rpc_call_is_congested(const struct rpc_call *call) {
    return admission_level(call->queue->server->admission, ADMISSION_RESPONSES) >=
           ADMISSION_CONGESTED;
}

bool rpc__is_large_write(const struct rpc_call *call, size_t bytes) {
    return bytes > REPLY_SMALL_BYTES_MAX && is_write(call) &&
           (bytes >= LARGE_WRITE_BYTES_MIN || rpc_call_is_congested(call));
}

enum admission_class rpc_large_reply_class(const struct rpc_call *call, size_t bytes) {
    if (bytes > ADMISSION_PAGE_BYTES_MAX)
        return ADMISSION_LISTS;
    return is_write(call) ? ADMISSION_WRITE_PAGES : ADMISSION_PAGES;
}

void rpc__answer_take_buffer(struct rpc_call *call, struct rpc__answer *answer,
                             struct rpc__reply_buffer *buffer) {
    answer->charge = call->charge = rpc__charge_ref(buffer->charge);
    answer->body = rpc__reply_buffer_take(buffer);
}

bool rpc_call_reserve_response(struct rpc_call *call, size_t bytes) {
    bool is_large = rpc__is_large_write(call, bytes);
    admission_reservation_init(&call->memory, call->queue->server->admission,
                               is_large ? rpc_large_reply_class(call, bytes) : ADMISSION_RESPONSES,
                               call->client);
    return admission_reserve(&call->memory, bytes, clock_ms());
}

/* The write has taken effect and its results are only borrowed, so its response cannot wait. It
 * exceeds its reservation if other writes have enlarged its keys meanwhile, and may then fill the
 * pool. Account 0 holds the copies of such responses that wait on links to other nodes. */
static bool may_keep(const struct rpc_call *call, enum admission_class class, size_t bytes) {
    const struct rpc_server *server = call->queue->server;
    size_t used_bytes = admission_used(server->admission, class) +
                        admission_used_by(server->admission, ADMISSION_RESPONSES, 0);
    size_t list_bytes =
        class == ADMISSION_LISTS ? 0 : admission_used(server->admission, ADMISSION_LISTS);
    size_t more_bytes = bytes - least(bytes, call->memory.bytes);
    return more_bytes == 0 || used_bytes <= call->memory.bytes ||
           used_bytes + list_bytes + more_bytes <=
               admission_parts(server->memory_bytes, ADMISSION_POOL_PARTS);
}

static void charge_large_write(struct rpc_call *call, struct rpc__answer *answer, size_t bytes) {
    struct admission *admission = call->queue->server->admission;
    enum admission_class class =
        rpc_large_reply_class(call, bytes > call->memory.bytes ? bytes : call->memory.bytes);
    struct rpc__charge *charge = rpc__charge_new(admission, class, call->client);
    struct rpc__reply_buffer buffer = {0};
    const grpc_slice head = answer->body;
    if (may_keep(call, class, bytes)) {
        admission_resize(&charge->memory,
                         2 * bytes); /* malloc keeps the earlier copies for a while */
        buffer = rpc__reply_buffer_new(charge, bytes);
    }
    admission_release(&call->memory);
    if (buffer.writer.data != NULL) {
        wire_put(&buffer.writer, GRPC_SLICE_START_PTR(head), GRPC_SLICE_LENGTH(head));
        if (answer->results != NULL)
            call->method->appender->put_results(&buffer.writer, answer->results);
        rpc__answer_take_buffer(call, answer, &buffer);
    } else {
        admission_count_refusal(admission, ADMISSION_LISTS);
        *answer =
            (struct rpc__answer){.code = GRPC_STATUS_ABORTED, .detail = RPC__RESPONSE_DROPPED};
    }
    grpc_slice_unref(head);
    rpc__charge_unref(charge);
}

/* Only a response that is not small, to a request that has changed nothing, can be refused. */
static void charge_encoded(struct rpc_call *call, struct rpc__answer *answer, size_t bytes) {
    struct admission *admission = call->queue->server->admission;
    admission_release(&call->memory);
    admission_reservation_init(&call->memory, admission, ADMISSION_RESPONSES, call->client);
    if (bytes <= REPLY_SMALL_BYTES_MAX || rpc__call_may_have_changed(call))
        admission_resize(&call->memory, bytes);
    if (bytes == call->memory.bytes || admission_reserve(&call->memory, bytes, clock_ms()))
        return;
    admission_count_refusal(admission, ADMISSION_RESPONSES);
    grpc_slice_unref(answer->body);
    struct rpc__error error =
        rpc__api(call)->error_of(call->method, STATUS_OVERLOAD, KV_PROBLEM_NONE,
                                 "too many responses are waiting for slow clients");
    *answer =
        (struct rpc__answer){.code = error.code, .detail = error.detail, .is_not_applied = true};
}

/* A link sends a copy of a large read's response, which outlasts its charge. */
void rpc__answer_charge(struct rpc_call *call, struct rpc__answer *answer) {
    size_t bytes = GRPC_SLICE_LENGTH(answer->body) + rpc__appended_bytes(call, answer->results);
    if (answer->results != NULL || rpc__is_large_write(call, bytes))
        charge_large_write(call, answer, bytes);
    else if (answer->charge == NULL || (call->grpc == NULL && call->origin == NULL))
        charge_encoded(call, answer, bytes);
}
