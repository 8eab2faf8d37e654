/* A request handed on to the node that can answer it: its message as it came, and the answer as it
 * comes back, neither of them looked into. */
#include "rpc/client/client_internal.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/server/caller.h"
#include "rpc/server/send.h"
#include "rpc/transport/checksum.h"
#include "rpc/transport/message_paths.h"

/* The values of the mark RPC__FORWARDED. */
#define TO_LEADER "1"
#define TO_RELAY "detour"

void rpc_call_take_detour(struct rpc_call *call, bool is_so) {
    call->takes_detour = is_so;
}

struct raft_forwarder rpc_call_forwarder(const struct rpc_call *call) {
    return call->forwarder;
}

void rpc_call_set_forwarder(struct rpc_call *call, struct raft_forwarder forwarder) {
    call->forwarder = forwarder;
}

void rpc__detour_find(struct rpc_call *call) {
    struct bytes way = rpc__metadata_find(&call->metadata, RPC__FORWARDED);
    if (bytes_equal(way, bytes_of_text(TO_RELAY)) && rpc__is_from_member(call))
        call->is_on_detour = true;
}

bool rpc_call_is_on_detour(const struct rpc_call *call) {
    return call->is_on_detour;
}

bool rpc_call_may_be_forwarded(const struct rpc_call *call) {
    return !rpc_call_is_forwarded(call) || rpc_call_is_on_detour(call);
}

/* Returns the number of marks. The caller releases their values. */
static size_t mark_as_forwarded(const char *way, const char *ticket,
                                grpc_metadata ret_marks[static 2]) {
    ret_marks[0] = (grpc_metadata){.key = grpc_slice_from_static_string(RPC__FORWARDED),
                                   .value = grpc_slice_from_static_string(way)};
    ret_marks[1] = (grpc_metadata){.key = grpc_slice_from_static_string(RPC__TICKET),
                                   .value = grpc_slice_from_copied_string(ticket)};
    return 2;
}

/* The call may be answered before the message is away. */
enum status rpc_client_forward(struct rpc_client *client, struct rpc_call *call, const char *ticket,
                               uint64_t timeout_ms, void *tag) {
    char caller[AUTH_TOKEN_BYTES_MAX];
    uint8_t memory[RPC__SENDER_BYTES_MAX];
    if (call->method->path == NULL)
        return STATUS_INVALID;
    grpc_metadata marks[RPC__CLIENT_METADATA_MAX];
    size_t count = mark_as_forwarded(call->takes_detour ? TO_RELAY : TO_LEADER, ticket, marks);
    marks[count++] = rpc__checksum_metadata(rpc__call_body(call));
    if (rpc__caller_sign(call, caller))
        marks[count++] = (grpc_metadata){.key = grpc_slice_from_static_string(RPC__CALLER),
                                         .value = grpc_slice_from_copied_string(caller)};
    struct bytes sender = rpc__sender_encode(call, memory);
    if (sender.len > 0)
        marks[count++] =
            (grpc_metadata){.key = grpc_slice_from_static_string(RPC__SENDER),
                            .value = grpc_slice_from_copied_buffer((const char *)sender.data,
                                                                   sender.len)};
    if (call->request.page_bytes > 0 && call->origin == NULL)
        marks[count++] = rpc__page_bytes_metadata(call->request.page_bytes);
    const char *path = rpc__path_for_message(call->method->path, call->request.sender.message);
    enum status status =
        rpc__client_start(client, path, rpc__call_message_ref(call), timeout_ms, marks, count, tag);
    for (size_t i = 0; i < count; i++)
        grpc_slice_unref(marks[i].value);
    return status;
}

enum status rpc_client_request_transfer(struct rpc_client *client, raft_id member,
                                        const char *ticket, uint64_t timeout_ms, void *tag) {
    const struct rpc_change change = {.kind = RPC_CHANGE_TRANSFER, .member.id = member};
    grpc_metadata marks[2];
    size_t count = mark_as_forwarded(TO_LEADER, ticket, marks);
    enum status status =
        rpc__client_start(client, "/phalanx.v1.ClusterService/TransferLeadership",
                          rpc__change_encode(&change), timeout_ms, marks, count, tag);
    grpc_slice_unref(marks[1].value);
    return status;
}

void rpc_keep_forwarded(struct rpc_call *call, const struct rpc_completion *completion) {
    const struct rpc_outcome *outcome = &completion->outcome;
    struct rpc__answer answer = {.code = (unsigned)outcome->code < NODE_CODES
                                             ? (grpc_status_code)outcome->code
                                             : GRPC_STATUS_UNKNOWN,
                                 .is_not_applied = outcome->is_not_applied};
    if (rpc_call_is_on_detour(call)) { /* its sender waits for the entry too */
        answer.index = outcome->index;
        answer.term = outcome->term;
        answer.cluster_id = outcome->cluster_id;
    }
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
