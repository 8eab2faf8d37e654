/* Many calls at once on a blocking client, so that they share one round trip. */
#include "rpc/client/client_internal.h"

static enum status start(struct rpc_client *client, const struct kv_request *request,
                         uint64_t timeout_ms) {
    const char *method = NULL;
    grpc_slice message = rpc__etcd_client_encode(request, NULL, &method);
    return rpc__client_start(client, method, message, timeout_ms, NULL, 0, (void *)request);
}

/* Each call ends at its deadline, so this needs none. */
static void finish_next(struct rpc_client *client, const struct kv_request *requests,
                        rpc_response_sink *sink, void *context) {
    struct rpc_completion completion;
    struct kv_response response = {0};
    while (rpc_queue_next(client->queue, UINT64_MAX, &completion) != STATUS_OK)
        continue;
    rpc__client_review(&client->queue->finished->end);
    const struct kv_request *request = completion.tag;
    if (completion.outcome.code == RPC_OK &&
        rpc__etcd_client_decode(client->queue->memory, completion.body, request->operation,
                                &response) != STATUS_OK)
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
