/* The memory of request bodies.
 *
 * A small body is read at once. A large one stays in its socket until all of it is reserved, so its
 * client is slowed down instead of refused, and partial bodies cannot deadlock. Bodies are refused
 * only when the first bytes of the waiting bodies also fill ADMISSION_HTTP_BODIES. */
#include "admission/gate.h"
#include "gateway/request.h"
#include "os/logger.h"

/* How far a non-streaming body may fall behind the minimal rate, once the gateway may read it. */
#define BODY_MS_MAX 60000

/* A body of this size is never refused for lack of memory. */
#define TINY_BYTES_MAX ADMISSION_HTTP_CALL_BYTES

/* Allowance for JSON syntax, on top of a request's size in base64. */
#define JSON_OVERHEAD_BYTES (2 * MIB)

/* Reading a request stream pauses while this many bytes are queued for the gRPC server. */
#define PENDING_BYTES_MAX (16 * KIB)

static size_t bytes_max(const struct gateway__request *request) {
    return request->gateway->config.request_bytes_max / 3 * 4 + JSON_OVERHEAD_BYTES;
}

static size_t held_bytes(const struct gateway__request *request) {
    return request->body.len + request->call.out.len;
}

static bool is_waiting(const struct gateway__request *request) {
    return request->upload_memory.wanted_bytes > 0;
}

/* ---- The ledger ------------------------------------------------------------------------------ */

static size_t expected_bytes(const struct gateway__request *request) {
    return request->announced_bytes > 0 ? least(request->announced_bytes, bytes_max(request))
                                        : bytes_max(request);
}

/* A stream's bytes in `call.out` do not count, as its client can keep them queued indefinitely. */
static bool is_large(const struct gateway__request *request) {
    bool is_stream = request->body_due_at_ms == UINT64_MAX;
    if (request->handler == gateway__serve_grpc)
        return false;
    return (is_stream ? request->body.len : held_bytes(request)) > ADMISSION_SMALL_BYTES_MAX ||
           (request->body.len > 0 && request->announced_bytes > ADMISSION_SMALL_BYTES_MAX);
}

static void update_upload(struct gateway__request *request) {
    struct admission_reservation *upload = &request->upload_memory;
    size_t held = held_bytes(request);
    if (!is_large(request) || (request->is_body_complete && upload->bytes == 0)) {
        admission_release(upload);
        return;
    }
    if (!gateway__reserve(request, upload, ADMISSION_HTTP_UPLOADS, expected_bytes(request)))
        return;
    if (request->is_body_complete || held > upload->bytes)
        admission_resize(upload, held);
    if (request->is_body_complete)
        admission_stop_awaiting(upload); /* the request now waits for the server, not the client */
    else
        admission_await_client(upload, request->gateway->now_ms);
}

void gateway__body_charge(struct gateway__request *request) {
    update_upload(request);
    admission_resize(&request->body_memory,
                     request->upload_memory.bytes > 0 ? 0 : held_bytes(request));
}

/* Large bodies that wait leave some room for small ones. */
static bool has_room(struct gateway__request *request, size_t len) {
    size_t bytes = request->body_memory.bytes + len;
    bool is_small =
        bytes <= ADMISSION_SMALL_BYTES_MAX && request->announced_bytes <= ADMISSION_SMALL_BYTES_MAX;
    if (request->upload_memory.bytes > 0 || bytes <= TINY_BYTES_MAX)
        return true;
    return is_small ? admission_reserve(&request->body_memory, bytes, request->gateway->now_ms)
                    : admission_level(request->gateway->admission, ADMISSION_HTTP_BODIES) <
                          ADMISSION_NEARLY_FULL;
}

/* ---- Receiving ------------------------------------------------------------------------------- */

void gateway__body_begin(struct gateway__request *request) {
    request->body_due_at_ms = request->gateway->now_ms + BODY_MS_MAX;
}

bool gateway__body_is_overdue(struct gateway__request *request) {
    if (is_waiting(request) && request->body_due_at_ms != UINT64_MAX)
        gateway__body_begin(request);
    return !request->is_body_complete && request->gateway->now_ms >= request->body_due_at_ms;
}

bool gateway__request_wants_body(const struct gateway__request *request) {
    return request->call.out.len < PENDING_BYTES_MAX && !is_waiting(request);
}

/* The rest of a refused body is read and dropped, as many clients do not listen before its end. */
static void refuse(struct gateway__request *request, const char *reason) {
    gateway__buffer_clear(&request->body);
    gateway__call_fail(&request->call, RPC_RESOURCE_EXHAUSTED, reason);
    gateway__body_charge(request);
}

void gateway__body_evict(struct gateway__request *request) {
    log_every(10000, LOG_LEVEL_WARN,
              "refused an HTTP request whose body arrives too slowly, because others need its "
              "memory",
              log_text("client", request->connection->host), log_text("path", request->path));
    refuse(request, GATEWAY__TOO_MANY);
}

void gateway__request_put_body(struct gateway__request *request, struct bytes data) {
    const struct gateway__call *call = &request->call;
    gateway__request_schedule(request);
    if (request->response.is_complete || call->has_ended || call->is_out_complete)
        return;
    if (request->body.len + data.len > bytes_max(request)) {
        refuse(request, "etcdserver: request is too large");
    } else if (!has_room(request, data.len)) {
        admission_count_refusal(request->gateway->admission, ADMISSION_HTTP_BODIES);
        refuse(request, GATEWAY__TOO_MANY);
    } else {
        gateway__buffer_put(&request->body, data);
        if (request->body_due_at_ms != UINT64_MAX)
            request->body_due_at_ms += data.len / ADMISSION_BYTES_PER_MS_MIN;
        gateway__body_charge(request);
    }
}

void gateway__request_end_body(struct gateway__request *request) {
    request->is_body_complete = true;
    gateway__request_schedule(request);
}
