/* A request and its response, whatever the protocol. The protocol owns it: it fills `headers` and
 * `body`, and drains `response`. The handler does the opposite. */
#ifndef PHALANX_GATEWAY_REQUEST_H
#define PHALANX_GATEWAY_REQUEST_H

#include "gateway/call.h"
#include "gateway/connection.h"
#include "gateway/fields.h"
#include "gateway/splitter.h"
#include "rpc/server/codec_json.h"

#define GATEWAY__TEXT "text/plain; charset=utf-8"
#define GATEWAY__JSON "application/json"
#define GATEWAY__GRPC "application/grpc"
#define GATEWAY__TOO_MANY "etcdserver: too many requests"

/* Limit on the combined size of a request's path and headers. */
#define GATEWAY__HEAD_BYTES_MAX (16 * KIB)

struct gateway__response {
    int status; /* 0: there is no response yet */
    struct gateway__buffer headers;
    struct gateway__buffer body; /* holds one message at a time for a JSON stream */
    struct gateway__buffer trailers;
    /* WebSocket: the whole length of a message that passes through `body` in pieces; otherwise 0 */
    size_t measured_bytes;
    bool is_stream;   /* the body's length is not known in advance */
    bool is_complete; /* nothing is added any more */
    bool has_begun;   /* the protocol has sent the headers */
};

struct gateway__request {
    struct gateway__task task;
    LIST_ENTRY(gateway__request) link;
    struct gateway *gateway;
    struct gateway__connection *connection;
    int32_t stream_id;       /* HTTP/2; otherwise 0 */
    size_t unconsumed_bytes; /* HTTP/2: received, and not yet returned to the client's window */
    size_t consumed_bytes;   /* HTTP/2: already returned to the client's window */
    bool is_websocket;
    bool is_tunnel;  /* the debug server responds */
    bool is_aborted; /* the protocol must end the request with an error */

    struct gateway__buffer headers;
    char *path; /* decoded, without the query; NULL until the headers are complete */
    struct gateway__buffer query;
    struct gateway__buffer body;
    bool is_body_complete;
    uint64_t body_due_at_ms; /* UINT64_MAX: the body is a stream */
    size_t announced_bytes;  /* size of the body or current stream message; 0: unknown */

    /* Runs after each change, until the response is complete. */
    void (*handler)(struct gateway__request *request);
    struct gateway__call call;
    struct gateway__response response;

    struct admission_reservation own_memory;
    struct admission_reservation body_memory;   /* a small body, or the start of a large one */
    struct admission_reservation upload_memory; /* all of a large body */
    struct admission_reservation response_memory;

    /* methods.c */
    const char *method_path;
    struct rpc_json_method method;
    struct gateway__splitter splitter;
    struct rpc_json_printer *printer; /* prints a large message; if NULL, both buffers are empty */
    struct gateway__buffer printed;   /* the message being printed */
    struct gateway__buffer text;      /* collects a stream message's JSON until it is complete */
    bool is_measuring;                /* the printer only counts `response.measured_bytes` */
    /* health.c */
    size_t next_check;
    bool has_failed_check;
};

/* ---- For protocols --------------------------------------------------------------------------- */

struct gateway__request *gateway__request_new(struct gateway__connection *connection);
/* Also cancels the request's gRPC call. */
void gateway__request_free(struct gateway__request *request);

/* The headers are complete: choose the handler, or refuse the request. */
void gateway__dispatch(struct gateway__request *request);

/* Returns false if the client must wait: the server is behind, or the body is awaiting memory. */
bool gateway__request_wants_body(const struct gateway__request *request);
void gateway__request_put_body(struct gateway__request *request, struct bytes data);
void gateway__request_end_body(struct gateway__request *request);
/* Call this after taking bytes from `response.body`. */
void gateway__request_on_sent(struct gateway__request *request);

/* ---- For the loop ---------------------------------------------------------------------------- */

void gateway__request_schedule(struct gateway__request *request);
/* Ends the request if its body is overdue or its memory reservation was evicted. */
void gateway__request_check_timeout(struct gateway__request *request);

/* ---- body.c, for request.c ------------------------------------------------------------------- */

void gateway__body_begin(struct gateway__request *request);
/* Updates the memory accounting. Call this after each change of `body` or `call.out`. */
void gateway__body_charge(struct gateway__request *request);
/* Time spent waiting for memory does not count toward the body's deadline. */
bool gateway__body_is_overdue(struct gateway__request *request);
void gateway__body_evict(struct gateway__request *request);

/* ---- For handlers ---------------------------------------------------------------------------- */

/* Returns true if the memory is reserved. Otherwise the request waits, and is scheduled once the
 * memory is granted. A repeated call keeps the original queue position, class and size. */
bool gateway__reserve(struct gateway__request *request, struct admission_reservation *memory,
                      enum admission_class class, size_t bytes);
/* Marks the response's memory as waiting for the client to read. */
void gateway__await_reader(struct gateway__request *request);

/* `name` is in lower case. NULL: there is no such header. */
const char *gateway__header(const struct gateway__request *request, const char *name);
bool gateway__has_verb(const struct gateway__request *request, const char *verb);

/* The whole response is what `response.body` holds. */
void gateway__respond(struct gateway__request *request, int status, const char *type);
void gateway__respond_text(struct gateway__request *request, int status, const char *text);
/* {"code":5,"message":"..."} with the status that belongs to the code. */
void gateway__respond_error(struct gateway__request *request, enum rpc_code code,
                            const char *message);
/* Append the JSON object of gateway__respond_error() to the response's body. */
void gateway__put_error(struct gateway__request *request, enum rpc_code code, const char *message);
/* The body follows until `response.is_complete`. */
void gateway__begin_stream(struct gateway__request *request, int status, const char *type);

/* ---- The handlers ---------------------------------------------------------------------------- */

void gateway__serve_method(struct gateway__request *request);
/* Frees the printer and buffers that gateway__serve_method() holds. */
void gateway__stop_printing(struct gateway__request *request);
void gateway__serve_grpc(struct gateway__request *request);
void gateway__serve_health(struct gateway__request *request);
void gateway__serve_checks(struct gateway__request *request);
/* Whether `path` is /livez, /readyz, or one of their checks. */
bool gateway__has_check(const char *path);

#endif
