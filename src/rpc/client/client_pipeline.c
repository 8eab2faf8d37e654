/* Many calls at once on a blocking client, so that they share one round trip. */
#include "node/invited.h"
#include "rpc/client/client_internal.h"
#include "rpc/codec/codec_cluster.h"

/* The memory of a response to KV_AUTH_INVITATION. */
struct invitation {
    struct bytes record;
    uint8_t memory[INVITED_VALUE_BYTES_MAX];
};

static bool is_invitation(const struct kv_request *request) {
    return request->operation == KV_AUTH_READ && request->auth.read == KV_AUTH_INVITATION;
}

static grpc_slice encode(const struct kv_request *request, const char **ret_method) {
    if (request->operation != KV_AUTH_READ)
        return rpc__etcd_client_encode(request, NULL, ret_method);
    if (!is_invitation(request))
        return rpc__etcd_client_encode_auth(request, ret_method);
    struct node_certificate certificate = {};
    const struct bytes user = request->auth.user;
    memcpy(certificate.user, user.data, least(user.len, sizeof certificate.user - 1));
    *ret_method = "/phalanx.v1.ClusterService/GetInvitation";
    return rpc__invitation_encode(&certificate);
}

static bool decode(struct rpc__memory *memory, struct bytes body, const struct kv_request *request,
                   struct invitation *invitation, struct kv_response *ret_response) {
    if (request->operation != KV_AUTH_READ)
        return rpc__etcd_client_decode(memory, body, request->operation, ret_response) == STATUS_OK;
    if (!is_invitation(request))
        return rpc__etcd_client_decode_auth(memory, body, request, ret_response) == STATUS_OK;
    struct node_certificate certificate;
    struct wire_writer w = wire_writer_of(invitation->memory, sizeof invitation->memory);
    if (rpc__invitation_decode(body, &certificate) != nullptr)
        return false;
    invited_put_value(&w, &certificate);
    invitation->record = bytes_of(invitation->memory, w.len);
    ret_response->auth.names = &invitation->record;
    ret_response->auth.name_count = certificate.serial[0] != '\0';
    return !w.has_failed;
}

static enum status start(struct rpc_client *client, const struct kv_request *request,
                         uint64_t timeout_ms) {
    const char *method = NULL;
    grpc_slice message = encode(request, &method);
    return rpc__client_start(client, method, message, timeout_ms, NULL, 0, (void *)request);
}

/* Each call ends at its deadline, so this needs none. */
static void finish_next(struct rpc_client *client, const struct kv_request *requests,
                        rpc_response_sink *sink, void *context) {
    struct rpc_completion completion;
    struct kv_response response = {0};
    struct invitation invitation;
    while (rpc_queue_next(client->queue, UINT64_MAX, &completion) != STATUS_OK)
        continue;
    rpc__client_review(&client->queue->finished->end);
    const struct kv_request *request = completion.tag;
    if (completion.outcome.code == RPC_OK &&
        !decode(client->queue->memory, completion.body, request, &invitation, &response))
        rpc__outcome_set(&completion.outcome, RPC_INTERNAL, false,
                         "the response is not the expected message");
    sink(context, (size_t)(request - requests), &response, &completion.outcome);
}

void rpc_client_etcd_pipeline(struct rpc_client *client, const struct kv_request *requests,
                              size_t count, uint64_t timeout_ms, rpc_response_sink *sink,
                              void *context) {
    struct rpc_outcome unsent;
    bool can_send = rpc__client_connect(client, rpc__deadline_after(timeout_ms), &unsent);
    size_t started = 0;
    while (can_send && started < count) {
        enum status status = start(client, &requests[started], timeout_ms);
        can_send = status == STATUS_OK;
        if (can_send)
            started++;
        else
            rpc__outcome_set(&unsent, RPC_RESOURCE_EXHAUSTED, true, status_text(status));
    }
    for (size_t i = 0; i < started; i++)
        finish_next(client, requests, sink, context);
    for (size_t i = started; i < count; i++)
        sink(context, i, &(struct kv_response){0}, &unsent);
}
