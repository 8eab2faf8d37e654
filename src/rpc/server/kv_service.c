/* Requests that the state machine answers, of both APIs. */
#include "rpc/server/caller.h"
#include "rpc/server/denial.h"
#include "rpc/server/large_reply.h"
#include "rpc/server/write_reply.h"

/* How long the first permission checks wait for the node to catch up, or to give up on a leader. */
#define FIRST_PERMIT_MS 30000

/* While others fill REQUESTS_MAX, this many more are accepted from clients with few in flight. */
#define EXTRA_REQUESTS (REQUESTS_MAX / 8)
#define FEW_REQUESTS 64

/* Renewals count as few also when a busy follower forwards them. */
static bool is_one_of_few(const struct rpc_call *call) {
    const struct admission *admission = call->queue->server->admission;
    return call->method->shape == RPC__BIDI_STREAM ||
           admission_used_by(admission, ADMISSION_SMALL_REQUESTS, call->client) +
                   admission_used_by(admission, ADMISSION_BULK_REQUESTS, call->client) <=
               FEW_REQUESTS * ADMISSION_REQUEST_BYTES;
}

/* Count the call among those in flight, unless there are too many. */
static bool admit(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    size_t others = atomic_fetch_add_explicit(&server->in_flight, 1, memory_order_relaxed);
    if (others >= REQUESTS_MAX &&
        (others >= REQUESTS_MAX + EXTRA_REQUESTS || !is_one_of_few(call))) {
        admission_count_refusal(server->admission, ADMISSION_SMALL_REQUESTS);
        atomic_fetch_sub_explicit(&server->in_flight, 1, memory_order_relaxed);
        return false;
    }
    call->is_counted = true;
    return true;
}

bool rpc__refuse_if_crowded(struct rpc_call *call) {
    if (admit(call))
        return false;
    rpc__call_refuse_status(call, STATUS_OVERLOAD, "too many requests are in flight");
    return true;
}

void rpc__kv_on_call(struct rpc_call *call) {
    if (rpc__refuse_if_crowded(call) || rpc__refuse_if_draining(call))
        return;
    struct bytes body;
    if (!rpc__call_body(call, &body)) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT, "the request has no body");
        return;
    }
    struct rpc__error error = rpc__api(call)->decode(call, body);
    if (error.code != GRPC_STATUS_OK)
        rpc__call_refuse(call, error.code, error.detail);
    else
        rpc__kv_hand_over(call);
}

/* Any thread. */
static bool refuse_if_login_lost(struct rpc_call *call) {
    if (!rpc__call_has_lost_login(call))
        return false;
    rpc__kv_reply(call, &(struct kv_response){.status = STATUS_INVALID,
                                              .problem = KV_PROBLEM_LOGIN_ENDED,
                                              .is_not_applied = true});
    return true;
}

void rpc__kv_hand_over(struct rpc_call *call) {
    if (refuse_if_login_lost(call))
        return;
    const struct rpc_handlers *handlers = &call->queue->server->handlers;
    if (kv_request_is_write(&call->request))
        rpc__sender_find(call);
    call->request.caller = rpc__caller_of(call->caller);
    call->request.sender = call->caller != NULL ? call->caller->sender : (struct kv_sender){0};
    call->has_request = true;
    if (call->origin != NULL) {
        call->request.page_bytes = call->origin->page_bytes;
        call->request.skips_count = call->origin->skips_count;
    }
    bool is_first_permit =
        call->request.operation == KV_PERMIT && !rpc__has_auth(call->queue->server);
    uint64_t wait_ms = is_first_permit ? FIRST_PERMIT_MS : rpc__call_wait_ms(call);
    if (wait_ms == 0) {
        rpc__call_refuse_status(call, STATUS_TIMEOUT,
                                "deadline exceeded before the request was executed");
        return;
    }
    call->is_for_leader = (kv_request_is_write(&call->request) || !call->request.is_stale) &&
                          !rpc_call_is_forwarded(call);
    /* Once taken, it may be answered before this returns. */
    enum status status = handlers->on_request(handlers->context, call, &call->request, wait_ms);
    if (status != STATUS_OK)
        rpc__call_refuse_status(call, status, NULL);
}

void *rpc_call_user(struct rpc_call *call) {
    return call->user;
}

/* Whether there is room for one more answer to wait for its caller, who may never take it. An
 * answer may have any size, so the last one may go beyond the bound. A write that took effect is
 * not refused here: write_reply.h bounds its answer. */
static bool reserve_reply(struct rpc_call *call, size_t bytes) {
    struct admission *admission = call->queue->server->admission;
    if (bytes > REPLY_SMALL_BYTES_MAX && !kv_request_is_write(&call->request) &&
        admission_used(admission, ADMISSION_RESPONSES) >
            admission_maximum(admission, ADMISSION_RESPONSES)) {
        admission_count_refusal(admission, ADMISSION_RESPONSES);
        admission_note_shortage(admission, ADMISSION_RESPONSES, bytes);
        return false;
    }
    admission_take(admission, ADMISSION_RESPONSES, call->client, bytes);
    call->reply_bytes = bytes;
    return true;
}

static bool is_large_write(const struct rpc_call *call, size_t bytes) {
    return bytes > REPLY_SMALL_BYTES_MAX && call->has_request &&
           kv_request_is_write(&call->request) &&
           (bytes >= RPC__WRITE_REPLY_BYTES_MIN || rpc_call_is_congested(call));
}

void rpc__call_return_bounded(struct rpc_call *call, const struct rpc__answer *answer) {
    if (answer->has_body && is_large_write(call, GRPC_SLICE_LENGTH(answer->body))) {
        rpc__write_reply_send(call, *answer, NULL);
        return;
    }
    if (!answer->has_body || reserve_reply(call, GRPC_SLICE_LENGTH(answer->body))) {
        rpc__call_return(call, answer);
        return;
    }
    grpc_slice_unref(answer->body);
    struct rpc__error error =
        rpc__api(call)->error_of(call->method, STATUS_OVERLOAD, KV_PROBLEM_NONE,
                                 "too many responses are waiting for slow clients");
    rpc__call_return(call, &(struct rpc__answer){.code = error.code,
                                                 .detail = error.detail,
                                                 .is_not_applied = true});
}

void rpc_reply(struct rpc_call *call, const struct kv_response *response) {
    call->is_for_leader = call->is_for_leader && !response->is_local;
    /* A read may have waited for the very entry that ends its login. */
    if (!kv_request_is_write(&call->request) && refuse_if_login_lost(call))
        return;
    const struct kv_response *refusal = rpc__stale_read_refusal(call);
    if (refusal != NULL)
        response = refusal;
    if (call->method->on_response != NULL)
        call->method->on_response(call, response);
    else
        rpc__kv_reply(call, response);
}

/* Without its results, which are appended. */
static struct rpc__error encode_head(const struct rpc_call *call,
                                     const struct kv_response *response, grpc_slice *ret_body) {
    const struct kv_result blank = {0};
    struct kv_response head = *response;
    head.result.results = &blank;
    head.result.result_count = call->method->appender->blank_results;
    return rpc__api(call)->encode(call, &head, ret_body);
}

void rpc__kv_reply(struct rpc_call *call, const struct kv_response *response) {
    const struct rpc__api *api = rpc__api(call);
    struct rpc__answer answer = {.is_not_applied = response->is_not_applied};
    bool is_appended = response->status == STATUS_OK &&
                       is_large_write(call, rpc__appended_bytes(call, &response->result));
    struct rpc__error error =
        response->status == STATUS_OK
            ? (is_appended ? encode_head : api->encode)(call, response, &answer.body)
            : api->error_of(call->method, response->status, response->problem, response->detail);
    answer.code = error.code;
    answer.detail = rpc__denial_detail(call, error);
    answer.has_body = error.code == GRPC_STATUS_OK;
    if (answer.has_body) {
        answer.index = rpc_call_is_forwarded(call) ? response->index : 0;
        answer.term = response->term;
        answer.cluster_id = response->cluster_id;
    }
    if (answer.has_body && is_appended)
        rpc__write_reply_send(call, answer, &response->result);
    else
        rpc__call_return_bounded(call, &answer);
}
