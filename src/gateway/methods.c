/* etcd's methods in JSON: each object of the body is a message of the call, and the reverse. */
#include "gateway/request.h"
#include "gateway/routes.h"
#include "os/clock.h"
#include "rpc/server/in_process.h"

#include <stdlib.h>

/* ---- Requests -------------------------------------------------------------------------------- */

static bool is_valid_timeout(const char *text) {
    size_t digits = strspn(text, "0123456789");
    return digits >= 1 && digits <= 8 && strlen(text) == digits + 1 &&
           strchr("HMSmun", text[digits]) != NULL;
}

static void start_call(struct gateway__request *request) {
    const char *timeout = gateway__header(request, "grpc-timeout");
    struct gateway__buffer metadata = {0};
    if (timeout != NULL && !is_valid_timeout(timeout)) {
        gateway__call_fail(&request->call, RPC_INVALID_ARGUMENT,
                           "Grpc-Timeout is not like 5S or 200m");
        return;
    }
    if (timeout != NULL)
        gateway__fields_add(&metadata, "grpc-timeout", timeout);
    gateway__fields_add(&metadata, "user-agent", RPC_JSON_USER_AGENT);
    for (struct gateway__field field = {0}; gateway__fields_next(&request->headers, &field);) {
        const char *name = gateway__after(field.name, "grpc-metadata-");
        if (name != NULL && gateway__is_client_metadata(name))
            gateway__fields_add(&metadata, name, field.value);
        else if (strcmp(field.name, "authorization") == 0)
            gateway__fields_add(&metadata, field.name, field.value);
    }
    gateway__call_start(&request->call, request->method_path, &metadata);
    gateway__buffer_clear(&metadata);
}

/* Pass on the first `len` bytes of the body as one message. */
static void send_message(struct gateway__request *request, size_t len) {
    const struct bytes text = bytes_of(gateway__buffer_bytes(&request->body).data, len);
    char problem[RPC_JSON_PROBLEM_BYTES_MAX];
    size_t message_len = 0;
    uint8_t *message =
        rpc_json_read(request->gateway->json, &request->method, text, &message_len, problem);
    gateway__buffer_drop(&request->body, len);
    if (message != NULL)
        gateway__call_put_message(&request->call, bytes_of(message, message_len));
    else if (request->call.has_started || request->call.out.len > 0)
        gateway__call_fail(&request->call, RPC_INVALID_ARGUMENT, problem);
    else
        gateway__respond_error(request, RPC_INVALID_ARGUMENT, problem);
    free(message);
}

static size_t split(struct gateway__request *request) {
    return gateway__split(&request->splitter, gateway__buffer_bytes(&request->body),
                          request->is_body_complete);
}

static bool is_sending(const struct gateway__request *request) {
    return !request->call.is_out_complete && !request->call.has_ended &&
           !request->response.is_complete;
}

static void send_messages(struct gateway__request *request) {
    struct gateway__call *call = &request->call;
    size_t len = 0;
    if (request->method.sends_many) {
        request->body_due_at_ms = UINT64_MAX;
        while (is_sending(request) && (len = split(request)) > 0)
            send_message(request, len);
    } else if (request->is_body_complete) {
        send_message(request, split(request));
    }
    if (!is_sending(request))
        return;
    call->is_out_complete = request->is_body_complete;
    if (call->is_out_complete)
        gateway__buffer_clear(&request->body);
    if (call->has_started)
        gateway__call_flush(call);
    else if (call->out.len > 0 || call->is_out_complete)
        start_call(request);
}

/* ---- Responses ------------------------------------------------------------------------------- */

/* Turn the first `len` bytes that the call has received into the response's body. */
static void print_message(struct gateway__request *request, size_t len) {
    const uint8_t *data = gateway__buffer_bytes(&request->call.in).data;
    const struct bytes message =
        bytes_of(data + GATEWAY__PREFIX_BYTES, len - GATEWAY__PREFIX_BYTES);
    bool is_stream = request->method.answers_many;
    size_t text_len = 0;
    char *text = rpc_json_write(request->gateway->json, &request->method, message,
                                is_stream ? "{\"result\":" : "", is_stream ? "}\n" : "", &text_len);
    gateway__buffer_drop(&request->call.in, len);
    if (text == NULL) {
        gateway__call_clear(&request->call);
        gateway__call_fail(&request->call, RPC_INTERNAL, "the response cannot be encoded as JSON");
        return;
    }
    gateway__buffer_adopt(&request->response.body, text, text_len);
    request->claim.blocked_at_ms = clock_ms();
    if (is_stream && request->response.status == 0)
        gateway__begin_stream(request, 200, GATEWAY__JSON);
}

static void receive_message(struct gateway__request *request) {
    struct gateway__call *call = &request->call;
    size_t len = gateway__call_next_bytes(call);
    if (len > 0 && len <= call->in.len)
        print_message(request, len);
    else if (len <= GATEWAY__WINDOW_BYTES)
        gateway__call_allow(call, GATEWAY__WINDOW_BYTES);
    else if (gateway__budget_claim(&request->gateway->budget, &request->claim, len + len / 2))
        gateway__call_allow(call, len);
}

/* An error is the last line: {"error":{"code":11,"message":"..."}}. */
static void end_stream(struct gateway__request *request) {
    char detail[GATEWAY__DETAIL_BYTES_MAX];
    enum rpc_code code = gateway__call_status(&request->call, detail);
    if (request->response.status == 0)
        gateway__begin_stream(request, gateway__http_status(code), GATEWAY__JSON);
    if (code != RPC_OK) {
        gateway__buffer_put_text(&request->response.body, "{\"error\":");
        gateway__put_error(request, code, detail);
        gateway__buffer_put_text(&request->response.body, "}\n");
    }
    request->response.is_complete = true;
    gateway__budget_release(&request->gateway->budget, &request->claim);
}

static void end_unary(struct gateway__request *request) {
    char detail[GATEWAY__DETAIL_BYTES_MAX];
    enum rpc_code code = gateway__call_status(&request->call, detail);
    if (code == RPC_OK) {
        gateway__respond(request, 200, GATEWAY__JSON);
        return;
    }
    gateway__buffer_clear(&request->response.body);
    gateway__budget_release(&request->gateway->budget, &request->claim);
    gateway__respond_error(request, code, detail);
}

void gateway__serve_method(struct gateway__request *request) {
    if (is_sending(request))
        send_messages(request);
    if (!request->call.has_started)
        return;
    if (request->response.body.len == 0)
        receive_message(request);
    if (request->call.has_ended && !request->method.answers_many)
        end_unary(request);
    else if (request->call.has_ended && request->response.body.len == 0)
        end_stream(request);
}
