/* What both APIs have about members: changes of them, and the list. */
#include "rpc/server/send.h"

#include <stdlib.h>

/* Whether the call may go on to the holder; else it was answered. */
static bool is_welcome(struct rpc_call *call, bool has_handler) {
    if (!has_handler) {
        rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, "this server has no members");
        return false;
    }
    if (rpc__refuse_if_crowded(call) || rpc__refuse_if_draining(call))
        return false;
    if (rpc__call_wait_ms(call) == 0) {
        rpc__call_refuse_status(call, STATUS_TIMEOUT,
                                "deadline exceeded before the request was executed");
        return false;
    }
    return true;
}

void rpc__change_on_call(struct rpc_call *call) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    if (!is_welcome(call, handlers->members.on_change != NULL))
        return;
    struct rpc_change change;
    struct rpc__error error =
        rpc__api(call)->decode_change(call->method, rpc__call_body(call), &change);
    if (error.code != GRPC_STATUS_OK) {
        rpc__call_refuse(call, error.code, error.detail);
        return;
    }
    uint64_t wait_ms = rpc__call_wait_ms(call);
    /* Once taken, it may be answered before this returns. */
    enum status status =
        handlers->members.on_change(handlers->members.context, call, &change, wait_ms);
    if (status != STATUS_OK)
        rpc__call_refuse_status(call, status, NULL);
}

void rpc__members_on_call(struct rpc_call *call) {
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    if (!is_welcome(call, handlers->members.on_list != NULL) || rpc__refuse_unless_empty(call))
        return;
    enum status status =
        handlers->members.on_list(handlers->members.context, call, rpc__call_wait_ms(call));
    if (status != STATUS_OK)
        rpc__call_refuse_status(call, status, NULL);
}

void rpc__call_relay(struct rpc_call *call, uint64_t member) {
    const struct rpc_member_handlers *members = &call->queue->server->handlers.members;
    if (!is_welcome(call, members->on_relay != NULL))
        return;
    enum status status = members->on_relay(members->context, call, member, rpc__call_wait_ms(call));
    if (status != STATUS_OK)
        rpc__call_refuse_status(call, status, NULL);
}

bool rpc__call_is_relayed(struct rpc_call *call) {
    struct bytes text = rpc__metadata_find(&call->metadata, RPC__MEMBER);
    char digits[17] = "";
    if (text.len == 0)
        return false;
    memcpy(digits, text.data, least(text.len, sizeof digits - 1));
    if (strspn(digits, "0123456789abcdef") != text.len)
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT,
                         RPC__MEMBER ": must be a member's ID in hexadecimal");
    else
        rpc__call_relay(call, strtoull(digits, NULL, 16));
    return true;
}

void rpc_reply_members(struct rpc_call *call, const struct rpc_members *members) {
    struct rpc__answer answer = {0};
    struct rpc__error error = rpc__api(call)->encode_members(call, members, &answer.body);
    answer.code = error.code;
    answer.detail = error.detail;
    rpc__call_respond(call, &answer);
}

bool rpc_call_wants_members(const struct rpc_call *call) {
    return call->method->flags & RPC__LISTS_MEMBERS;
}

void rpc_reply_status(struct rpc_call *call, enum status status, bool is_not_applied,
                      const char *detail) {
    struct rpc__answer answer = {.code = GRPC_STATUS_OK};
    if (status == STATUS_OK) {
        CHECK(!rpc_call_wants_members(call));
    } else {
        struct rpc__error error =
            rpc__api(call)->error_of(call->method, status, KV_PROBLEM_NONE, detail);
        answer.code = error.code;
        answer.is_not_applied = is_not_applied;
        answer.detail = error.detail;
    }
    rpc__call_respond(call, &answer);
}
