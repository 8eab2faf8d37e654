#include "gateway/request.h"

#include "base/container.h"
#include "base/date.h"
#include "base/text.h"
#include "gateway/routes.h"
#include "os/clock.h"
#include "os/logger.h"

#include <stdlib.h>

/* ---- Life cycle ------------------------------------------------------------------------------ */

static void end_input(struct gateway__request *request) {
    gateway__call_clear(&request->call);
    gateway__buffer_clear(&request->body);
    gateway__body_charge(request);
}

static void run(struct gateway__task *task) {
    struct gateway__request *request = CONTAINER_OF(task, struct gateway__request, task);
    struct gateway__connection *connection = request->connection;
    if (request->handler != NULL && !request->response.is_complete)
        request->handler(request);
    if (request->response.is_complete)
        end_input(request);
    gateway__body_charge(request);
    if (connection->protocol->update != NULL)
        connection->protocol->update(request);
    else if (request->is_aborted)
        gateway__connection_break(connection);
    gateway__connection_schedule(connection);
}

static void init_memory(struct gateway__request *request, struct admission_reservation *memory,
                        enum admission_class class) {
    admission_reservation_init(memory, request->gateway->admission, class,
                               request->connection->client);
    memory->owner = request;
}

struct gateway__request *gateway__request_new(struct gateway__connection *connection) {
    struct gateway__request *request = calloc(1, sizeof *request);
    CHECK(request != NULL);
    request->task.run = run;
    request->gateway = connection->gateway;
    request->connection = connection;
    gateway__body_begin(request);
    LIST_INSERT_HEAD(&connection->requests, request, link);
    init_memory(request, &request->own_memory, ADMISSION_HTTP_CALLS);
    init_memory(request, &request->body_memory, ADMISSION_HTTP_BODIES);
    init_memory(request, &request->upload_memory, ADMISSION_HTTP_UPLOADS);
    init_memory(request, &request->response_memory, ADMISSION_HTTP_PAGES);
    admission_resize(&request->own_memory, ADMISSION_HTTP_CALL_BYTES);
    return request;
}

void gateway__request_free(struct gateway__request *request) {
    end_input(request);
    admission_release(&request->response_memory);
    gateway__unschedule(request->gateway, &request->task);
    LIST_REMOVE(request, link);
    admission_release(&request->own_memory);
    gateway__stop_printing(request);
    gateway__buffer_clear(&request->headers);
    gateway__buffer_clear(&request->query);
    gateway__buffer_clear(&request->response.headers);
    gateway__buffer_clear(&request->response.body);
    gateway__buffer_clear(&request->response.trailers);
    free(request->path);
    free(request);
}

void gateway__request_schedule(struct gateway__request *request) {
    gateway__schedule(request->gateway, &request->task);
}

static void abort_request(struct gateway__request *request) {
    request->is_aborted = true;
    request->handler = NULL;
    gateway__stop_printing(request);
    gateway__request_schedule(request);
    admission_release(&request->response_memory);
}

void gateway__request_check_timeout(struct gateway__request *request) {
    if (gateway__body_is_overdue(request))
        abort_request(request);
    /* This thread may have caused the delay, so check again after the connection's task has run. */
    if (request->connection->task.is_scheduled && request->stream_id == 0)
        return;
    if (admission_take_eviction(&request->upload_memory, request->gateway->now_ms))
        gateway__body_evict(request);
    if (!admission_take_eviction(&request->response_memory, request->gateway->now_ms))
        return;
    log_every(
        10000, LOG_LEVEL_WARN,
        "an HTTP client is not reading its response; its request was cancelled to free memory",
        log_text("client", request->connection->host), log_text("path", request->path));
    abort_request(request);
}

bool gateway__reserve(struct gateway__request *request, struct admission_reservation *memory,
                      enum admission_class class, size_t bytes) {
    if (memory->bytes == 0 && memory->wanted_bytes == 0) {
        memory->class = class;
        bool may_pass = class == ADMISSION_HTTP_PAGES && bytes <= ADMISSION_PASSING_BYTES_MAX;
        if (!admission_reserve(memory, bytes, request->gateway->now_ms) &&
            !(may_pass && admission_pass(memory, bytes)))
            admission_wait(memory, bytes, request->gateway->now_ms);
    }
    return memory->wanted_bytes == 0;
}

/* ---- The request ----------------------------------------------------------------------------- */

const char *gateway__header(const struct gateway__request *request, const char *name) {
    return gateway__fields_find(&request->headers, name);
}

bool gateway__has_verb(const struct gateway__request *request, const char *verb) {
    return gateway__fields_count(&request->headers, ":method", verb) > 0;
}

/* ---- The response ---------------------------------------------------------------------------- */

void gateway__await_reader(struct gateway__request *request) {
    if (request->response_memory.bytes > 0)
        admission_await_client(&request->response_memory, clock_ms());
}

void gateway__request_on_sent(struct gateway__request *request) {
    if (request->response.body.len > 0)
        return;
    admission_stop_awaiting(&request->response_memory);
    if (request->printer == NULL)
        admission_release(&request->response_memory);
    gateway__request_schedule(request);
}

static void begin_response(struct gateway__request *request, int status, const char *type) {
    struct gateway__response *response = &request->response;
    char date[DATE_TEXT_BYTES];
    response->status = status;
    gateway__fields_add(&response->headers, "Content-Type", type);
    gateway__fields_add(&response->headers, "Date", date_print_http(date, clock_unix_ms()));
    gateway__fields_add(&response->headers, "X-Content-Type-Options", "nosniff");
    gateway__request_schedule(request);
}

void gateway__begin_stream(struct gateway__request *request, int status, const char *type) {
    begin_response(request, status, type);
    request->response.is_stream = true;
}

void gateway__respond(struct gateway__request *request, int status, const char *type) {
    struct gateway__response *response = &request->response;
    begin_response(request, status, type);
    gateway__fields_add_number(&response->headers, "Content-Length", response->body.len);
    response->is_complete = true;
    if (gateway__has_verb(request, "HEAD"))
        gateway__buffer_clear(&response->body);
}

void gateway__respond_text(struct gateway__request *request, int status, const char *text) {
    gateway__buffer_put_text(&request->response.body, text);
    gateway__respond(request, status, GATEWAY__TEXT);
}

void gateway__put_error(struct gateway__request *request, enum rpc_code code, const char *message) {
    char text[6 * GATEWAY__DETAIL_BYTES_MAX + 64]; /* each byte escaped */
    struct text_writer w = text_writer_of(text, sizeof text);
    text_put(&w, "{\"code\":");
    text_put_u64(&w, (uint64_t)code);
    text_put(&w, ",\"message\":");
    text_put_quoted(&w, bytes_of_text(message));
    text_put(&w, "}");
    gateway__buffer_put(&request->response.body, bytes_of(text, w.len));
}

void gateway__respond_error(struct gateway__request *request, enum rpc_code code,
                            const char *message) {
    gateway__put_error(request, code, message);
    gateway__respond(request, gateway__http_status(code), GATEWAY__JSON);
}
