/* Serves HTTP/2 clients with nghttp2: each stream is a request. The nghttp2 errors that are
 * ignored here mean that the stream is closed, which on_stream_close() handles. */
#include "gateway/request.h"
#include "gateway/session.h"

#include <stdlib.h>

#define STREAMS_MAX 4096

/* Stream windows: small while a body may still have to wait for memory, and wide afterwards. */
#define WINDOW_BYTES (64 * KIB)
#define WIDE_WINDOW_BYTES (256 * KIB)

struct http2 {
    nghttp2_session *session;
    uint64_t pinged_at_ms;
    bool has_sent_notice; /* the first GOAWAY, which refuses no stream */
    bool has_sent_goaway;
};

static struct gateway__request *request_of(nghttp2_session *session, int32_t stream_id) {
    return nghttp2_session_get_stream_user_data(session, stream_id);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST)
        return 0;
    struct gateway__request *request = gateway__request_new(context);
    request->stream_id = frame->hd.stream_id;
    return nghttp2_session_set_stream_user_data(session, request->stream_id, request);
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags,
                     void *context) {
    (void)flags, (void)context;
    struct gateway__request *request = request_of(session, frame->hd.stream_id);
    if (request == NULL || request->path != NULL) /* trailers are dropped */
        return 0;
    if (request->headers.len + name_len + value_len > GATEWAY__HEAD_BYTES_MAX)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    gateway__fields_add(&request->headers, (const char *)name, (const char *)value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *data,
                   size_t len, void *context) {
    (void)flags, (void)context;
    struct gateway__request *request = request_of(session, stream_id);
    if (request != NULL) {
        request->unconsumed_bytes += len;
        gateway__request_put_body(request, bytes_of(data, len));
    }
    return nghttp2_session_consume_connection(session, len);
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    (void)context;
    struct gateway__request *request = request_of(session, frame->hd.stream_id);
    if (request == NULL)
        return 0;
    if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST)
        gateway__dispatch(request);
    if (gateway__ends_stream(frame))
        gateway__request_end_body(request);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t error,
                           void *context) {
    (void)error, (void)context;
    struct gateway__request *request = request_of(session, stream_id);
    (void)nghttp2_session_set_stream_user_data(session, stream_id, NULL);
    if (request != NULL)
        gateway__request_free(request);
    return 0;
}

/* ---- Responses ------------------------------------------------------------------------------- */

/* A request stream ends with its response. */
static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *context) {
    (void)context;
    const struct gateway__request *request = request_of(session, frame->hd.stream_id);
    if (request != NULL && gateway__ends_stream(frame) && !request->is_body_complete &&
        request->body_due_at_ms == UINT64_MAX)
        (void)nghttp2_submit_rst_stream(session, 0, request->stream_id, NGHTTP2_NO_ERROR);
    return 0;
}

static void send_trailers(nghttp2_session *session, const struct gateway__request *request) {
    size_t count = 0;
    nghttp2_nv *trailers = gateway__session_headers(&request->response.trailers, &count);
    (void)nghttp2_submit_trailer(session, request->stream_id, trailers, count);
    free(trailers);
}

static ssize_t read_body(nghttp2_session *session, int32_t stream_id, uint8_t *data,
                         size_t capacity, uint32_t *flags, nghttp2_data_source *source,
                         void *context) {
    (void)source, (void)context;
    struct gateway__request *request = request_of(session, stream_id);
    if (request == NULL || (request->response.body.len == 0 && !request->response.is_complete))
        return NGHTTP2_ERR_DEFERRED;
    struct gateway__response *response = &request->response;
    size_t len = gateway__buffer_read(&response->body, data, capacity);
    gateway__request_on_sent(request);
    if (response->body.len > 0 || !response->is_complete)
        return (ssize_t)len;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (response->trailers.len > 0) {
        *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
        send_trailers(session, request);
    }
    return (ssize_t)len;
}

static void send_head(nghttp2_session *session, struct gateway__request *request) {
    static const nghttp2_data_provider provider = {.read_callback = read_body};
    struct gateway__response *response = &request->response;
    bool is_all = response->is_complete && response->body.len == 0 && response->trailers.len == 0;
    struct gateway__buffer fields = {0};
    gateway__fields_add_number(&fields, ":status", (uint64_t)response->status);
    gateway__buffer_move(&response->headers, &fields, SIZE_MAX);
    size_t count = 0;
    nghttp2_nv *headers = gateway__session_headers(&fields, &count);
    (void)nghttp2_submit_response(session, request->stream_id, headers, count,
                                  is_all ? NULL : &provider);
    free(headers);
    gateway__buffer_clear(&fields);
    response->has_begun = true;
}

/* ---- The protocol ---------------------------------------------------------------------------- */

/* Renews the window, and widens it once the body must have its memory or be read by the server. */
static void ask_for_more(nghttp2_session *session, struct gateway__request *request) {
    (void)nghttp2_session_consume_stream(session, request->stream_id, request->unconsumed_bytes);
    request->consumed_bytes += request->unconsumed_bytes;
    request->unconsumed_bytes = 0;
    if (request->consumed_bytes >= WIDE_WINDOW_BYTES)
        (void)nghttp2_session_set_local_window_size(session, 0, request->stream_id,
                                                    WIDE_WINDOW_BYTES);
}

static void update(struct gateway__request *request) {
    nghttp2_session *session = ((struct http2 *)request->connection->state)->session;
    if (request->is_aborted) { /* free the request now: RST_STREAM may never be sent */
        (void)nghttp2_submit_rst_stream(session, 0, request->stream_id, NGHTTP2_ENHANCE_YOUR_CALM);
        (void)on_stream_close(session, request->stream_id, 0, NULL);
        return;
    }
    if (request->unconsumed_bytes > 0 && gateway__request_wants_body(request))
        ask_for_more(session, request);
    if (request->response.has_begun)
        (void)nghttp2_session_resume_data(session, request->stream_id);
    else if (request->response.status != 0)
        send_head(session, request);
}

/* Balancers close a quiet watch unless it is pinged. False: the client has not answered in time. */
static bool keep_alive(struct gateway__connection *connection, struct http2 *http) {
    const struct gateway_config *config = &connection->gateway->config;
    uint64_t now_ms = connection->gateway->now_ms;
    if (http->pinged_at_ms > connection->heard_at_ms)
        return now_ms < http->pinged_at_ms + config->keepalive_timeout_ms;
    if (config->keepalive_ms > 0 && now_ms >= connection->heard_at_ms + config->keepalive_ms &&
        nghttp2_submit_ping(http->session, 0, NULL) == 0)
        http->pinged_at_ms = now_ms;
    return true;
}

static bool step(struct gateway__connection *connection) {
    struct http2 *http = connection->state;
    if (connection->gateway->is_dismissing && !http->has_sent_notice)
        http->has_sent_notice = nghttp2_submit_shutdown_notice(http->session) == 0;
    if (connection->is_draining && !http->has_sent_goaway) {
        int32_t last_id = nghttp2_session_get_last_proc_stream_id(http->session);
        http->has_sent_goaway =
            nghttp2_submit_goaway(http->session, 0, last_id, NGHTTP2_NO_ERROR, NULL, 0) == 0;
    }
    return keep_alive(connection, http) && gateway__session_step(http->session, connection);
}

static void close_protocol(struct gateway__connection *connection) {
    struct http2 *http = connection->state;
    nghttp2_session_del(http->session);
    free(http);
}

void gateway__http2_begin(struct gateway__connection *connection) {
    static const struct gateway__protocol protocol = {step, close_protocol, update};
    uint32_t streams_max = connection->gateway->config.streams_max;
    struct http2 *http = calloc(1, sizeof *http);
    CHECK(http != NULL);
    http->session = gateway__session_new(&(struct gateway__session_config){
        .is_server = true,
        .window_bytes = WINDOW_BYTES,
        .streams_max = streams_max != 0 && streams_max < STREAMS_MAX ? streams_max : STREAMS_MAX,
        .context = connection,
        .on_begin_headers = on_begin_headers,
        .on_header = on_header,
        .on_data = on_data,
        .on_frame = on_frame,
        .on_frame_sent = on_frame_sent,
        .on_stream_close = on_stream_close,
    });
    gateway__connection_switch(connection, &protocol, http);
}
