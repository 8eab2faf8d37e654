#include "gateway/connection.h"

#include "base/container.h"
#include "gateway/request.h"
#include "gateway/tls.h"
#include "rpc/server/in_process.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* Timeout for a client that sends no request, or reads nothing of a response. */
#define IDLE_MS_MAX 75000

/* Closing a socket with unread data resets it, and the client may lose the response. So what the
 * client still sends is dropped for this long. */
#define LINGER_MS 2000

/* A stranger has this long to send a request and read its refusal. */
#define REFUSED_MS 5000

/* Limit on unsent bytes in the kernel. With megabytes queued, a slow reader would look stalled. */
#define UNSENT_BYTES_MAX (128 * 1024)

/* ---- Reading and writing --------------------------------------------------------------------- */

static void fill(struct gateway__connection *connection) {
    uint8_t data[GATEWAY__BUFFER_BYTES];
    while (connection->is_readable && connection->in.len < GATEWAY__BUFFER_BYTES) {
        size_t room = sizeof data - connection->in.len;
        ssize_t len = connection->tls != NULL ? gateway__tls_read(connection->tls, data, room)
                                              : recv(connection->fd, data, room, 0);
        connection->is_readable = len > 0;
        if (len > 0) {
            gateway__buffer_put(&connection->in, bytes_of(data, (size_t)len));
            connection->heard_at_ms = connection->gateway->now_ms;
        } else if (len == 0 || errno != EAGAIN) {
            connection->has_hung_up = connection->has_read_all = true;
        }
    }
}

/* True: something was sent. */
static bool flush(struct gateway__connection *connection) {
    size_t len_before = connection->out.len;
    while (connection->out.len > 0) {
        struct bytes data = gateway__buffer_bytes(&connection->out);
        ssize_t len = connection->tls != NULL
                          ? gateway__tls_write(connection->tls, data)
                          : send(connection->fd, data.data, data.len, MSG_NOSIGNAL);
        if (len <= 0) {
            connection->is_broken |= len == 0 || errno != EAGAIN;
            break;
        }
        gateway__buffer_drop(&connection->out, (size_t)len);
        connection->active_at_ms = connection->gateway->now_ms;
    }
    return connection->out.len < len_before;
}

/* ---- Closing --------------------------------------------------------------------------------- */

static void end_protocol(struct gateway__connection *connection) {
    gateway__connection_switch(connection, NULL, NULL);
    while (!LIST_EMPTY(&connection->requests))
        gateway__request_free(LIST_FIRST(&connection->requests));
}

static void shut_down(struct gateway__connection *connection) {
    gateway__tls_close(connection->tls);
    connection->tls = NULL;
    (void)shutdown(connection->fd, SHUT_WR); /* fails if the other side is gone */
    connection->is_shut_down = true;
    connection->active_at_ms = connection->gateway->now_ms;
}

static void connection_free(struct gateway__connection *connection) {
    struct gateway *gateway = connection->gateway;
    end_protocol(connection);
    gateway__unschedule(gateway, &connection->task);
    LIST_REMOVE(connection, link);
    gateway->client_count -= connection->listener != NULL;
    gateway__tls_close(connection->tls);
    /* close() alone would leave the socket in epoll while the listener holds a duplicate. */
    (void)epoll_ctl(gateway->epoll, EPOLL_CTL_DEL, connection->fd, NULL);
    close(connection->fd);
    gateway__buffer_clear(&connection->in);
    gateway__buffer_clear(&connection->out);
    free(connection);
}

void gateway__connection_drain(struct gateway__connection *connection) {
    connection->is_draining = true;
    gateway__connection_schedule(connection);
}

void gateway__connection_break(struct gateway__connection *connection) {
    connection->is_broken = true;
    gateway__connection_schedule(connection);
}

void gateway__connection_check_timeouts(struct gateway__connection *connection) {
    uint64_t now_ms = connection->gateway->now_ms;
    struct gateway__request *request;
    if (connection->refused_until_ms != 0 && now_ms >= connection->refused_until_ms)
        gateway__connection_break(connection);
    LIST_FOREACH (request, &connection->requests, link)
        gateway__request_check_timeout(request);
    if (!LIST_EMPTY(&connection->requests) &&
        now_ms >= connection->heard_at_ms + connection->gateway->config.keepalive_ms)
        gateway__connection_schedule(connection); /* its protocol may ping */
    bool is_in_use = connection->listener == NULL || !LIST_EMPTY(&connection->requests);
    if (is_in_use && connection->out.len == 0)
        connection->active_at_ms = now_ms;
    if (now_ms < connection->active_at_ms + (connection->is_shut_down ? LINGER_MS : IDLE_MS_MAX))
        return;
    if (connection->is_draining || connection->is_shut_down)
        gateway__connection_break(connection);
    else
        gateway__connection_drain(connection);
}

/* ---- Running --------------------------------------------------------------------------------- */

static void step(struct gateway__connection *connection) {
    fill(connection);
    if (connection->protocol == NULL)
        gateway__buffer_clear(&connection->in);
    else if (!connection->protocol->step(connection))
        end_protocol(connection);
    bool has_sent = flush(connection);
    if (connection->protocol == NULL && connection->out.len == 0 && !connection->is_shut_down)
        shut_down(connection);
    if (has_sent || (connection->is_readable && connection->in.len < GATEWAY__BUFFER_BYTES))
        gateway__connection_schedule(connection);
}

static void run(struct gateway__task *task) {
    struct gateway__connection *connection = CONTAINER_OF(task, struct gateway__connection, task);
    if (!connection->is_broken)
        step(connection);
    bool may_linger = connection->listener != NULL && !connection->has_read_all &&
                      (!connection->is_draining || connection->refused_until_ms != 0);
    if (connection->is_broken || (connection->is_shut_down && !may_linger))
        connection_free(connection);
}

void gateway__connection_schedule(struct gateway__connection *connection) {
    gateway__schedule(connection->gateway, &connection->task);
}

void gateway__connection_on_events(struct gateway__connection *connection, uint32_t epoll_events) {
    /* Retry reading on any event: a TLS read may be waiting for a writable socket. */
    connection->is_readable = !connection->has_read_all;
    connection->has_hung_up |= (epoll_events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    gateway__connection_schedule(connection);
}

void gateway__connection_switch(struct gateway__connection *connection,
                                const struct gateway__protocol *protocol, void *state) {
    if (connection->state != NULL)
        connection->protocol->close(connection);
    connection->protocol = protocol;
    connection->state = state;
    gateway__connection_schedule(connection);
}

/* ---- Opening --------------------------------------------------------------------------------- */

struct gateway__connection *gateway__connection_new(struct gateway *gateway, int fd,
                                                    const struct gateway__protocol *protocol,
                                                    void *state) {
    struct gateway__connection *connection = malloc(sizeof *connection);
    CHECK(connection != NULL);
    *connection = (struct gateway__connection){.task.run = run,
                                               .gateway = gateway,
                                               .fd = fd,
                                               .protocol = protocol,
                                               .state = state,
                                               .active_at_ms = gateway->now_ms};
    LIST_INSERT_HEAD(&gateway->connections, connection, link);
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET,
                                .data.ptr = connection};
    if (epoll_ctl(gateway->epoll, EPOLL_CTL_ADD, fd, &event) != 0)
        gateway__connection_break(connection);
    return connection;
}

/* Decides by the first bytes, not by ALPN: some clients offer HTTP/2 and then speak HTTP/1.1. */
static bool choose_protocol(struct gateway__connection *connection) {
    const struct bytes preface = bytes_of_text("PRI * HTTP/2");
    const struct bytes first = gateway__buffer_bytes(&connection->in);
    if (memcmp(first.data, preface.data, least(first.len, preface.len)) != 0)
        gateway__http1_begin(connection);
    else if (first.len >= preface.len)
        gateway__http2_begin(connection);
    else
        return !connection->has_read_all && !connection->is_draining;
    return true;
}

static void set_option(int fd, int level, int name, int value) {
    (void)setsockopt(fd, level, name, &value, sizeof value); /* no option is essential */
}

/* Sets `connection->host`, which stays empty if the client has disconnected. */
static void find_host(struct gateway__connection *connection) {
    struct sockaddr_storage address;
    socklen_t len = sizeof address;
    if (getpeername(connection->fd, (struct sockaddr *)&address, &len) == 0)
        (void)getnameinfo((struct sockaddr *)&address, len, connection->host,
                          sizeof connection->host, NULL, 0, NI_NUMERICHOST);
}

void gateway__connection_accept(struct gateway_listener *listener, int fd, bool has_tls) {
    static const struct gateway__protocol undecided = {.step = choose_protocol};
    struct gateway__connection *connection =
        gateway__connection_new(listener->gateway, fd, &undecided, NULL);
    connection->listener = &listener->config;
    connection->client = rpc_client_of_socket(fd);
    if (rpc_client_is_refused(connection->client))
        connection->refused_until_ms = listener->gateway->now_ms + REFUSED_MS;
    listener->gateway->client_count++;
    find_host(connection);
    set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, UNSENT_BYTES_MAX);
    set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    int keepalive_s = (int)(listener->gateway->config.keepalive_ms / 1000);
    set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, keepalive_s);
    set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, keepalive_s);
    if (!has_tls)
        return;
    connection->tls = gateway__tls_accept(&listener->config, fd);
    if (connection->tls == NULL)
        gateway__connection_break(connection);
}
