/* One call at a time: connect, start it, and wait for its completion. */
#include "resolver/resolver.h"
#include "rpc/client/client_internal.h"
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_inspect.h"
#include "rpc/transport/message_paths.h"
#include "rpc/transport/metadata.h"
#include "rpc/transport/tls_client.h"

#include <stdio.h>

/* ---- Connecting ---------------------------------------------------------------------------- */

/* A call that failed may have been received, unless it was never sent. The core does not tell which
 * it was: so nothing is sent before there is a connection, and what fails until then is certain. */

#define HEALTH_CHECK "/grpc.health.v1.Health/Check"

/* Tag of a watched connection. */
static char watch_tag;

static uint64_t left_until(gpr_timespec deadline) {
    int64_t left_ms = gpr_time_to_millis(gpr_time_sub(deadline, gpr_now(GPR_CLOCK_MONOTONIC)));
    return left_ms < 0 ? 0 : (uint64_t)left_ms;
}

/* Wait for another state than this one, at most until the deadline. */
static grpc_connectivity_state
wait_for_change(struct rpc_client *client, grpc_connectivity_state state, gpr_timespec deadline) {
    grpc_completion_queue *completions = client->queue->completions;
    grpc_channel_watch_connectivity_state(client->channel, state, deadline, completions,
                                          &watch_tag);
    grpc_event event =
        grpc_completion_queue_next(completions, gpr_inf_future(GPR_CLOCK_MONOTONIC), NULL);
    CHECK(event.tag == &watch_tag);
    if (!event.success) /* on a busy host, the channel may not even have left its idle state */
        return GRPC_CHANNEL_CONNECTING;
    return grpc_channel_check_connectivity_state(client->channel, 0);
}

/* The completion of the call just started; it ends at its deadline, so nothing here does. */
static void wait_for_completion(struct rpc_client *client, struct rpc_completion *ret_completion) {
    while (rpc_queue_next(client->queue, UINT64_MAX, ret_completion) != STATUS_OK)
        continue;
    CHECK(ret_completion->tag == client);
    rpc__client_review(&client->queue->finished->end);
}

/* gRPC reports a refused client certificate like a load balancer that has no backend, but only a
 * server shows its certificate first. A concurrent dial that reaches a server can be taken for this
 * one. */
static bool was_closed_after_handshake(const struct rpc_client *client, const char *cause) {
    return strstr(cause, "Socket closed") != NULL &&
           client->handshakes != rpc__tls_client_handshakes();
}

/* Why a connection failed is told only to calls. So make one that asks for nothing: it fails at
 * once, and should it get through after all, no harm is done. */
static void explain(struct rpc_client *client, struct rpc_outcome *ret_outcome) {
    struct rpc_completion completion = {0};
    if (rpc_client_start_method(client, HEALTH_CHECK, bytes_of("", 0), 100, client) == STATUS_OK)
        wait_for_completion(client, &completion);
    /* Its last words are what the system said, such as "Connection refused". */
    const char *last = strrchr(completion.outcome.detail, ':');
    bool is_telling = completion.outcome.code == RPC_UNAVAILABLE && last != NULL;
    rpc__outcome_set(ret_outcome, RPC_UNAVAILABLE, true, "cannot connect");
    if (is_telling)
        snprintf(ret_outcome->detail, sizeof ret_outcome->detail, "cannot connect%s%s", last,
                 was_closed_after_handshake(client, last) ? " " RPC_AFTER_HANDSHAKE : "");
}

/* Connect: the state that this ends in, or that it has at the deadline.
 * GRPC_CHANNEL_IDLE: the server hung up at once. To go on then would be to connect
 * again and again without a pause. */
static grpc_connectivity_state connect_until(struct rpc_client *client, gpr_timespec deadline) {
    if (client->route[0] == '\0' &&
        grpc_channel_check_connectivity_state(client->channel, 0) != GRPC_CHANNEL_READY)
        (void)resolver_refresh(client->address, left_until(deadline)); /* the next line uses it */
    rpc_client_set_credentials(client, client->credentials);
    grpc_connectivity_state state = grpc_channel_check_connectivity_state(client->channel, 1);
    if (state == GRPC_CHANNEL_IDLE)
        state = wait_for_change(client, state, deadline);
    while (state == GRPC_CHANNEL_CONNECTING &&
           gpr_time_cmp(gpr_now(GPR_CLOCK_MONOTONIC), deadline) < 0)
        state = wait_for_change(client, state, deadline);
    return state;
}

enum rpc_connection rpc_client_await(struct rpc_client *client, uint64_t timeout_ms,
                                     struct rpc_outcome *ret_outcome) {
    CHECK(client->owns_queue);
    grpc_connectivity_state state = connect_until(client, rpc__deadline_after(timeout_ms));
    if (state == GRPC_CHANNEL_READY)
        return RPC_CONNECTED;
    if (state == GRPC_CHANNEL_CONNECTING)
        return RPC_CONNECTING;
    if (state == GRPC_CHANNEL_IDLE)
        rpc__outcome_set(ret_outcome, RPC_UNAVAILABLE, true, "the server closed the connection");
    else
        explain(client, ret_outcome);
    return RPC_DISCONNECTED;
}

bool rpc__client_connect(struct rpc_client *client, gpr_timespec deadline,
                         struct rpc_outcome *ret_outcome) {
    enum rpc_connection connection = rpc_client_await(client, left_until(deadline), ret_outcome);
    if (connection == RPC_CONNECTING)
        rpc__outcome_set(ret_outcome, RPC_UNAVAILABLE, true, "the connection timed out");
    return connection == RPC_CONNECTED;
}

/* ---- Calls --------------------------------------------------------------------------------- */

static void outcome_unsent(struct rpc_outcome *ret_outcome, enum status status) {
    rpc__outcome_set(ret_outcome, RPC_RESOURCE_EXHAUSTED, true, status_text(status));
}

static void outcome_unreadable(struct rpc_outcome *ret_outcome) {
    rpc__outcome_set(ret_outcome, RPC_INTERNAL, false, "the response is not the expected message");
}

void rpc_client_kv(struct rpc_client *client, const struct kv_request *request, uint64_t timeout_ms,
                   struct kv_response *ret_response, struct rpc_outcome *ret_outcome) {
    gpr_timespec deadline = rpc__deadline_after(timeout_ms);
    if (!rpc__client_connect(client, deadline, ret_outcome))
        return;
    enum status status = rpc_client_start(client, request, left_until(deadline), client);
    if (status != STATUS_OK) {
        outcome_unsent(ret_outcome, status);
        return;
    }
    struct rpc_completion completion;
    wait_for_completion(client, &completion);
    *ret_outcome = completion.outcome;
    if (completion.outcome.code == RPC_OK &&
        rpc_queue_decode(client->queue, &completion, request->operation, ret_response) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

/* The answer to one call of a method; false: there is none, and the outcome says why. */
static bool ask_with(struct rpc_client *client, const char *method, grpc_slice body,
                     const grpc_metadata *extra, uint64_t timeout_ms,
                     struct rpc_outcome *ret_outcome, struct bytes *ret_body) {
    gpr_timespec deadline = rpc__deadline_after(timeout_ms);
    if (!rpc__client_connect(client, deadline, ret_outcome)) {
        grpc_slice_unref(body);
        return false;
    }
    enum status status =
        rpc__client_start(client, method, body, left_until(deadline), extra, extra != NULL, client);
    if (status != STATUS_OK) {
        outcome_unsent(ret_outcome, status);
        return false;
    }
    struct rpc_completion completion;
    wait_for_completion(client, &completion);
    *ret_outcome = completion.outcome;
    *ret_body = completion.body;
    return completion.outcome.code == RPC_OK;
}

static bool ask(struct rpc_client *client, const char *method, grpc_slice body, uint64_t timeout_ms,
                struct rpc_outcome *ret_outcome, struct bytes *ret_body) {
    return ask_with(client, method, body, NULL, timeout_ms, ret_outcome, ret_body);
}

bool rpc_client_is_serving(struct rpc_client *client, uint64_t timeout_ms) {
    static const uint8_t serving[] = {0x08, 0x01}; /* field 1, SERVING */
    struct rpc_outcome outcome;
    struct bytes body;
    return ask(client, HEALTH_CHECK, grpc_empty_slice(), timeout_ms, &outcome, &body) &&
           bytes_equal(body, bytes_of(serving, sizeof serving));
}

void rpc_client_etcd(struct rpc_client *client, const struct kv_request *request,
                     const struct kv_txn *txn, uint64_t timeout_ms,
                     struct kv_response *ret_response, struct rpc_outcome *ret_outcome) {
    const char *method = NULL;
    struct bytes body;
    const struct bytes message = request->sender.message;
    grpc_slice encoded = rpc__etcd_client_encode(request, txn, &method);
    const grpc_metadata extra = message.len > 0 ? rpc__message_metadata(message)
                                                : rpc__page_bytes_metadata(request->page_bytes);
    bool has_extra = message.len > 0 || request->page_bytes > 0;
    if (ask_with(client, rpc__path_for_message(method, message), encoded, has_extra ? &extra : NULL,
                 timeout_ms, ret_outcome, &body) &&
        rpc__etcd_client_decode(client->queue->memory, body, request->operation, ret_response) !=
            STATUS_OK)
        outcome_unreadable(ret_outcome);
    grpc_slice_unref(extra.value);
}

void rpc_client_inspect(struct rpc_client *client, const struct kv_request *request,
                        uint64_t timeout_ms, struct kv_inspected *ret_inspected,
                        struct rpc_outcome *ret_outcome) {
    enum kv_inspection_kind kind = request->inspection->kind;
    struct bytes body;
    if (ask(client, rpc__inspection_method(kind), rpc__inspection_encode(request), timeout_ms,
            ret_outcome, &body) &&
        !rpc__inspected_decode(kind, body, rpc__memory_start(client->queue->memory), ret_inspected))
        outcome_unreadable(ret_outcome);
}

void rpc_client_status(struct rpc_client *client, uint64_t timeout_ms,
                       struct node_status *ret_status, char *ret_version, size_t version_size,
                       struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/Status", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__status_decode(body, ret_status, ret_version, version_size) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_auth(struct rpc_client *client, const struct kv_request *request,
                     uint64_t timeout_ms, struct kv_response *ret_response,
                     struct rpc_outcome *ret_outcome) {
    const char *method = NULL;
    struct bytes body;
    grpc_slice message = rpc__etcd_client_encode_auth(request, &method);
    if (ask(client, method, message, timeout_ms, ret_outcome, &body) &&
        rpc__etcd_client_decode_auth(client->queue->memory, body, request, ret_response) !=
            STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_login(struct rpc_client *client, struct bytes user, struct bytes password,
                      uint64_t timeout_ms, char ret_token[static RPC_TOKEN_BYTES_MAX],
                      struct rpc_outcome *ret_outcome) {
    struct bytes body;
    grpc_slice message = rpc__etcd_client_encode_login(user, password);
    if (ask(client, "/etcdserverpb.Auth/Authenticate", message, timeout_ms, ret_outcome, &body) &&
        rpc__etcd_client_decode_login(client->queue->memory, body, ret_token) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

static const char *method_of_change(enum rpc_change_kind kind) {
    switch (kind) {
    case RPC_CHANGE_ADD: return "/phalanx.v1.ClusterService/AddMember";
    case RPC_CHANGE_PROMOTE: return "/phalanx.v1.ClusterService/PromoteMember";
    case RPC_CHANGE_REMOVE: return "/phalanx.v1.ClusterService/RemoveMember";
    case RPC_CHANGE_REPLACE: return "/phalanx.v1.ClusterService/ReplaceMember";
    case RPC_CHANGE_TRANSFER: return "/phalanx.v1.ClusterService/TransferLeadership";
    case RPC_CHANGE_UPDATE: break;
    }
    CHECK(!"a change");
    return NULL;
}

void rpc_client_change(struct rpc_client *client, const struct rpc_change *change,
                       uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* an answer without fields */
    (void)ask(client, method_of_change(change->kind), rpc__change_encode(change), timeout_ms,
              ret_outcome, &ignored);
}

void rpc_client_members(struct rpc_client *client, uint64_t timeout_ms,
                        struct rpc_members *ret_members, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/ListMembers", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__members_decode(body, ret_members) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_report(struct rpc_client *client, uint64_t timeout_ms,
                       struct node_report *ret_report, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetReport", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__report_decode(body, ret_report) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_clients(struct rpc_client *client, uint64_t timeout_ms,
                        struct node_clients *ret_clients, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetClients", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        !rpc__clients_decode(body, ret_clients))
        outcome_unreadable(ret_outcome);
}

void rpc_client_access(struct rpc_client *client, struct arena *memory, uint64_t timeout_ms,
                       struct access_record *ret_record, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetAccess", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        !rpc__access_decode(body, memory, ret_record))
        outcome_unreadable(ret_outcome);
}

void rpc_client_page(struct rpc_client *client, struct bytes request, uint64_t timeout_ms,
                     struct bytes *ret_response, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetPage", rpc__page_request_encode(request),
            timeout_ms, ret_outcome, &body) &&
        !rpc__page_response_decode(body, ret_response))
        outcome_unreadable(ret_outcome);
}

void rpc_client_placement(struct rpc_client *client, uint64_t timeout_ms,
                          struct node_report *ret_report, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetPlacement", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__placement_decode(body, ret_report) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_set_placement(struct rpc_client *client, const struct placement_wish *wish,
                              uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* an answer without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/SetPlacement", rpc__wish_encode(wish), timeout_ms,
              ret_outcome, &ignored);
}

void rpc_client_read_rules(struct rpc_client *client, uint64_t timeout_ms,
                           struct node_report *ret_report, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetReadRules", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__read_rules_decode(body, ret_report) != STATUS_OK)
        outcome_unreadable(ret_outcome);
}

void rpc_client_set_read_rule(struct rpc_client *client, struct bytes prefix, struct bytes mode,
                              uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* an answer without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/SetReadRule", rpc__read_rule_encode(prefix, mode),
              timeout_ms, ret_outcome, &ignored);
}

void rpc_client_hide(struct rpc_client *client, struct hiding hiding, uint64_t timeout_ms,
                     struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* a response without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/HideHistory", rpc__hiding_encode(hiding),
              timeout_ms, ret_outcome, &ignored);
}

void rpc_client_hidings(struct rpc_client *client, struct arena *memory, uint64_t timeout_ms,
                        struct hidings *ret_hidings, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/ListHidings", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        !rpc__hidings_decode(body, memory, ret_hidings))
        outcome_unreadable(ret_outcome);
}

void rpc_client_set_invitation(struct rpc_client *client,
                               const struct node_certificate *certificate, uint64_t timeout_ms,
                               struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* a response without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/SetInvitation",
              rpc__invitation_encode(certificate), timeout_ms, ret_outcome, &ignored);
}

void rpc_client_get_invitation(struct rpc_client *client, struct node_certificate *certificate,
                               uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetInvitation",
            rpc__invited_user_encode(certificate), timeout_ms, ret_outcome, &body) &&
        rpc__stored_invitation_decode(body, certificate) != nullptr)
        outcome_unreadable(ret_outcome);
}

void rpc_client_raise_revision(struct rpc_client *client, const struct revision_floor *floor,
                               uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* a response without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/RaiseRevision", rpc__floor_encode(floor),
              timeout_ms, ret_outcome, &ignored);
}

void rpc_client_defragment(struct rpc_client *client, uint64_t timeout_ms,
                           struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* the response has only a header */
    (void)ask(client, "/etcdserverpb.Maintenance/Defragment", grpc_empty_slice(), timeout_ms,
              ret_outcome, &ignored);
}

void rpc_client_revoke(struct rpc_client *client, const struct revocation *revocation,
                       uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes ignored; /* a response without fields */
    (void)ask(client, "/phalanx.v1.ClusterService/RevokeCertificate",
              rpc__revocation_encode(revocation), timeout_ms, ret_outcome, &ignored);
}

void rpc_client_caller(struct rpc_client *client, uint64_t timeout_ms,
                       struct rpc_caller *ret_caller, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/GetCaller", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        !rpc__caller_decode(body, ret_caller))
        outcome_unreadable(ret_outcome);
}

void rpc_client_revocations(struct rpc_client *client, struct wire_writer *list,
                            uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/ListRevocations", grpc_empty_slice(), timeout_ms,
            ret_outcome, &body) &&
        rpc__revocations_decode(body, list) != NULL)
        outcome_unreadable(ret_outcome);
}

void rpc_client_take_backup(struct rpc_client *client, struct node_backup_taking *taking,
                            uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    struct bytes body;
    if (ask(client, "/phalanx.v1.ClusterService/TakeBackup", rpc__ticket_encode(taking->ticket),
            timeout_ms, ret_outcome, &body) &&
        !rpc__taking_decode(body, taking))
        outcome_unreadable(ret_outcome);
}
