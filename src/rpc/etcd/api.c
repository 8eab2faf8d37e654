/* etcd's API as the calls of this server see it. */
#include "rpc/etcd/codec_auth.h"
#include "rpc/server/caller.h"
#include "rpc/server/send.h"

static struct rpc__etcd_member member_of(struct rpc_server *server) {
    return (struct rpc__etcd_member){atomic_load(&server->cluster_id),
                                     atomic_load(&server->member_id),
                                     server->ports[0].has_scheme[true]};
}

/* etcd's Go client repeats a write at its next endpoint only after these exact texts. */
static struct rpc__error learner_refusal(const struct rpc_server *server) {
    static const struct rpc__error errors[] = {
        [RPC_LEARNER_SERVES] = {GRPC_STATUS_OK, NULL},
        [RPC_LEARNER_CATCHING_UP] = {GRPC_STATUS_UNAVAILABLE, "there is no connection available"},
        [RPC_LEARNER_AS_ETCD] = {GRPC_STATUS_FAILED_PRECONDITION,
                                 "etcdserver: rpc not supported for learner"},
    };
    return errors[atomic_load(&server->learner_refusal)];
}

/* Without a leader, operators have to log in all the same. A token tells when its password was
 * right, so it is not valid where a newer one is known. */
static struct rpc__error decode_auth(struct rpc_call *call, struct bytes body, bool is_leaderless) {
    struct rpc__error error =
        rpc__etcd_auth_decode(call->method, body, &call->request, &call->request_memory);
    struct auth *auth = call->queue->server->auth;
    if (error.code == GRPC_STATUS_OK && call->request.auth.token_key.len > 0 && auth != NULL)
        auth_key_stamp(auth, (uint8_t *)call->request.auth.token_key.data); /* in request_memory */
    call->request.is_stale = is_leaderless && call->request.operation == KV_AUTH_READ &&
                             call->request.auth.read == KV_AUTH_LOGIN;
    return error;
}

/* So many are granted whatever connections and streams leave. Followers hold none, and forward. */
#define ASSURED_LEASES 16384

static struct rpc__error admit_lease(struct rpc_server *server) {
    if (server->lease_memory.bytes < ASSURED_LEASES * ADMISSION_LEASE_BYTES ||
        admission_has_room(server->admission, ADMISSION_LEASES, ADMISSION_LEASE_BYTES))
        return (struct rpc__error){GRPC_STATUS_OK, NULL};
    admission_count_refusal(server->admission, ADMISSION_LEASES);
    return (struct rpc__error){GRPC_STATUS_RESOURCE_EXHAUSTED,
                               "too many leases: revoke some, or raise the leader's MEMORY_MB"};
}

static struct rpc__error decode(struct rpc_call *call, struct bytes body) {
    struct rpc_server *server = call->queue->server;
    bool is_leaderless = rpc__is_leaderless(server);
    if (rpc__call_needs_leader(call) && is_leaderless)
        return rpc__etcd_error_of(call->method, STATUS_UNAVAILABLE, KV_PROBLEM_NONE, NULL);
    struct rpc__error error = rpc__etcd_codec_of(call->method)->decode_auth != NULL
                                  ? decode_auth(call, body, is_leaderless)
                                  : rpc__etcd_decode(call->method, &rpc__etcd_of(server)->limits,
                                                     body, &call->request, &call->request_memory);
    if (error.code == GRPC_STATUS_OK && !call->request.is_stale)
        error = learner_refusal(server);
    bool is_grant = error.code == GRPC_STATUS_OK && call->request.operation == KV_LEASE_GRANT;
    return is_grant ? admit_lease(server) : error;
}

grpc_slice rpc__etcd_encode_for(struct rpc_server *server, const struct rpc__method *method,
                                const struct kv_response *response) {
    struct rpc__etcd_member member = member_of(server);
    return rpc__etcd_encode(method, &member, response);
}

static struct rpc__error encode(const struct rpc_call *call, const struct kv_response *response,
                                grpc_slice *ret_body) {
    rpc__etcd_checker *check = rpc__etcd_codec_of(call->method)->check;
    const char *refusal = check != NULL ? check(&response->result) : NULL;
    if (refusal != NULL)
        return (struct rpc__error){GRPC_STATUS_UNKNOWN, refusal};
    *ret_body = rpc__etcd_encode_for(call->queue->server, call->method, response);
    return (struct rpc__error){GRPC_STATUS_OK, NULL};
}

static struct rpc__error encode_members(struct rpc_call *call, const struct rpc_members *members,
                                        grpc_slice *ret_body) {
    struct rpc__etcd_member member = member_of(call->queue->server);
    return rpc__etcd_encode_members(call->method, rpc__call_body(call), &member, members, ret_body);
}

static void relay(const struct rpc_call *call, const struct rpc_outcome *outcome,
                  struct rpc__answer *answer) {
    struct rpc__error error = {answer->code, answer->detail};
    if (answer->code == GRPC_STATUS_OK) {
        grpc_slice body = answer->body;
        answer->body =
            rpc__etcd_readdress(bytes_of(GRPC_SLICE_START_PTR(body), GRPC_SLICE_LENGTH(body)),
                                atomic_load(&call->queue->server->member_id),
                                outcome->least_revision);
        grpc_slice_unref(body);
        return;
    }
    if (outcome->is_cut_off) /* nobody knows what became of it */
        error = rpc__etcd_error_of(call->method, STATUS_ABORTED, KV_PROBLEM_NONE, NULL);
    else if (outcome->code == RPC_DEADLINE_EXCEEDED)
        error = rpc__etcd_error_of(call->method, STATUS_TIMEOUT, KV_PROBLEM_NONE, NULL);
    answer->code = error.code;
    answer->detail = error.detail;
}

/* Told that there is no leader instead, Go clients give up a watch for good. */
const struct rpc__api rpc__etcd_api = {
    .decode = decode,
    .encode = encode,
    .decode_change = rpc__etcd_decode_change,
    .encode_members = encode_members,
    .encode_chunk = rpc__etcd_chunk_encode,
    .relay = relay,
    .error_of = rpc__etcd_error_of,
    .stopping = "etcdserver: server stopped",
    .delayed_timeout = RPC__ETCD_TIMED_OUT,
    .learner_refusal = learner_refusal,
    .waits_for_leader = true,
    .has_bolt_snapshots = true,
};

/* ---- Maintenance ----------------------------------------------------------------------------- */

static void read_status(struct rpc_call *call, struct node_status *ret_status) {
    struct rpc_server *server = call->queue->server;
    *ret_status = (struct node_status){0};
    server->handlers.on_status(server->handlers.context, ret_status);
}

int64_t rpc__etcd_revision(struct rpc_server *server) {
    struct node_status status = {0};
    server->handlers.on_status(server->handlers.context, &status);
    return status.revision;
}

/* Unlike most requests, this one is not forwarded: it asks this very node to step down. */
void rpc__etcd_move_leader_on_call(struct rpc_call *call) {
    struct node_status status;
    read_status(call, &status);
    if (status.role == NODE_LEADER)
        rpc__change_on_call(call);
    else
        rpc__call_refuse(call, GRPC_STATUS_FAILED_PRECONDITION, "etcdserver: not leader");
}

void rpc__etcd_maintenance_on_call(struct rpc_call *call) {
    struct node_status status;
    struct rpc__answer answer = {0};
    read_status(call, &status);
    struct rpc__error error =
        rpc__etcd_maintain(call->method, rpc__call_body(call), &status, &answer.body);
    answer.code = error.code;
    answer.detail = error.detail;
    rpc__call_respond(call, &answer);
}
