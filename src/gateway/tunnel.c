/* Forwards one HTTP/1.1 request to the debug server, and relays the response until the server
 * disconnects. Each connection's `state` is the other connection, or NULL once that has closed. */
#include "gateway/request.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

static bool step_client(struct gateway__connection *client) {
    struct gateway__connection *server = client->state;
    gateway__buffer_clear(&client->in);
    if (server != NULL && server->in.len > 0 && client->out.len < GATEWAY__BUFFER_BYTES) {
        gateway__buffer_move(&server->in, &client->out, SIZE_MAX);
        gateway__connection_schedule(server);
    }
    return server != NULL && !client->is_draining;
}

static bool step_server(struct gateway__connection *server) {
    struct gateway__connection *client = server->state;
    if (client == NULL)
        return false;
    gateway__connection_schedule(client);
    return server->in.len > 0 || !server->has_read_all;
}

static void close_side(struct gateway__connection *connection) {
    struct gateway__connection *other = connection->state;
    other->state = NULL;
    gateway__connection_schedule(other);
}

/* Starts a non-blocking connect. Returns the socket, or -1 on an immediate failure. */
static int connect_to(uint16_t port) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(port),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (const struct sockaddr *)&address, sizeof address) == 0 ||
        errno == EINPROGRESS)
        return fd;
    close(fd);
    return -1;
}

void gateway__tunnel_begin(struct gateway__request *request) {
    static const struct gateway__protocol to_client = {.step = step_client, .close = close_side};
    static const struct gateway__protocol to_server = {.step = step_server, .close = close_side};
    int fd = connect_to(request->gateway->config.debug_port);
    if (fd < 0) {
        gateway__respond_text(request, 503, "the debug server cannot be reached\n");
        return;
    }
    struct gateway__connection *server =
        gateway__connection_new(request->gateway, fd, &to_server, request->connection);
    gateway__buffer_put_text(&server->out, gateway__has_verb(request, "HEAD") ? "HEAD " : "GET ");
    gateway__buffer_put_text(&server->out, gateway__header(request, ":path"));
    gateway__buffer_put_text(&server->out, " HTTP/1.1\r\n");
    gateway__http1_put_headers(&server->out, &request->headers);
    gateway__connection_switch(request->connection, &to_client, server);
}
