/* A gRPC call on a connection of the gateway: its bytes pass through unchanged. */
#include "gateway/request.h"
#include "gateway/tls.h"
#include "rpc/server/in_process.h"

static bool is_passed_on(const char *name) {
    return gateway__is_client_metadata(name) || strcmp(name, "grpc-timeout") == 0 ||
           strcmp(name, "grpc-encoding") == 0;
}

static void start_call(struct gateway__request *request) {
    struct gateway__buffer metadata = {0};
    for (struct gateway__field field = {0}; gateway__fields_next(&request->headers, &field);)
        if (is_passed_on(field.name))
            gateway__fields_add(&metadata, field.name, field.value);
    if (request->connection->tls != NULL)
        gateway__tls_add_common_name(request->connection->tls, &metadata, RPC_CLIENT_NAME);
    gateway__call_start(&request->call, gateway__header(request, ":path"), &metadata);
    gateway__buffer_clear(&metadata);
    request->body_due_at_ms = UINT64_MAX;
}

static void pass_request(struct gateway__request *request) {
    gateway__buffer_move(&request->body, &request->call.out, SIZE_MAX);
    request->call.is_out_complete = request->is_body_complete;
    gateway__call_flush(&request->call);
}

static void pass_response(struct gateway__request *request) {
    struct gateway__response *response = &request->response;
    struct gateway__call *call = &request->call;
    if (response->status == 0) {
        gateway__begin_stream(request, 200, GATEWAY__GRPC);
        gateway__buffer_move(&call->headers, &response->headers, SIZE_MAX);
    }
    if (response->body.len > 0)
        return;
    gateway__buffer_move(&call->in, &response->body, SIZE_MAX);
    gateway__call_allow(call, GATEWAY__BUFFER_BYTES);
    if (!call->has_ended)
        return;
    gateway__buffer_move(&call->trailers,
                         call->has_headers ? &response->trailers : &response->headers, SIZE_MAX);
    response->is_complete = true;
}

void gateway__serve_grpc(struct gateway__request *request) {
    if (!request->call.has_started)
        start_call(request);
    if (!request->call.has_ended)
        pass_request(request);
    if (request->call.has_headers || request->call.has_ended)
        pass_response(request);
}
