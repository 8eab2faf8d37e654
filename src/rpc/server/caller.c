#include "rpc/server/caller.h"

#include "rpc/server/in_process.h"
#include "rpc/server/stream.h"
#include "rpc/transport/credentials.h"
#include "rpc/transport/tls_clients.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* etcd's gateway sends it with each call. It speaks for many, and its certificate for none of
 * them. */
#define GATEWAY "grpcgateway-accept"

/* Changes of users and roles come in groups. */
#define USERS_MS 100

bool rpc__has_auth(const struct rpc_server *server) {
    return server->auth != NULL && auth_is_enabled(server->auth);
}

static bool has_missed_auth(struct rpc_server *server) {
    return server->auth != NULL && !rpc__has_auth(server) &&
           auth_has_missed_enable(server->auth,
                                  rpc__linked_nodes_auth_revision(&server->linked_nodes));
}

bool rpc__is_open_to_all(struct rpc_server *server) {
    return server->auth == NULL || (atomic_load(&server->knows_users) && !has_missed_auth(server) &&
                                    !rpc__has_auth(server));
}

const struct kv_response *rpc__stale_read_refusal(const struct rpc_call *call) {
    static const struct kv_response refusal = {
        .status = STATUS_UNAVAILABLE,
        .is_not_applied = true,
        .detail = "authentication is enabled, and this node has not caught up with it",
    };
    bool is_stale_read = call->request.is_stale && !kv_request_is_write(&call->request);
    return is_stale_read && has_missed_auth(call->queue->server) ? &refusal : NULL;
}

bool rpc__call_has_lost_login(const struct rpc_call *call) {
    return rpc__caller_of(call->caller).user.len > 0 && call->method->access != RPC__FOR_ALL &&
           auth_login_has_ended(call->queue->server->auth, &call->caller->login);
}

struct rpc__caller *rpc__caller_ref(struct rpc__caller *caller) {
    if (caller != NULL)
        atomic_fetch_add_explicit(&caller->refs, 1, memory_order_relaxed);
    return caller;
}

void rpc__caller_unref(struct rpc__caller *caller) {
    if (caller != NULL && atomic_fetch_sub_explicit(&caller->refs, 1, memory_order_acq_rel) == 1)
        free(caller);
}

struct kv_caller rpc__caller_of(const struct rpc__caller *caller) {
    return caller != NULL ? caller->login.caller : (struct kv_caller){0};
}

/* ---- Who it is ------------------------------------------------------------------------------- */

/* What the metadata says. Without data: nothing. */
struct claims {
    struct bytes token;
    struct bytes authorization;
    struct bytes member; /* of a forwarded call: what the other member says */
    bool is_forwarded;
    bool is_gateway;
};

static struct claims read_claims(const struct rpc_call *call) {
    struct claims claims = {0};
    for (size_t i = 0; i < call->metadata.count; i++) {
        const grpc_metadata *entry = &call->metadata.metadata[i];
        if (grpc_slice_str_cmp(entry->key, "token") == 0)
            claims.token = rpc__slice_bytes(&entry->value);
        else if (grpc_slice_str_cmp(entry->key, "authorization") == 0)
            claims.authorization = rpc__slice_bytes(&entry->value);
        else if (grpc_slice_str_cmp(entry->key, RPC__CALLER) == 0)
            claims.member = rpc__slice_bytes(&entry->value);
        else if (grpc_slice_str_cmp(entry->key, RPC__FORWARDED) == 0)
            claims.is_forwarded = true;
        else if (grpc_slice_str_cmp(entry->key, GATEWAY) == 0)
            claims.is_gateway = true;
    }
    return claims;
}

static struct bytes token_of(const struct claims *claims) {
    struct bytes token = claims->token.data != NULL ? claims->token : claims->authorization;
    (void)auth_bearer_read(token, &token);
    return token;
}

static void take_certificate(const struct rpc_call *call, const struct claims *claims,
                             struct auth_login *login) {
    size_t len = claims->is_forwarded || claims->is_gateway
                     ? 0
                     : rpc__call_certificate_name(call, login->user, sizeof login->user);
    login->caller = (struct kv_caller){.user = bytes_of(login->user, len)};
}

/* STATUS_INVALID: the token is not valid. STATUS_UNAVAILABLE: this node cannot tell yet. */
static enum status identify(struct rpc_call *call, const struct claims *claims,
                            struct auth_login *login) {
    struct auth *auth = call->queue->server->auth;
    struct bytes token = token_of(claims);
    if (claims->member.data != NULL)
        return auth_caller_read(auth, claims->member, login) == STATUS_OK ? STATUS_OK
                                                                          : STATUS_UNAVAILABLE;
    if (token.data != NULL && !claims->is_forwarded)
        return auth_token_read(auth, token, login);
    if (auth_is_enabled(auth))
        take_certificate(call, claims, login);
    return STATUS_OK;
}

struct rpc__caller *rpc__caller_own(struct rpc_call *call) {
    if (call->caller != NULL)
        return call->caller;
    struct rpc__caller *caller = malloc(sizeof *caller);
    CHECK(caller != NULL);
    caller->refs = 1;
    caller->has_ended = false;
    caller->login.caller = (struct kv_caller){0};
    caller->login.key_id = caller->login.expires_at_s = 0;
    caller->sender = (struct kv_sender){0};
    call->caller = caller;
    return caller;
}

static void set_login(struct rpc__caller *caller, const struct auth_login *login, bool has_ended) {
    size_t len = login->caller.user.len;
    caller->has_ended = has_ended;
    caller->sender.name = (struct bytes){0};
    caller->login.caller = login->caller;
    caller->login.key_id = login->key_id;
    caller->login.expires_at_s = login->expires_at_s;
    memcpy(caller->login.user, login->user, len);
    caller->login.caller.user = bytes_of(caller->login.user, len);
}

/* False: it was refused. Not so watches of etcd's clients: these would give up for good, but log in
 * again when the first answer says so. */
static bool find_caller(struct rpc_call *call, const struct claims *claims) {
    struct auth_login login;
    login.caller = (struct kv_caller){0};
    login.key_id = login.expires_at_s = 0;
    enum status status = identify(call, claims, &login);
    bool has_ended = status == STATUS_INVALID && (call->method->flags & RPC__REPORTS_ENDED_LOGIN);
    if (has_ended)
        login.caller = (struct kv_caller){0};
    if (status != STATUS_OK && !has_ended) {
        struct rpc__error error = rpc__api(call)->error_of(
            call->method, status,
            status == STATUS_INVALID ? KV_PROBLEM_LOGIN_ENDED : KV_PROBLEM_NONE,
            "users have not been replicated to all members yet, or their clocks differ by minutes");
        rpc__call_refuse(call, error.code, error.detail);
        return false;
    }
    if (login.caller.user.len > 0 || has_ended)
        set_login(rpc__caller_own(call), &login, has_ended);
    return true;
}

bool rpc__caller_sign(const struct rpc_call *call, char ret_text[static AUTH_TOKEN_BYTES_MAX]) {
    const struct kv_caller caller =
        rpc__caller_of(rpc__call_has_lost_login(call) ? NULL : call->caller);
    if (!rpc__has_auth(call->queue->server))
        return false;
    auth_caller_sign(call->queue->server->auth, &caller, ret_text);
    return true;
}

/* ---- What it may ----------------------------------------------------------------------------- */

/* A right that is asked for, with its span. */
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

void rpc__right_on_response(struct rpc_call *call, const struct kv_response *response) {
    if (response->status == STATUS_OK || response->problem != KV_PROBLEM_NONE)
        atomic_store(&call->queue->server->knows_users, true);
    if (response->status == STATUS_OK)
        rpc__call_respond(call, &(struct rpc__answer){.code = GRPC_STATUS_OK,
                                                      .rights = response->auth.rights});
    else
        rpc__kv_reply(call, response);
}

/* The state of this node decides, so that it also can when there is no leader. */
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
    struct rpc_call *call = rpc__call_inside(queue, rpc__route_of_permit(queue->server, service),
                                             caller, grpc_empty_slice(), on_answer, question);
    call->request = request;
    /* A client can leave and ask again, so its questions count like requests. Those that follow a
     * change of users come all at once, and are bounded by the open streams. */
    size_t bytes = span != NULL ? span->key.len + span->end.len : 0;
    rpc__receive_part(call, bytes);
    if (right == KV_RIGHT_LOGIN || !rpc__refuse_if_crowded(call))
        rpc__kv_hand_over(call);
}

/* What came over a link is one request, also where clients have a stream for them. */
static void run_method(struct rpc_call *call) {
    const struct rpc__method *method = call->method;
    if (rpc_call_is_revoked(call)) /* since it arrived */
        rpc__call_refuse(call, GRPC_STATUS_UNAUTHENTICATED, RPC_REVOKED_TEXT);
    else if (call->on_answer != NULL && method->shape != RPC__UNARY)
        rpc__kv_on_call(call);
    else if (!(method->flags & RPC__RELAYED) || !rpc__call_is_relayed(call))
        method->on_call(call);
}

static void on_verdict(void *asker, const struct rpc__answer *answer) {
    struct rpc_call *call = asker;
    if (answer->code == GRPC_STATUS_OK)
        run_method(call);
    else if (call->endpoint != NULL &&
             call->users_version != atomic_load(&call->queue->server->users_version))
        rpc__call_begin(call); /* the caller was identified by users that have changed since */
    else
        rpc__call_refuse(call, answer->code, answer->detail);
}

static bool is_for_all(const struct rpc_call *call) {
    enum rpc__access access = call->method->access;
    return call->queue->server->auth == NULL || access == RPC__FOR_ALL || access == RPC__FOR_NODES;
}

/* A node that waits for its admission has no cluster data, and operators need its identity. */
static bool expects_auth(struct rpc_server *server) {
    struct node_status status = {0};
    if (!has_missed_auth(server))
        return false;
    server->handlers.on_status(server->handlers.context, &status);
    return status.leader != 0 || status.last_index != 0;
}

/* In a cluster without authentication, status and the like do not wait for the node to catch up, so
 * that operators can see why it has not. */
static bool needs_verdict(const struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    if (is_for_all(call) || call->method->access == RPC__BY_REQUEST)
        return false;
    return call->method->access == RPC__FOR_USERS ? expects_auth(server) || rpc__has_auth(server)
                                                  : !rpc__is_open_to_all(server);
}

/* A node that does not know the users yet need not wait for them to forward a call. */
static bool leave_to_leader(struct rpc_call *call) {
    const struct rpc_server *server = call->queue->server;
    struct node_status status = {0};
    if (rpc__has_auth(server) || call->method->access != RPC__FOR_ROOT ||
        !(call->method->flags & RPC__FORWARDED_AS_CALL))
        return false;
    server->handlers.on_status(server->handlers.context, &status);
    if (status.role == NODE_LEADER)
        return false;
    if (status.leader != 0)
        run_method(call);
    else
        rpc__call_refuse_status(call, STATUS_UNAVAILABLE, "no leader is known");
    return true;
}

/* Another member does not see the certificate, and this node may have missed its revocation. */
static bool refuse_if_behind(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    const struct rpc__method *method = call->method;
    struct node_status status = {0};
    if (!rpc_call_is_revocable(call) || atomic_load(&server->was_serving))
        return false;
    if (!(method->access == RPC__FOR_ROOT &&
          (method->flags & (RPC__FORWARDED_AS_CALL | RPC__RELAYED))) &&
        rpc__metadata_find(&call->metadata, RPC__MEMBER).len == 0)
        return false;
    server->handlers.on_status(server->handlers.context, &status);
    if (status.leader != 0 && !status.is_catching_up)
        return false;
    rpc__call_refuse_status(call, STATUS_UNAVAILABLE,
                            "this node has not caught up since its start");
    return true;
}

/* The caller is known, where one is needed. */
static void ask_right(struct rpc_call *call) {
    enum kv_right right = call->method->access == RPC__FOR_ROOT ? KV_RIGHT_ADMIN : KV_RIGHT_LOGIN;
    if (refuse_if_behind(call))
        return;
    if (!needs_verdict(call))
        run_method(call);
    else if (!leave_to_leader(call))
        rpc__ask_right(call->queue, call->route->service, call->caller, right, NULL, on_verdict,
                       call);
}

/* In gRPC's own words for what is larger than MESSAGE_BYTES_MAX. */
static bool refuse_if_large(struct rpc_call *call) {
    size_t bytes = call->payload != NULL ? grpc_byte_buffer_length(call->payload) : 0;
    if (bytes <= call->route->bytes_max)
        return false;
    char detail[100];
    snprintf(detail, sizeof detail, "Received message larger than max (%zu vs. %zu)", bytes,
             call->route->bytes_max);
    rpc__call_refuse(call, GRPC_STATUS_RESOURCE_EXHAUSTED, detail);
    return true;
}

bool rpc_call_is_revocable(const struct rpc_call *call) {
    return call->spared_by != 0;
}

bool rpc_call_is_revoked(const struct rpc_call *call) {
    return rpc__tls_client_is_revoked(call->client, call->spared_by);
}

static struct rpc__error check_row(const struct rpc_call *call) {
    const struct rpc__method *method = call->method;
    const struct rpc__error *learner_refusal = rpc__api(call)->learner_refusal;
    if (rpc_call_is_revoked(call))
        return (struct rpc__error){GRPC_STATUS_UNAUTHENTICATED, RPC_REVOKED_TEXT};
    if (call->on_answer != NULL && !(method->flags & RPC__PIPELINED))
        return (struct rpc__error){GRPC_STATUS_UNIMPLEMENTED,
                                   "no such method can be called over a stream"};
    if (learner_refusal != NULL && !(method->flags & RPC__ON_LEARNERS) &&
        atomic_load(&call->queue->server->is_learner))
        return *learner_refusal;
    return call->endpoint != NULL ? rpc__endpoint_check(call)
                                  : (struct rpc__error){GRPC_STATUS_OK, NULL};
}

/* Applies the rules of the method's row that do not depend on the user. */
static bool refuse_by_row(struct rpc_call *call) {
    if (call->spared_by == 0)
        call->spared_by = rpc__tls_client_spared_by(call->client);
    struct rpc__error error = check_row(call);
    if (error.code == GRPC_STATUS_OK)
        return refuse_if_large(call);
    rpc__call_refuse(call, error.code, error.detail);
    return true;
}

void rpc__call_begin(struct rpc_call *call) {
    call->users_version = atomic_load(&call->queue->server->users_version);
    if (refuse_by_row(call))
        return;
    if (!is_for_all(call)) {
        const struct claims claims = read_claims(call);
        rpc__caller_unref(call->caller);
        call->caller = NULL;
        if (!find_caller(call, &claims))
            return;
    }
    ask_right(call);
}

void rpc__call_begin_forwarded(struct rpc_call *call, struct bytes caller) {
    const struct claims claims = {.member = caller.len > 0 ? caller : bytes_of(NULL, 0),
                                  .is_forwarded = true};
    if (!refuse_by_row(call) && (is_for_all(call) || find_caller(call, &claims)))
        ask_right(call);
}

void rpc__call_begin_pipelined(struct rpc_call *call) {
    if (!refuse_by_row(call))
        ask_right(call);
}

/* ---- Changes --------------------------------------------------------------------------------- */

static void tell_streams(struct rpc__timer *timer) {
    struct rpc__queue *queue = CONTAINER_OF(timer, struct rpc__queue, users_changed);
    rpc__streams_tell_users_changed(queue);
}

static void on_users_job(struct rpc__job *job) {
    struct rpc__queue *queue = CONTAINER_OF(job, struct rpc__queue, users_job);
    atomic_store(&queue->is_users_job_posted, false);
    if (!queue->users_changed.is_set)
        rpc__timer_set(queue, &queue->users_changed, USERS_MS);
}

void rpc__users_init(struct rpc__queue *queue) {
    queue->users_job.run = on_users_job;
    queue->users_changed.run = tell_streams;
}

void rpc_server_users_changed(struct rpc_server *server) {
    atomic_fetch_add(&server->users_version, 1);
    for (unsigned i = 0; i < server->queue_count; i++) {
        struct rpc__queue *queue = &server->queues[i];
        if (!atomic_exchange(&queue->is_users_job_posted, true))
            rpc__queue_post(queue, &queue->users_job);
    }
}
