#include "rpc/server/permit.h"

#include "rpc/server/send.h"

#include <stdlib.h>

/* A pending permission check, with its key range. */
struct question {
    rpc__on_answer *on_verdict;
    void *asker;
    uint64_t users_version;
    uint8_t span[]; /* key, then end */
};

static void on_answer(void *asker, const struct rpc__answer *answer) {
    struct question *question = asker;
    struct rpc__answer verdict = *answer;
    verdict.users_version = question->users_version;
    question->on_verdict(question->asker, &verdict);
    free(question);
}

static struct question *question_new(const struct kv_span *span, struct kv_span *ret_span) {
    struct question *question = malloc(sizeof *question + span->key.len + span->end.len);
    CHECK(question != NULL);
    *ret_span = (struct kv_span){{question->span, span->key.len},
                                 {question->span + span->key.len, span->end.len}};
    if (span->key.len > 0)
        memcpy(question->span, span->key.data, span->key.len);
    if (span->end.len > 0)
        memcpy(question->span + span->key.len, span->end.data, span->end.len);
    return question;
}

static void on_response(struct rpc_call *call, const struct kv_response *response) {
    if (response->status == STATUS_OK || response->problem != KV_PROBLEM_NONE)
        atomic_store(&call->queue->server->knows_users, true);
    if (response->status == STATUS_OK)
        rpc__call_respond(call, &(struct rpc__answer){.code = GRPC_STATUS_OK,
                                                      .rights = response->auth.rights,
                                                      .hidden_until = response->auth.hidden_until});
    else
        rpc__kv_reply(call, response);
}

const struct rpc__method rpc__permit_method = {.access = RPC__BY_REQUEST,
                                               .bytes_max = RPC__SMALL,
                                               .on_response = on_response};

static struct rpc__route *route_of(struct rpc_server *server, const struct rpc_service *service) {
    for (size_t i = 0; i < server->route_count; i++)
        if (server->routes[i].service == service && server->routes[i].method == &rpc__permit_method)
            return &server->routes[i];
    CHECK(!"the service is registered");
}

/* The check uses this node's local state, so it also works without a leader. */
void rpc__ask_right(struct rpc__queue *queue, const struct rpc_service *service,
                    struct rpc__caller *caller, enum kv_right right, const struct kv_span *span,
                    rpc__on_answer *on_verdict, void *asker) {
    static const struct kv_span nothing = {0};
    struct kv_request request = {.operation = KV_PERMIT, .is_stale = true, .auth.right = right};
    struct question *question =
        question_new(span != NULL ? span : &nothing, &request.auth.permission.span);
    question->on_verdict = on_verdict;
    question->asker = asker;
    question->users_version = atomic_load(&queue->server->users_version);
    struct rpc_call *call = rpc__call_inside(queue, route_of(queue->server, service), caller,
                                             grpc_empty_slice(), on_answer, question);
    call->request = request;
    /* A client can disconnect and retry, so its permission checks count as requests. Checks after a
     * change of users come all at once, and are bounded by the open streams. */
    size_t bytes = span != NULL ? span->key.len + span->end.len : 0;
    rpc__receive_part(call, bytes);
    if (right == KV_RIGHT_LOGIN || !rpc__refuse_if_crowded(call))
        rpc__kv_hand_over(call);
}

/* A linearizable read that needs no permission. It counts as forwarded, so that it stays here. */
void rpc__catch_up(struct rpc__queue *queue, const struct rpc_service *service,
                   gpr_timespec deadline, rpc__on_answer *on_done, void *asker) {
    struct rpc_call *read = rpc__call_inside(queue, route_of(queue->server, service), NULL,
                                             grpc_empty_slice(), on_done, asker);
    read->request = (struct kv_request){.operation = KV_AUTH_READ, .auth.read = KV_AUTH_STATUS};
    read->is_forwarded = true;
    read->deadline = deadline;
    rpc__receive_part(read, 0);
    if (!rpc__refuse_if_crowded(read))
        rpc__kv_hand_over(read);
}
