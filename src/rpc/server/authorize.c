#include "rpc/server/authorize.h"

#include "os/clock.h"
#include "rpc/server/denial.h"
#include "rpc/server/endpoint.h"
#include "rpc/server/permit.h"
#include "rpc/server/send.h"
#include "rpc/transport/checksum.h"
#include "rpc/transport/tls_clients.h"

#include <stdio.h>

/* etcd's gateway sends this header with each call. It proxies many clients, so its certificate must
 * not be taken as their identity. */
#define GATEWAY "grpcgateway-accept"

/* ---- Who it is ------------------------------------------------------------------------------- */

/* Credentials from the call's metadata. An absent entry has NULL data. */
struct claims {
    struct bytes token;
    struct bytes authorization;
    struct bytes member; /* the caller's identity, signed by the forwarding member */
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
    bool is_enabled = auth_is_enabled(auth);
    call->has_unread_certificate = !is_enabled && !claims->is_forwarded && !claims->is_gateway;
    if (is_enabled)
        take_certificate(call, claims, login);
    return STATUS_OK;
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

/* This node may lag behind the member that made a token or changed the users. Without a leader it
 * decides by the users that it knows, if it knows any, so that operators can still log in. */
static bool may_catch_up(const struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    return call->endpoint != NULL && !call->has_caught_up &&
           !(rpc__is_leaderless(server) && rpc__has_auth(server));
}

static void catch_up(struct rpc_call *call, rpc__on_answer *on_done) {
    call->has_caught_up = true;
    rpc__catch_up(call->queue, call->route->service, call->deadline, on_done, call);
}

static void begin_again(void *call, const struct rpc__answer *answer) {
    (void)answer; /* if this node could not catch up, it decides by what it knows */
    rpc__call_begin(call);
}

static void begin_if_caught_up(void *call, const struct rpc__answer *answer) {
    if (answer->code == GRPC_STATUS_OK)
        rpc__call_begin(call);
    else
        rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE, RPC__USERS_LAG_TEXT);
}

/* False: the call was refused, or begins again later. An etcd watch with an invalid token is not
 * refused, as its client would give up for good. The client logs in again if the first response
 * reports the error. */
static bool find_caller(struct rpc_call *call, const struct claims *claims) {
    struct auth_login login;
    login.caller = (struct kv_caller){0};
    login.key_id = login.expires_at_s = 0;
    login.may_be_newer = false;
    enum status status = identify(call, claims, &login);
    if (login.may_be_newer && may_catch_up(call)) {
        catch_up(call, login.caller.user.len > 0 ? begin_again : begin_if_caught_up);
        return false;
    }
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

/* ---- What it may ----------------------------------------------------------------------------- */

/* A call that came over a link is a single request, even for a streaming method. */
static void run_method(struct rpc_call *call) {
    const struct rpc__method *method = call->method;
    if (rpc_call_is_revoked(call)) /* revoked after the call arrived */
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
        rpc__call_begin(call); /* retry: the users changed after the caller was identified */
    else if (answer->code == GRPC_STATUS_PERMISSION_DENIED && may_catch_up(call))
        catch_up(call, begin_again);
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
    if (!rpc__has_missed_auth(server))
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
    const struct rpc__method *method = call->method;
    bool is_passed_on = method->access == RPC__FOR_ROOT &&
                        (method->flags & (RPC__FORWARDED_AS_CALL | RPC__RELAYED));
    if (!rpc_call_may_be_revoked(call) ||
        (!is_passed_on && rpc__metadata_find(&call->metadata, RPC__MEMBER).len == 0))
        return false;
    rpc__call_refuse_status(call, STATUS_UNAVAILABLE,
                            "this node has not caught up since its start");
    return true;
}

/* Checks the method's access rule, then runs it. The caller is already identified. */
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

/* Uses the same error text as gRPC does for an oversized message. */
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

/* The member that forwarded the request sends it again. A node's own request for a transfer of
 * leadership has no checksum. */
static bool refuse_if_corrupt(struct rpc_call *call) {
    struct bytes checksum = rpc__checksum_find(&call->metadata);
    bool is_checked = checksum.data != NULL || (!(call->method->flags & RPC__FORWARDED_AS_CALL) &&
                                                rpc__is_from_member(call));
    if (!is_checked || rpc__checksum_matches(checksum, rpc__call_body(call)))
        return false;
    char address[NODE_CLIENT_BYTES_MAX];
    rpc__call_address(call, address);
    rpc__checksum_report(address);
    rpc__call_refuse(call, GRPC_STATUS_UNAVAILABLE,
                     "the request was corrupted on its way to the leader: retry it");
    return true;
}

static struct rpc__error check_row(const struct rpc_call *call) {
    const struct rpc__method *method = call->method;
    const struct rpc__api *api = rpc__api(call);
    if (rpc_call_is_revoked(call))
        return (struct rpc__error){GRPC_STATUS_UNAUTHENTICATED, RPC_REVOKED_TEXT};
    if (call->on_answer != NULL && !(method->flags & RPC__PIPELINED))
        return (struct rpc__error){GRPC_STATUS_UNIMPLEMENTED,
                                   "no such method can be called over a stream"};
    if (api->learner_refusal != NULL && !(method->flags & RPC__ON_LEARNERS)) {
        struct rpc__error refusal = api->learner_refusal(call->queue->server);
        if (refusal.code != GRPC_STATUS_OK)
            return refusal;
    }
    return call->endpoint != NULL ? rpc__endpoint_check(call)
                                  : (struct rpc__error){GRPC_STATUS_OK, NULL};
}

/* Applies the rules of the method's row that do not depend on the user. */
static bool refuse_by_row(struct rpc_call *call) {
    if (call->spared_by == 0)
        call->spared_by = rpc__tls_client_spared_by(call->client);
    struct rpc__error error = check_row(call);
    if (error.code == GRPC_STATUS_OK)
        return refuse_if_large(call) || refuse_if_corrupt(call);
    rpc__call_refuse(call, error.code, error.detail);
    return true;
}

/* etcd responds to no call until it is ready. Here, requests to the state machine wait for a leader
 * anyway. Other calls wait for half of their time, so that a node without a quorum still reports
 * its status.
 *
 * etcd also takes an election timeout to miss a crashed leader, whose clients reconnect meanwhile.
 * This node misses it at once, so calls that require a leader wait that long for the successor. */
static int64_t leader_wait_ms(const struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    if (!atomic_load(&server->was_serving) && clock_ms() < server->starting_until_ms) {
        bool waits = call->method->access != RPC__BY_REQUEST || rpc__call_needs_leader(call);
        return waits ? rpc__ms_until(call->deadline) / 2 : 0;
    }
    int64_t election_ms = (int64_t)rpc__election_left_ms(server);
    if (election_ms == 0 || !rpc__call_needs_leader(call))
        return 0;
    int64_t left_ms = rpc__ms_until(call->deadline);
    return left_ms < election_ms ? left_ms : election_ms;
}

static bool await_leader(struct rpc_call *call) {
    if (call->has_awaited_leader || !rpc__api(call)->waits_for_leader)
        return false;
    int64_t wait_ms = leader_wait_ms(call);
    if (wait_ms <= 0)
        return false;
    gpr_timespec deadline = gpr_time_add(call->begun, gpr_time_from_millis(wait_ms, GPR_TIMESPAN));
    call->has_awaited_leader = true;
    rpc__catch_up(call->queue, call->route->service, deadline, begin_again, call);
    return true;
}

void rpc__call_begin(struct rpc_call *call) {
    call->users_version = atomic_load(&call->queue->server->users_version);
    rpc__detour_find(call);
    if (refuse_by_row(call) || await_leader(call))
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
