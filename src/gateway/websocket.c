/* WebSocket (RFC 6455), by wslay: the client's messages are the body of one request, and each
 * message of the response is one text frame. */
#include "gateway/request.h"

#include <openssl/sha.h>
#include <wslay/wslay.h>

#include <stdlib.h>

/* RFC 6455, section 1.3. */
#define ACCEPT_SUFFIX "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

struct websocket {
    wslay_event_context_ptr events;
    struct gateway__connection *connection;
    struct gateway__request *request;
    bool is_in_data_frame;
    size_t unsent_bytes; /* of the frame that is being sent; 0: there is none */
};

/* ---- From the client ------------------------------------------------------------------------- */

static ssize_t would_block(wslay_event_context_ptr events) {
    wslay_event_set_error(events, WSLAY_ERR_WOULDBLOCK);
    return -1;
}

/* While the client does not read, or a long frame is being sent, its pings would pile up pongs. */
static ssize_t receive(wslay_event_context_ptr events, uint8_t *data, size_t capacity, int flags,
                       void *context) {
    (void)flags;
    struct websocket *socket = context;
    struct gateway__connection *connection = socket->connection;
    if (connection->in.len == 0 || connection->out.len >= GATEWAY__BUFFER_BYTES ||
        wslay_event_want_write(events) || !gateway__request_wants_body(socket->request))
        return would_block(events);
    return (ssize_t)gateway__buffer_read(&connection->in, data, capacity);
}

static void on_frame(wslay_event_context_ptr events,
                     const struct wslay_event_on_frame_recv_start_arg *frame, void *context) {
    (void)events;
    struct websocket *socket = context;
    struct gateway__request *request = socket->request;
    socket->is_in_data_frame = !wslay_is_ctrl_frame(frame->opcode);
    if (socket->is_in_data_frame)
        request->announced_bytes = frame->fin ? request->body.len + frame->payload_length : 0;
}

static void on_chunk(wslay_event_context_ptr events,
                     const struct wslay_event_on_frame_recv_chunk_arg *chunk, void *context) {
    (void)events;
    struct websocket *socket = context;
    if (socket->is_in_data_frame && !socket->request->is_body_complete)
        gateway__request_put_body(socket->request, bytes_of(chunk->data, chunk->data_length));
}

static void on_message(wslay_event_context_ptr events,
                       const struct wslay_event_on_msg_recv_arg *message, void *context) {
    (void)events;
    struct gateway__request *request = ((struct websocket *)context)->request;
    if (wslay_is_ctrl_frame(message->opcode))
        return;
    request->announced_bytes = 0;
    if (!request->method.sends_many)
        gateway__request_end_body(request);
}

/* ---- To the client --------------------------------------------------------------------------- */

static ssize_t send_bytes(wslay_event_context_ptr events, const uint8_t *data, size_t len,
                          int flags, void *context) {
    (void)flags;
    struct gateway__buffer *out = &((struct websocket *)context)->connection->out;
    if (out->len >= GATEWAY__BUFFER_BYTES)
        return would_block(events);
    gateway__buffer_put(out, bytes_of(data, len));
    return (ssize_t)len;
}

/* RFC 6455, section 5.2: an unfragmented text frame without a mask. */
static void put_frame_header(struct gateway__buffer *out, uint64_t payload_bytes) {
    enum { FINAL = 0x80, LENGTH_IN_2_BYTES = 126, LENGTH_IN_8_BYTES = 127 };
    uint8_t header[10] = {FINAL | WSLAY_TEXT_FRAME, (uint8_t)payload_bytes};
    size_t len = 2;
    if (payload_bytes > UINT16_MAX) {
        header[1] = LENGTH_IN_8_BYTES;
        len += 8;
    } else if (payload_bytes >= LENGTH_IN_2_BYTES) {
        header[1] = LENGTH_IN_2_BYTES;
        len += 2;
    }
    for (size_t i = len - 1; i >= 2; i--, payload_bytes >>= 8)
        header[i] = (uint8_t)payload_bytes;
    gateway__buffer_put(out, bytes_of(header, len));
}

static void begin_frame(struct websocket *socket) {
    struct gateway__response *response = &socket->request->response;
    const struct bytes text = gateway__buffer_bytes(&response->body);
    response->body.len -= text.data[text.len - 1] == '\n';
    socket->unsent_bytes =
        response->measured_bytes > 0 ? response->measured_bytes : response->body.len;
    put_frame_header(&socket->connection->out, socket->unsent_bytes);
}

/* etcd never fragments a message, and some clients take each frame for one. wslay would either
 * fragment it or copy all of it, so wslay sends only the control frames. */
static void send_body(struct websocket *socket) {
    struct gateway__response *response = &socket->request->response;
    struct gateway__buffer *out = &socket->connection->out;
    if (response->status == 0 || response->body.len == 0 || out->len >= GATEWAY__BUFFER_BYTES)
        return;
    if (socket->unsent_bytes == 0)
        begin_frame(socket);
    size_t len = gateway__buffer_move(&response->body, out, GATEWAY__BUFFER_BYTES);
    CHECK(len <= socket->unsent_bytes);
    socket->unsent_bytes -= len;
    gateway__request_on_sent(socket->request);
}

/* Returns false once the connection must be closed. */
static bool send_control_frames(struct websocket *socket) {
    const struct gateway__response *response = &socket->request->response;
    /* Queueing fails once the connection is closing. */
    if (response->is_complete && response->body.len == 0)
        (void)wslay_event_queue_close(socket->events, WSLAY_CODE_NORMAL_CLOSURE, NULL, 0);
    return wslay_event_send(socket->events) == 0 && !wslay_event_get_close_sent(socket->events);
}

/* ---- The protocol ---------------------------------------------------------------------------- */

/* Frames cannot overlap: control frames wait for the end of a text frame, and precede the next. */
static bool step(struct gateway__connection *connection) {
    struct websocket *socket = connection->state;
    if (wslay_event_recv(socket->events) != 0)
        return false;
    if (socket->unsent_bytes == 0 && !send_control_frames(socket))
        return false;
    if (socket->unsent_bytes > 0 || !wslay_event_want_write(socket->events))
        send_body(socket);
    return !connection->has_hung_up;
}

static void close_protocol(struct gateway__connection *connection) {
    struct websocket *socket = connection->state;
    wslay_event_context_free(socket->events);
    free(socket);
}

static void add_accept(struct gateway__request *request) {
    uint8_t digest[SHA_DIGEST_LENGTH] = {0};
    struct gateway__buffer text = {0};
    gateway__buffer_put_text(&text, gateway__header(request, "sec-websocket-key"));
    gateway__buffer_put_text(&text, ACCEPT_SUFFIX);
    SHA1(gateway__buffer_bytes(&text).data, text.len, digest);
    gateway__buffer_clear(&text);
    gateway__fields_add_binary(&request->response.headers, "Sec-WebSocket-Accept",
                               bytes_of(digest, sizeof digest));
}

/* For clients that cannot set headers, etcd takes the token as the subprotocols "Bearer, TOKEN". */
static void take_token(struct gateway__request *request) {
    const char *rest = gateway__after(gateway__header(request, "sec-websocket-protocol"), "Bearer");
    if (rest == NULL)
        return;
    struct gateway__buffer field = {0};
    gateway__fields_add(&field, "authorization", rest + strspn(rest, ", "));
    gateway__buffer_move(&field, &request->headers, SIZE_MAX);
    gateway__fields_add(&request->response.headers, "Sec-WebSocket-Protocol", "Bearer");
}

void gateway__websocket_begin(struct gateway__request *request) {
    static const struct gateway__protocol protocol = {.step = step, .close = close_protocol};
    static const struct wslay_event_callbacks callbacks = {
        .recv_callback = receive,
        .send_callback = send_bytes,
        .on_frame_recv_start_callback = on_frame,
        .on_frame_recv_chunk_callback = on_chunk,
        .on_msg_recv_callback = on_message,
    };
    struct gateway__connection *connection = request->connection;
    add_accept(request);
    take_token(request);
    gateway__buffer_put_text(&connection->out, "HTTP/1.1 101 Switching Protocols\r\n"
                                               "Upgrade: websocket\r\nConnection: Upgrade\r\n");
    gateway__http1_put_headers(&connection->out, &request->response.headers);
    struct websocket *socket = malloc(sizeof *socket);
    CHECK(socket != NULL);
    *socket = (struct websocket){.connection = connection, .request = request};
    CHECK(wslay_event_context_server_init(&socket->events, &callbacks, socket) == 0);
    wslay_event_config_set_no_buffering(socket->events, 1);
    gateway__connection_switch(connection, &protocol, socket);
}
