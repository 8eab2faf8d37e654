#include "rpc/server/caller.h"

#include "rpc/transport/tls_clients.h"

#include <stdlib.h>

bool rpc__has_auth(const struct rpc_server *server) {
    return server->auth != NULL && auth_is_enabled(server->auth);
}

bool rpc__has_missed_auth(struct rpc_server *server) {
    return server->auth != NULL && !rpc__has_auth(server) &&
           auth_has_missed_enable(server->auth,
                                  rpc__linked_nodes_auth_revision(&server->linked_nodes));
}

bool rpc__is_open_to_all(struct rpc_server *server) {
    return server->auth == NULL || (atomic_load(&server->knows_users) &&
                                    !rpc__has_missed_auth(server) && !rpc__has_auth(server));
}

const struct kv_response *rpc__stale_read_refusal(const struct rpc_call *call) {
    static const struct kv_response refusal = {
        .status = STATUS_UNAVAILABLE,
        .is_not_applied = true,
        .detail = "authentication is enabled, and this node has not caught up with it",
    };
    bool is_stale_read = call->request.is_stale && !kv_request_is_write(&call->request);
    return is_stale_read && rpc__has_missed_auth(call->queue->server) ? &refusal : NULL;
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

bool rpc__caller_sign(const struct rpc_call *call, char ret_text[static AUTH_TOKEN_BYTES_MAX]) {
    const struct kv_caller caller =
        rpc__caller_of(rpc__call_has_lost_login(call) ? NULL : call->caller);
    if (!rpc__has_auth(call->queue->server))
        return false;
    auth_caller_sign(call->queue->server->auth, &caller, ret_text);
    return true;
}

bool rpc_call_may_be_revoked(const struct rpc_call *call) {
    const struct rpc_server *server = call->queue->server;
    if (call->spared_by == 0 || atomic_load(&server->was_serving))
        return false;
    struct node_status status = {0};
    server->handlers.on_status(server->handlers.context, &status);
    return status.leader == 0 || status.is_catching_up;
}

bool rpc_call_is_revoked(const struct rpc_call *call) {
    return rpc__tls_client_is_revoked(call->client, call->spared_by);
}
