/* HTTP/1.1, parsed by llhttp: one request at a time, whose body and response flow independently.
 * Each message of a response stream is exactly one chunk, as clients such as etcd3gw expect. */
#include "gateway/request.h"
#include "gateway/routes.h"

#include <llhttp.h>

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

struct http1 {
    llhttp_t parser;
    struct gateway__connection *connection;
    struct gateway__request *request; /* NULL between requests */
    bool is_parsed;                   /* `request` is fully parsed; the next awaits its response */
    bool is_last;                     /* the connection closes after this request */
    bool is_in_chunk;                 /* a response chunk is partly written */
    bool has_request_line;
    bool is_after_cr; /* the previous byte of the request line was a CR */
};

static struct gateway__request *request_of(const llhttp_t *parser) {
    return ((struct http1 *)parser->data)->request;
}

static int refuse(llhttp_t *parser, const char *reason) {
    llhttp_set_error_reason(parser, reason);
    return HPE_USER;
}

/* ---- Headers --------------------------------------------------------------------------------- */

/* Trailers are dropped. */
static int put_head(llhttp_t *parser, struct bytes part) {
    struct gateway__request *request = request_of(parser);
    if (request->path == NULL)
        gateway__buffer_put(&request->headers, part);
    return request->headers.len > GATEWAY__HEAD_BYTES_MAX
               ? refuse(parser, "the headers are too large")
               : 0;
}

/* Header lines may end without CR; chunk lines may not. Before llhttp 9, the option also accepts
 * other malformed input, which on_value() and on_head_end() reject. */
static void allow_bare_line_feeds(llhttp_t *parser, bool is_allowed) {
#if LLHTTP_VERSION_MAJOR < 9
    llhttp_set_lenient_headers(parser, is_allowed);
#else
    llhttp_set_lenient_optional_cr_before_lf(parser, is_allowed);
#endif
}

static int on_begin(llhttp_t *parser) {
    struct http1 *http = parser->data;
    allow_bare_line_feeds(parser, true);
    http->request = gateway__request_new(http->connection);
    return put_head(parser, bytes_of(":path", sizeof ":path"));
}

/* Rejects spaces in names, because a lenient proxy might honor "Transfer-Encoding : chunked". */
static int on_name(llhttp_t *parser, const char *data, size_t len) {
    int result = 0;
    for (size_t i = 0; i < len && result == 0; i++) {
        uint8_t letter = (uint8_t)tolower((uint8_t)data[i]);
        result = isgraph(letter) ? put_head(parser, bytes_of(&letter, 1))
                                 : refuse(parser, "a header's name is malformed");
    }
    return result;
}

static int on_value(llhttp_t *parser, const char *data, size_t len) {
    for (size_t i = 0; i < len; i++)
        if (iscntrl((uint8_t)data[i]) && data[i] != '\t')
            return refuse(parser, "a header has a control character");
    return put_head(parser, bytes_of(data, len));
}

static int on_text_end(llhttp_t *parser) {
    struct gateway__buffer *headers = &request_of(parser)->headers;
    while (isblank(gateway__buffer_bytes(headers).data[headers->len - 1]))
        headers->len--;
    return put_head(parser, bytes_of("", 1));
}

static bool has_header(const struct gateway__request *request, const char *name,
                       const char *value) {
    const char *found = gateway__header(request, name);
    return found != NULL && strcasecmp(found, value) == 0;
}

/* Prevents request smuggling: a proxy and this parser must agree on where a request ends. */
static bool has_ambiguous_length(const llhttp_t *parser) {
    const struct gateway__request *request = request_of(parser);
    size_t lengths = gateway__fields_count(&request->headers, "content-length", NULL);
    size_t encodings = gateway__fields_count(&request->headers, "transfer-encoding", NULL);
    bool is_chunked = (parser->flags & F_CHUNKED) != 0;
    return lengths + encodings > 1 || is_chunked != (encodings > 0) ||
           (is_chunked && !has_header(request, "transfer-encoding", "chunked"));
}

static int on_head_end(llhttp_t *parser) {
    struct http1 *http = parser->data;
    struct gateway__request *request = http->request;
    bool is_1_1 = parser->http_minor == 1;
    if (parser->http_major != 1 || has_ambiguous_length(parser) ||
        (is_1_1 && gateway__fields_count(&request->headers, "host", NULL) != 1))
        return -1;
    gateway__fields_add(&request->headers, ":method", llhttp_method_name(parser->method));
    request->is_websocket = parser->upgrade && parser->method == HTTP_GET &&
                            has_header(request, "upgrade", "websocket") &&
                            has_header(request, "sec-websocket-version", "13") &&
                            gateway__header(request, "sec-websocket-key") != NULL;
    allow_bare_line_feeds(parser, false);
    parser->upgrade = 0; /* other upgrades are declined */
    http->is_last = !llhttp_should_keep_alive(parser);
    if (is_1_1 && has_header(request, "expect", "100-continue"))
        gateway__buffer_put_text(&http->connection->out, "HTTP/1.1 100 Continue\r\n\r\n");
    gateway__dispatch(request);
    return 0;
}

/* ---- Bodies ---------------------------------------------------------------------------------- */

static int on_body(llhttp_t *parser, const char *data, size_t len) {
    if (!request_of(parser)->is_websocket)
        gateway__request_put_body(request_of(parser), bytes_of(data, len));
    return 0;
}

static int on_end(llhttp_t *parser) {
    struct http1 *http = parser->data;
    http->is_parsed = true;
    http->has_request_line = false;
    if (!http->request->is_websocket)
        gateway__request_end_body(http->request);
    return HPE_PAUSED;
}

static void put_status(struct gateway__buffer *out, int status) {
    char line[64];
    snprintf(line, sizeof line, "HTTP/1.1 %d %s\r\n", status, gateway__http_reason(status));
    gateway__buffer_put_text(out, line);
}

static void respond_malformed(struct http1 *http, llhttp_errno_t error) {
    struct gateway__buffer *out = &http->connection->out;
    const struct gateway__request *request = http->request;
    if (request != NULL && request->response.has_begun)
        return;
    put_status(out, request != NULL && request->headers.len > GATEWAY__HEAD_BYTES_MAX ? 431 : 400);
    gateway__buffer_put_text(out, "Content-Type: " GATEWAY__TEXT "\r\nConnection: close\r\n\r\n");
    gateway__buffer_put_text(out,
                             error == HPE_CB_HEADERS_COMPLETE
                                 ? "the request needs HTTP/1.x, one Host and an unambiguous length"
                                 : llhttp_get_error_reason(&http->parser));
    gateway__buffer_put_text(out, "\n");
}

/* llhttp 9.2 needs a CR at the end of the request line, whatever it is told to allow. */
static llhttp_errno_t execute(struct http1 *http, const char *data, size_t len) {
    llhttp_errno_t error = HPE_OK;
    for (; len > 0 && !http->has_request_line && error == HPE_OK; data++, len--) {
        bool is_end = *data == '\n';
        error = is_end && !http->is_after_cr ? llhttp_execute(&http->parser, "\r\n", 2)
                                             : llhttp_execute(&http->parser, data, 1);
        http->is_after_cr = *data == '\r';
        http->has_request_line = is_end && http->request != NULL;
    }
    return error == HPE_OK ? llhttp_execute(&http->parser, data, len) : error;
}

/* False: the request is malformed. */
static bool parse(struct http1 *http) {
    struct gateway__buffer *in = &http->connection->in;
    const char *data = (const char *)gateway__buffer_bytes(in).data;
    bool is_wanted = http->request != NULL ? gateway__request_wants_body(http->request)
                                           : http->connection->out.len < GATEWAY__BUFFER_BYTES;
    if (in->len == 0 || http->is_parsed || !is_wanted)
        return true;
    llhttp_errno_t error = execute(http, data, in->len);
    if (error != HPE_OK && error != HPE_PAUSED) {
        respond_malformed(http, error);
        return false;
    }
    gateway__buffer_drop(in, error == HPE_OK
                                 ? in->len
                                 : (size_t)(llhttp_get_error_pos(&http->parser) - data));
    return true;
}

/* ---- Responses ------------------------------------------------------------------------------- */

void gateway__http1_put_headers(struct gateway__buffer *out, const struct gateway__buffer *fields) {
    for (struct gateway__field field = {0}; gateway__fields_next(fields, &field);) {
        if (field.name[0] == ':')
            continue;
        gateway__buffer_put_text(out, field.name);
        gateway__buffer_put_text(out, ": ");
        gateway__buffer_put_text(out, field.value);
        gateway__buffer_put_text(out, "\r\n");
    }
    gateway__buffer_put_text(out, "\r\n");
}

static bool is_chunked(const struct http1 *http) {
    return http->request->response.is_stream && http->parser.http_minor > 0;
}

static void send_head(struct http1 *http) {
    struct gateway__response *response = &http->request->response;
    http->is_last |= http->connection->is_draining || http->connection->gateway->is_dismissing ||
                     (response->is_stream && !is_chunked(http));
    if (is_chunked(http))
        gateway__fields_add(&response->headers, "Transfer-Encoding", "chunked");
    if (http->is_last || http->parser.http_minor == 0)
        gateway__fields_add(&response->headers, "Connection",
                            http->is_last ? "close" : "keep-alive");
    put_status(&http->connection->out, response->status);
    gateway__http1_put_headers(&http->connection->out, &response->headers);
    response->has_begun = true;
}

static void send_body(struct http1 *http) {
    struct gateway__buffer *body = &http->request->response.body;
    struct gateway__buffer *out = &http->connection->out;
    if (is_chunked(http) && !http->is_in_chunk) {
        char line[24];
        snprintf(line, sizeof line, "%zx\r\n", body->len);
        gateway__buffer_put_text(out, line);
    }
    gateway__buffer_move(body, out, GATEWAY__BUFFER_BYTES);
    http->is_in_chunk = body->len > 0;
    if (is_chunked(http) && !http->is_in_chunk)
        gateway__buffer_put_text(out, "\r\n");
    gateway__request_on_sent(http->request);
}

/* False: no request may follow. */
static bool end_request(struct http1 *http) {
    bool may_go_on = http->is_parsed && !http->is_last;
    if (is_chunked(http))
        gateway__buffer_put_text(&http->connection->out, "0\r\n\r\n");
    gateway__request_free(http->request);
    http->request = NULL;
    http->is_parsed = false;
    llhttp_reset(&http->parser);
    gateway__connection_schedule(http->connection);
    return may_go_on;
}

/* A client that has hung up still gets a response that is ready, but its call is cancelled. */
static bool is_abandoned(const struct http1 *http) {
    const struct gateway__connection *connection = http->connection;
    if (connection->has_read_all && connection->in.len == 0 && !http->is_parsed)
        return true;
    if (http->request == NULL)
        return connection->is_draining;
    return connection->has_hung_up && http->request->call.backend != NULL;
}

static bool respond(struct http1 *http) {
    const struct gateway__response *response = &http->request->response;
    if (!response->has_begun)
        send_head(http);
    if (response->body.len > 0 && http->connection->out.len < GATEWAY__BUFFER_BYTES)
        send_body(http);
    if (response->is_complete && response->body.len == 0 &&
        (http->is_parsed || response->is_stream))
        return end_request(http);
    return true;
}

/* ---- The protocol ---------------------------------------------------------------------------- */

static bool step(struct gateway__connection *connection) {
    struct http1 *http = connection->state;
    if (!parse(http))
        return false;
    struct gateway__request *request = http->request;
    if (request == NULL)
        return !is_abandoned(http);
    if (request->response.status != 0)
        return respond(http) && !is_abandoned(http);
    if (http->is_parsed && request->is_websocket)
        gateway__websocket_begin(request);
    else if (http->is_parsed && request->is_tunnel)
        gateway__tunnel_begin(request);
    else
        return !is_abandoned(http);
    return true;
}

static void close_protocol(struct gateway__connection *connection) {
    free(connection->state);
}

void gateway__http1_begin(struct gateway__connection *connection) {
    static const struct gateway__protocol protocol = {.step = step, .close = close_protocol};
    static const llhttp_settings_t settings = {
        .on_message_begin = on_begin,
        .on_url = on_value,
        .on_url_complete = on_text_end,
        .on_header_field = on_name,
        .on_header_field_complete = on_text_end,
        .on_header_value = on_value,
        .on_header_value_complete = on_text_end,
        .on_headers_complete = on_head_end,
        .on_body = on_body,
        .on_message_complete = on_end,
    };
    struct http1 *http = calloc(1, sizeof *http);
    CHECK(http != NULL);
    llhttp_init(&http->parser, HTTP_REQUEST, &settings);
    http->parser.data = http;
    http->connection = connection;
    gateway__connection_switch(connection, &protocol, http);
}
