#include "gateway/call.h"

#include "base/container.h"
#include "base/percent.h"
#include "gateway/request.h"
#include "gateway/session.h"
#include "rpc/server/in_process.h"
#include "rpc/server/server.h"

#include <stdio.h>
#include <stdlib.h>

#define STOPPED "etcdserver: server stopped"

/* A connection to the gRPC server. The nghttp2 errors that are ignored below mean that the
 * stream is closed, which on_stream_close() handles. */
struct gateway__backend {
    LIST_ENTRY(gateway__backend) link;
    struct gateway__connection *connection;
    nghttp2_session *session;
    LIST_HEAD(, gateway__call) calls;
    size_t call_count;
};

static struct gateway__request *request_of(struct gateway__call *call) {
    return CONTAINER_OF(call, struct gateway__request, call);
}

/* ---- Ending ---------------------------------------------------------------------------------- */

/* Unlinks the call from its stream, so that no later nghttp2 callback can reach the call. */
static void detach(struct gateway__call *call, bool needs_reset) {
    struct gateway__backend *backend = call->backend;
    gateway__buffer_clear(&call->out);
    if (backend == NULL)
        return;
    (void)nghttp2_session_set_stream_user_data(backend->session, call->stream_id, NULL);
    if (needs_reset) {
        (void)nghttp2_submit_rst_stream(backend->session, 0, call->stream_id, NGHTTP2_CANCEL);
        gateway__connection_schedule(backend->connection);
    }
    LIST_REMOVE(call, link);
    backend->call_count--;
    call->backend = NULL;
}

void gateway__call_fail(struct gateway__call *call, enum rpc_code code, const char *detail) {
    detach(call, true);
    if (call->has_ended)
        return;
    gateway__buffer_clear(&call->trailers);
    gateway__fields_add_number(&call->trailers, "grpc-status", code);
    gateway__fields_add(&call->trailers, "grpc-message", detail);
    call->has_started = call->has_ended = true;
    gateway__request_schedule(request_of(call));
}

enum rpc_code gateway__call_status(const struct gateway__call *call,
                                   char ret_detail[static GATEWAY__DETAIL_BYTES_MAX]) {
    const char *code = gateway__fields_find(&call->trailers, "grpc-status");
    const char *detail = gateway__fields_find(&call->trailers, "grpc-message");
    snprintf(ret_detail, GATEWAY__DETAIL_BYTES_MAX, "%s", detail != NULL ? detail : "");
    percent_decode(ret_detail);
    return code != NULL ? (enum rpc_code)strtoul(code, NULL, 10) : RPC_UNKNOWN;
}

void gateway__call_clear(struct gateway__call *call) {
    detach(call, true);
    gateway__buffer_clear(&call->headers);
    gateway__buffer_clear(&call->in);
    gateway__buffer_clear(&call->trailers);
    *call = (struct gateway__call){0};
}

/* ---- From the server ------------------------------------------------------------------------- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *context) {
    (void)name_len, (void)value_len, (void)flags, (void)context;
    struct gateway__call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call != NULL && name[0] != ':' && strcmp((const char *)name, "content-type") != 0)
        gateway__fields_add(gateway__ends_stream(frame) ? &call->trailers : &call->headers,
                            (const char *)name, (const char *)value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t len, void *context) {
    (void)flags, (void)context;
    struct gateway__call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call != NULL) {
        gateway__buffer_put(&call->in, bytes_of(data, len));
        call->window_bytes -= least(call->window_bytes, len);
    }
    return nghttp2_session_consume_connection(session, len);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    (void)context;
    struct gateway__call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call == NULL)
        return 0;
    if (gateway__ends_stream(frame)) {
        detach(call, nghttp2_session_get_stream_local_close(session, call->stream_id) == 0);
        call->has_ended = true;
    } else if (frame->hd.type == NGHTTP2_HEADERS) {
        call->has_headers = true;
    }
    gateway__request_schedule(request_of(call));
    return 0;
}

/* For a stream that ends without trailers. */
static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error,
                           void *context) {
    (void)context;
    struct gateway__call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call == NULL)
        return 0;
    detach(call, false);
    if (error == NGHTTP2_ENHANCE_YOUR_CALM)
        gateway__call_fail(call, RPC_RESOURCE_EXHAUSTED, GATEWAY__TOO_MANY);
    else
        gateway__call_fail(call, RPC_UNAVAILABLE, "the server has reset the call");
    return 0;
}

void gateway__call_allow(struct gateway__call *call, size_t bytes) {
    size_t allowed = call->in.len + call->window_bytes;
    if (call->backend == NULL || bytes <= allowed)
        return;
    size_t more = least(bytes - allowed, 64 * MIB);
    if (more < call->window_bytes) /* not worth a frame yet */
        return;
    call->window_bytes += more;
    (void)nghttp2_submit_window_update(call->backend->session, 0, call->stream_id, (int32_t)more);
    gateway__connection_schedule(call->backend->connection);
}

size_t gateway__call_next_bytes(const struct gateway__call *call) {
    uint32_t len = 0;
    if (call->in.len < GATEWAY__PREFIX_BYTES)
        return 0;
    memcpy(&len, gateway__buffer_bytes(&call->in).data + 1, sizeof len);
    return GATEWAY__PREFIX_BYTES + ntohl(len);
}

/* ---- To the server --------------------------------------------------------------------------- */

static ssize_t read_out(nghttp2_session *session, int32_t stream_id, uint8_t *data, size_t capacity,
                        uint32_t *flags, nghttp2_data_source *source, void *context) {
    (void)source, (void)context;
    struct gateway__call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call == NULL || (call->out.len == 0 && !call->is_out_complete))
        return NGHTTP2_ERR_DEFERRED;
    size_t len = gateway__buffer_read(&call->out, data, capacity);
    if (call->out.len == 0 && call->is_out_complete)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    gateway__request_schedule(request_of(call));
    return (ssize_t)len;
}

void gateway__call_put_message(struct gateway__call *call, struct bytes message) {
    uint8_t prefix[GATEWAY__PREFIX_BYTES] = {0};
    uint32_t len = htonl((uint32_t)message.len);
    memcpy(prefix + 1, &len, sizeof len);
    gateway__buffer_put(&call->out, bytes_of(prefix, sizeof prefix));
    gateway__buffer_put(&call->out, message);
}

void gateway__call_flush(struct gateway__call *call) {
    struct gateway__backend *backend = call->backend;
    if (backend != NULL && (call->out.len > 0 || call->is_out_complete) &&
        nghttp2_session_resume_data(backend->session, call->stream_id) == 0)
        gateway__connection_schedule(backend->connection);
}

/* ---- Connections ----------------------------------------------------------------------------- */

static bool backend_step(struct gateway__connection *connection) {
    struct gateway__backend *backend = connection->state;
    return gateway__session_step(backend->session, connection) &&
           (backend->call_count > 0 || nghttp2_session_check_request_allowed(backend->session));
}

static void backend_close(struct gateway__connection *connection) {
    struct gateway__backend *backend = connection->state;
    while (!LIST_EMPTY(&backend->calls))
        gateway__call_fail(LIST_FIRST(&backend->calls), RPC_UNAVAILABLE, STOPPED);
    LIST_REMOVE(backend, link);
    nghttp2_session_del(backend->session);
    free(backend);
}

/* Returns NULL if the process is out of file descriptors. */
static struct gateway__backend *backend_new(struct gateway *gateway) {
    static const struct gateway__protocol protocol = {.step = backend_step, .close = backend_close};
    int fd = rpc_server_connect(gateway->config.server);
    if (fd < 0)
        return NULL;
    struct gateway__backend *backend = calloc(1, sizeof *backend);
    CHECK(backend != NULL);
    backend->session = gateway__session_new(&(struct gateway__session_config){
        .window_bytes = GATEWAY__WINDOW_BYTES,
        .on_header = on_header,
        .on_data = on_data,
        .on_frame = on_frame,
        .on_stream_close = on_stream_close,
    });
    backend->connection = gateway__connection_new(gateway, fd, &protocol, backend);
    LIST_INSERT_HEAD(&gateway->backends, backend, link);
    return backend;
}

/* A call beyond the server's limit for one connection would wait for a watch to end. */
static struct gateway__backend *choose_backend(struct gateway *gateway) {
    struct gateway__backend *backend;
    LIST_FOREACH (backend, &gateway->backends, link) {
        uint32_t limit =
            nghttp2_session_get_remote_settings(backend->session,
                                                NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
        /* Use half the limit, because the server still counts a call briefly after it ends. */
        if (backend->call_count <= limit / 2 &&
            nghttp2_session_check_request_allowed(backend->session))
            return backend;
    }
    return backend_new(gateway);
}

/* ---- Starting -------------------------------------------------------------------------------- */

static int32_t submit(struct gateway__backend *backend, struct gateway__call *call,
                      const char *path, const struct gateway__buffer *metadata) {
    static const nghttp2_data_provider provider = {.read_callback = read_out};
    struct gateway__buffer fields = {0};
    gateway__fields_add(&fields, ":method", "POST");
    gateway__fields_add(&fields, ":scheme", "http");
    gateway__fields_add(&fields, ":path", path);
    gateway__fields_add(&fields, ":authority", "gateway");
    gateway__fields_add(&fields, "content-type", GATEWAY__GRPC);
    gateway__fields_add(&fields, "te", "trailers");
    gateway__fields_add(&fields, RPC_CLIENT_HOST, request_of(call)->connection->host);
    gateway__fields_add_number(&fields, RPC_CLIENT_NUMBER, request_of(call)->connection->client);
    gateway__buffer_put(&fields, gateway__buffer_bytes(metadata));
    size_t count = 0;
    nghttp2_nv *headers = gateway__session_headers(&fields, &count);
    int32_t id = nghttp2_submit_request(backend->session, NULL, headers, count, &provider, call);
    free(headers);
    gateway__buffer_clear(&fields);
    return id;
}

/* Counts header bytes as HTTP/2 does. Above 8 KiB, the server may close the connection. */
static bool has_too_many_bytes(const char *path, const struct gateway__buffer *metadata) {
    size_t bytes = strlen(path) + metadata->len;
    for (struct gateway__field field = {0}; gateway__fields_next(metadata, &field);)
        bytes += 32;
    return bytes > 8 * KIB - 512;
}

void gateway__call_start(struct gateway__call *call, const char *path,
                         const struct gateway__buffer *metadata) {
    if (has_too_many_bytes(path, metadata)) {
        gateway__call_fail(call, RPC_RESOURCE_EXHAUSTED, "the metadata is too large");
        return;
    }
    struct gateway__backend *backend = choose_backend(request_of(call)->gateway);
    call->stream_id = backend != NULL ? submit(backend, call, path, metadata) : -1;
    if (call->stream_id < 0) {
        gateway__call_fail(call, RPC_RESOURCE_EXHAUSTED, GATEWAY__TOO_MANY);
        return;
    }
    call->has_started = true;
    call->backend = backend;
    call->window_bytes = GATEWAY__WINDOW_BYTES;
    LIST_INSERT_HEAD(&backend->calls, call, link);
    backend->call_count++;
    gateway__connection_schedule(backend->connection);
}

/* No method reads binary metadata, and malformed base64 would close the shared connection. */
bool gateway__is_client_metadata(const char *name) {
    static const char *const of_http[] = {"connection", "content-length", "content-type", "host",
                                          "te",         "user-agent"};
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-_.");
    if (len == 0 || name[len] != '\0' || gateway__after(name, "phalanx-") != NULL ||
        gateway__after(name, "grpc-") != NULL || (len >= 4 && strcmp(name + len - 4, "-bin") == 0))
        return false;
    for (size_t i = 0; i < sizeof of_http / sizeof of_http[0]; i++)
        if (strcmp(name, of_http[i]) == 0)
            return false;
    return true;
}
