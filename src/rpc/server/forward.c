/* A request handed on to the node that can answer it: its message as it came, and the answer as it
 * comes back, neither of them looked into. */
#include "rpc/client/client_internal.h"
#include "rpc/server/caller.h"
#include "rpc/server/send.h"

/* The call may be answered before the message is away. */
enum status rpc_client_forward(struct rpc_client *client, struct rpc_call *call, const char *ticket,
                               uint64_t timeout_ms, void *tag) {
    char caller[AUTH_TOKEN_BYTES_MAX];
    uint8_t memory[RPC__SENDER_BYTES_MAX];
    if (call->method->path == NULL)
        return STATUS_INVALID;
    grpc_metadata marks[4] = {{.key = grpc_slice_from_static_string(RPC__FORWARDED),
                               .value = grpc_slice_from_static_string("1")},
                              {.key = grpc_slice_from_static_string(RPC__TICKET),
                               .value = grpc_slice_from_copied_string(ticket)}};
    size_t count = 2;
    if (rpc__caller_sign(call, caller))
        marks[count++] = (grpc_metadata){.key = grpc_slice_from_static_string(RPC__CALLER),
                                         .value = grpc_slice_from_copied_string(caller)};
    struct bytes sender = rpc__sender_encode(call, memory);
    if (sender.len > 0)
        marks[count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string(RPC__SENDER),
                            .value = grpc_slice_from_copied_buffer((const char *)sender.data,
                                                                   sender.len)};
    enum status status = rpc__client_start(client, call->method->path, rpc__call_message_ref(call),
                                           timeout_ms, marks, count, tag);
    for (size_t i = 0; i < count; i++)
        grpc_slice_unref(marks[i].value);
    return status;
}

void rpc_keep_forwarded(struct rpc_call *call, const struct rpc_completion *completion) {
    const struct rpc_outcome *outcome = &completion->outcome;
    struct rpc__answer answer = {.code = (unsigned)outcome->code < NODE_CODES
                                             ? (grpc_status_code)outcome->code
                                             : GRPC_STATUS_UNKNOWN,
                                 .is_not_applied = outcome->is_not_applied};
    if (outcome->code == RPC_OK) {
        answer.body = grpc_slice_from_copied_buffer((const char *)completion->body.data,
                                                    completion->body.len);
    } else {
        answer.detail = rpc__call_keep_detail(call, outcome->detail);
    }
    if (rpc__api(call)->relay != NULL)
        rpc__api(call)->relay(call, outcome, &answer);
    call->answer = answer;
}

void rpc_reply_kept(struct rpc_call *call) {
    const struct rpc__answer answer = call->answer;
    rpc__call_respond(call, &answer);
}

void rpc_reply_forwarded(struct rpc_call *call, const struct rpc_completion *completion) {
    rpc_keep_forwarded(call, completion);
    rpc_reply_kept(call);
}
