/* Those methods of the service Auth that have a password. It is hashed, or compared, on the thread
 * of the passwords; all else is a request as any other. */
#include "rpc/etcd/codec_auth.h"
#include "rpc/server/caller.h"
#include "rpc/server/send.h"

#include <grpc/byte_buffer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A call whose password is on its way. */
struct work {
    struct auth_password password;
    struct rpc_call *call;
    struct rpc__job job; /* a new password: back to the call's queue */
    /* Of a login: */
    struct kv_response response; /* what the answer's header needs */
    int64_t revision;            /* of users and roles */
    bool has_password;
    size_t user_len;
    uint8_t user[KEY_BYTES_MAX];
};

static bool is_wanted(struct auth_password *password) {
    const struct rpc_call *call = CONTAINER_OF(password, struct work, password)->call;
    return !atomic_load(&call->queue->server->is_draining) &&
           gpr_time_cmp(gpr_now(call->deadline.clock_type), call->deadline) < 0;
}

/* For a password that was skipped. */
static const struct rpc__error too_late = {GRPC_STATUS_UNAVAILABLE, RPC__ETCD_TIMED_OUT};

static struct work *work_new(struct rpc_call *call) {
    struct work *work = calloc(1, sizeof *work);
    CHECK(work != NULL);
    work->call = call;
    work->password.is_wanted = is_wanted;
    _Static_assert(AUTH_PEER_BYTES_MAX >= NODE_CLIENT_BYTES_MAX, "an address fits");
    rpc__call_address(call, work->password.peer);
    rpc__server_hold(call->queue->server);
    return work;
}

/* The call may be over already. */
static void work_free(struct work *work, struct rpc_server *server) {
    free(work);
    rpc__server_release(server);
}

/* ---- New passwords --------------------------------------------------------------------------- */

/* From here on the request has no password any more, whoever it is forwarded to. */
static void go_on(struct rpc_call *call, const char *hash) {
    grpc_slice message = rpc__etcd_password_replace(call->method, rpc__call_body(call), hash);
    grpc_byte_buffer_destroy(call->payload);
    call->payload = grpc_raw_byte_buffer_create(&message, 1);
    grpc_slice_unref(message);
    rpc__kv_on_call(call);
}

static void on_hashed_here(struct rpc__job *job) {
    struct work *work = CONTAINER_OF(job, struct work, job);
    struct rpc_server *server = work->call->queue->server;
    if (work->password.is_skipped)
        rpc__call_refuse(work->call, too_late.code, too_late.detail);
    else
        go_on(work->call, work->password.hash);
    work_free(work, server);
}

static void on_hashed(struct auth_password *password) {
    struct work *work = CONTAINER_OF(password, struct work, password);
    work->job.run = on_hashed_here;
    rpc__queue_post(work->call->queue, &work->job);
}

static void hash(struct rpc_call *call, struct work *work) {
    work->password.done = on_hashed;
    if (auth_password_post(call->queue->server->auth, &work->password) == STATUS_OK)
        return;
    work_free(work, call->queue->server);
    rpc__call_refuse_status(call, STATUS_OVERLOAD, NULL);
}

void rpc__etcd_password_on_call(struct rpc_call *call) {
    struct bytes body = rpc__call_body(call);
    if (call->queue->server->auth == NULL) {
        rpc__call_refuse(call, GRPC_STATUS_INVALID_ARGUMENT, "this server has no users");
        return;
    }
    if (rpc_call_is_forwarded(call)) { /* it was hashed there */
        rpc__kv_on_call(call);
        return;
    }
    struct work *work = work_new(call);
    if (!rpc__etcd_password_read(call->queue->server->auth, call->method, body, &work->password,
                                 &work->has_password)) {
        const char *detail = work->has_password ? "bcrypt: password length exceeds 72 bytes"
                                                : "the password or its hash is invalid";
        work_free(work, call->queue->server);
        rpc__call_refuse(call, GRPC_STATUS_UNKNOWN, detail);
    } else if (work->has_password) {
        hash(call, work);
    } else {
        struct rpc_server *server = call->queue->server;
        go_on(call, work->password.hash);
        work_free(work, server);
    }
}

/* ---- Logins ---------------------------------------------------------------------------------- */

static const struct rpc__error wrong = {
    GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password"};
static const struct rpc__error no_password = {
    GRPC_STATUS_UNKNOWN, "auth: authentication failed, password was given for no password user"};
/* The first leader of a restored cluster chooses the signing key. */
static const struct rpc__error no_key = {GRPC_STATUS_UNAVAILABLE, "etcdserver: no leader"};

static void answer_token(const struct work *work) {
    struct rpc_server *server = work->call->queue->server;
    const struct rpc__etcd_member member = {.cluster_id = atomic_load(&server->cluster_id),
                                            .id = atomic_load(&server->member_id)};
    char token[AUTH_TOKEN_BYTES_MAX];
    if (!auth_token_make(server->auth, bytes_of(work->user, work->user_len), work->revision,
                         token)) {
        rpc__call_fail(work->call, no_key);
        return;
    }
    rpc__call_respond_with(work->call, rpc__etcd_token_encode(&member, &work->response, token));
}

static void on_compared(struct auth_password *password) {
    struct work *work = CONTAINER_OF(password, struct work, password);
    struct rpc_server *server = work->call->queue->server;
    if (password->is_skipped)
        rpc__call_fail(work->call, too_late);
    else if (password->is_right)
        answer_token(work);
    else
        rpc__call_fail(work->call, work->has_password ? wrong : no_password);
    work_free(work, server);
}

/* Of a user that there is not, nothing is known, and the comparison takes as long. */
static void take_user(struct work *work, const struct kv_response *response) {
    const struct kv_auth_request *request = &work->call->request.auth;
    bool is_user = response->status == STATUS_OK;
    CHECK(request->user.len <= sizeof work->user);
    memcpy(work->user, request->user.data, request->user.len);
    work->user_len = request->user.len;
    work->has_password =
        !is_user || auth_password_set_hash(work->call->queue->server->auth, &work->password,
                                           response->auth.password);
    work->revision = response->auth.status.revision;
    work->response = (struct kv_response){.revision = response->revision, .term = response->term};
}

void rpc__etcd_login_on_response(struct rpc_call *call, const struct kv_response *response) {
    struct bytes body = rpc__call_body(call);
    bool has_password;
    if (response->status != STATUS_OK && response->problem != KV_PROBLEM_USER_NOT_FOUND) {
        rpc__kv_reply(call, response);
        return;
    }
    struct work *work = work_new(call);
    take_user(work, response);
    work->password.is_comparison = true;
    work->password.done = on_compared;
    if (!rpc__etcd_password_read(call->queue->server->auth, call->method, body, &work->password,
                                 &has_password)) {
        work_free(work, call->queue->server);
        rpc__call_fail(call, wrong);
    } else if (auth_password_post(call->queue->server->auth, &work->password) != STATUS_OK) {
        work_free(work, call->queue->server);
        struct rpc__error error =
            rpc__etcd_error_of(call->method, STATUS_OVERLOAD, KV_PROBLEM_NONE, NULL);
        rpc__call_fail(call, error);
    }
}
