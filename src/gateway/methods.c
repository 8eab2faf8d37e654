/* etcd's methods in JSON: each object of the body is a message of the call, and the reverse. */
#include "gateway/request.h"
#include "gateway/routes.h"
#include "gateway/tls.h"
#include "rpc/server/in_process.h"
#include "rpc/server/server.h"

#include <stdlib.h>

/* A message above this size is printed in steps, between which other requests have their turn. The
 * text of a unary response then leaves as it is printed. */
#define WHOLE_BYTES_MAX (128 * KIB)
#define STEP_BYTES (64 * KIB)

/* A message and its whole text take up to this many times its size, if its items are tiny. */
#define JSON_FACTOR 8

/* A larger message is a list. */
#define PAGE_BYTES_MAX (4 * MIB)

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
                           "Grpc-Timeout must be a duration such as 5S or 200m");
        return;
    }
    if (timeout != NULL)
        gateway__fields_add(&metadata, "grpc-timeout", timeout);
    gateway__fields_add(&metadata, "user-agent", RPC_JSON_USER_AGENT);
    if (request->connection->tls != NULL)
        gateway__tls_add_common_name(request->connection->tls, &metadata, RPC_JSON_CLIENT_NAME);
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
    request->method.objects_max = rpc_server_parsed_items_max(request->gateway->config.server);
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

static void fail_to_print(struct gateway__request *request) {
    gateway__call_clear(&request->call);
    gateway__call_fail(&request->call, RPC_INTERNAL, "the response cannot be encoded as JSON");
}

static const char *prefix_of(const struct gateway__request *request) {
    return request->method.answers_many ? "{\"result\":" : "";
}

static const char *suffix_of(const struct gateway__request *request) {
    return request->method.answers_many ? "}\n" : "";
}

static struct bytes message_in(const struct gateway__buffer *buffer, size_t len) {
    return bytes_of(gateway__buffer_bytes(buffer).data + GATEWAY__PREFIX_BYTES,
                    len - GATEWAY__PREFIX_BYTES);
}

/* The body has all of a message's text. */
static void offer_text(struct gateway__request *request) {
    if (request->response_memory.bytes > 0)
        admission_resize(&request->response_memory, request->response.body.len);
    gateway__await_reader(request);
    if (request->method.answers_many && request->response.status == 0)
        gateway__begin_stream(request, 200, GATEWAY__JSON);
}

/* Turn the first `len` bytes that the call has received into the response's body. */
static void print_whole(struct gateway__request *request, size_t len) {
    size_t text_len = 0;
    char *text =
        rpc_json_write(request->gateway->json, &request->method, message_in(&request->call.in, len),
                       prefix_of(request), suffix_of(request), &text_len);
    gateway__buffer_drop(&request->call.in, len);
    if (text == NULL) {
        fail_to_print(request);
        return;
    }
    gateway__buffer_adopt(&request->response.body, text, text_len);
    offer_text(request);
}

/* Clients expect each message of a stream in one chunk, so its text is collected first. */
static struct gateway__buffer *output_of(struct gateway__request *request) {
    return request->method.answers_many ? &request->text : &request->response.body;
}

static void put_text(void *context, struct bytes text) {
    struct gateway__request *request = context;
    if (request->is_measuring)
        request->response.measured_bytes += text.len;
    else
        gateway__buffer_put(output_of(request), text);
}

static void rewind_printer(struct gateway__request *request) {
    struct gateway__buffer *printed = &request->printed;
    rpc_json_printer_free(request->printer);
    request->printer = rpc_json_printer_new(request->gateway->json, &request->method,
                                            message_in(printed, printed->len),
                                            (struct rpc_json_sink){request, put_text});
}

static void start_printing(struct gateway__request *request, size_t len) {
    struct bytes received = gateway__buffer_bytes(&request->call.in);
    request->printed = request->call.in;
    request->printed.len = len;
    request->call.in = (struct gateway__buffer){0};
    gateway__buffer_put(&request->call.in, bytes_of(received.data + len, received.len - len));
    gateway__buffer_put_text(output_of(request), prefix_of(request));
    request->is_measuring = request->is_websocket && !request->method.answers_many;
    rewind_printer(request);
    if (!request->method.answers_many)
        gateway__begin_stream(request, 200, GATEWAY__JSON);
}

/* A WebSocket frame begins with its length. The text of a unary response may not fit in memory, so
 * it is printed twice: first only to measure it. The second pass reports an invalid message. */
static void measure_step(struct gateway__request *request) {
    size_t end = request->response.measured_bytes + STEP_BYTES;
    enum status status = STATUS_BUSY;
    while (status == STATUS_BUSY && request->response.measured_bytes < end)
        status = rpc_json_printer_step(request->printer);
    request->is_measuring = status == STATUS_BUSY;
    if (!request->is_measuring)
        rewind_printer(request);
    gateway__request_schedule(request);
}

void gateway__stop_printing(struct gateway__request *request) {
    rpc_json_printer_free(request->printer);
    request->printer = NULL;
    gateway__buffer_clear(&request->printed);
    gateway__buffer_clear(&request->text);
}

static void print_step(struct gateway__request *request) {
    struct gateway__buffer *output = output_of(request);
    size_t end = output->len + STEP_BYTES;
    enum status status = STATUS_BUSY;
    while (status == STATUS_BUSY && output->len < end)
        status = rpc_json_printer_step(request->printer);
    if (!request->method.answers_many)
        gateway__await_reader(request);
    if (status == STATUS_BUSY) {
        if (request->method.answers_many)
            gateway__request_schedule(request);
        return;
    }
    if (status == STATUS_OK && request->method.answers_many) {
        gateway__buffer_put_text(output, suffix_of(request));
        gateway__buffer_clear(&request->response.body);
        request->response.body = *output;
        *output = (struct gateway__buffer){0};
    }
    gateway__stop_printing(request);
    if (status == STATUS_OK)
        offer_text(request);
    else if (request->method.answers_many)
        fail_to_print(request);
    else
        request->is_aborted = true; /* its status has been sent */
}

static bool claim_memory(struct gateway__request *request, size_t len) {
    bool is_text_held = request->method.answers_many || len <= WHOLE_BYTES_MAX;
    return gateway__reserve(request, &request->response_memory,
                            len > PAGE_BYTES_MAX ? ADMISSION_HTTP_LISTS : ADMISSION_HTTP_PAGES,
                            is_text_held ? JSON_FACTOR * len : len + len / 2);
}

static void receive_message(struct gateway__request *request) {
    struct gateway__call *call = &request->call;
    size_t len = gateway__call_next_bytes(call);
    if (len > 0 && len <= call->in.len)
        (len <= WHOLE_BYTES_MAX ? print_whole : start_printing)(request, len);
    else if (len <= GATEWAY__WINDOW_BYTES)
        gateway__call_allow(call, GATEWAY__WINDOW_BYTES);
    else if (claim_memory(request, len))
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
    admission_release(&request->response_memory);
}

static void end_unary(struct gateway__request *request) {
    char detail[GATEWAY__DETAIL_BYTES_MAX];
    enum rpc_code code = gateway__call_status(&request->call, detail);
    if (request->response.is_stream) { /* the message has arrived whole */
        request->response.is_complete = true;
        return;
    }
    if (code == RPC_OK) {
        gateway__respond(request, 200, GATEWAY__JSON);
        return;
    }
    gateway__buffer_clear(&request->response.body);
    admission_release(&request->response_memory);
    gateway__respond_error(request, code, detail);
}

void gateway__serve_method(struct gateway__request *request) {
    if (is_sending(request))
        send_messages(request);
    if (!request->call.has_started)
        return;
    bool is_drained = request->response.body.len == 0;
    if (is_drained && request->printer == NULL)
        receive_message(request);
    if (request->is_measuring)
        measure_step(request);
    else if (is_drained && request->printer != NULL)
        print_step(request);
    if (request->printer != NULL || request->is_aborted)
        return;
    if (request->call.has_ended && !request->method.answers_many)
        end_unary(request);
    else if (request->call.has_ended && request->response.body.len == 0)
        end_stream(request);
}
