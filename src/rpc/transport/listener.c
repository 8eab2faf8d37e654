#include "rpc/transport/listener.h"

#include "base/address.h"
#include "os/clock.h"
#include "os/logger.h"
#include "os/thread.h"
#include "rpc/transport/connections.h"
#include "rpc/transport/handshakes.h"
#include "rpc/transport/socket_file.h"
#include "rpc/transport/tls_clients.h"

#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

/* Sockets that listen: a name may have several addresses. */
#define PORTS_MAX ((size_t)32)
#define EVENTS_MAX 64

/* A peer that does not acknowledge what it was sent is gone after this. Connections inherit it. */
#define UNACKNOWLEDGED_MS 10000

#define REFUSALS_LOGGED_EVERY_MS 10000

/* When even a refusal needs a descriptor more. */
#define RETRY_MS 10

/* While clients wait, the handshakes in progress are checked at this interval. */
#define HANDSHAKES_POLL_MS 2

/* A connection that has not said enough yet, or that waits for its TLS handshake. */
struct newcomer {
    TAILQ_ENTRY(newcomer) link; /* the longest here comes first */
    int fd;
    uint64_t until_ms; /* on clock_ms() */
    enum rpc__protocol protocol;
    bool is_queued;
};

struct rpc__listener {
    int ports[PORTS_MAX];
    size_t port_count;
    struct rpc__socket_file file;
    bool has_small_segments;
    int epoll;
    int stop;  /* an eventfd */
    int spare; /* a descriptor kept for what cannot be accepted otherwise */
    bool is_started;
    rpc__listener_take *take;
    void *context;
    pthread_t thread;
    TAILQ_HEAD(, newcomer) newcomers;
    size_t newcomer_count;
    TAILQ_HEAD(handshake_queue, newcomer) queue; /* these are no longer in `newcomers` */
    bool is_turn_of_newest;
    struct rpc__handshakes handshakes;
    uint8_t first[RPC__FIRST_BYTES_MAX];
    size_t first_len;
};

/* ---- Addresses ------------------------------------------------------------------------------- */

/* Every IPv6 path carries packets of 1,280 bytes, of which the IPv6 and TCP headers take 60. */
#define SMALL_SEGMENT_BYTES 1220

static void set_option(int fd, int level, int name, int value) {
    (void)setsockopt(fd, level, name, &value, sizeof value); /* absent: no matter */
}

/* The socket, or -1 and errno. */
static int listen_at(const struct rpc__listener *listener, const struct sockaddr *address,
                     socklen_t len) {
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, UNACKNOWLEDGED_MS);
    if (listener->has_small_segments)
        set_option(fd, IPPROTO_TCP, TCP_MAXSEG, SMALL_SEGMENT_BYTES);
    if (address->sa_family == AF_INET6)
        set_option(fd, IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (bind(fd, address, len) == 0 && listen(fd, SOMAXCONN) == 0)
        return fd;
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

static uint16_t port_of(int fd) {
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof address;
    CHECK(getsockname(fd, (struct sockaddr *)&address, &len) == 0);
    if (address.ss_family == AF_UNIX)
        return 0;
    return ntohs(address.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&address)->sin6_port
                                               : ((struct sockaddr_in *)&address)->sin_port);
}

/* All addresses of this host: those of IPv4 come in over IPv6, unless the host has none. */
static enum status listen_everywhere(struct rpc__listener *listener, uint16_t port) {
    const struct sockaddr_in6 all = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    const struct sockaddr_in all_v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = listen_at(listener, (const struct sockaddr *)&all, sizeof all);
    if (fd < 0 && (errno == EAFNOSUPPORT || errno == EADDRNOTAVAIL))
        fd = listen_at(listener, (const struct sockaddr *)&all_v4, sizeof all_v4);
    if (fd < 0)
        return errno == EADDRINUSE ? STATUS_BUSY : STATUS_INVALID;
    listener->ports[listener->port_count++] = fd;
    return STATUS_OK;
}

static void set_port(struct sockaddr *address, uint16_t port) {
    if (address->sa_family == AF_INET6)
        ((struct sockaddr_in6 *)address)->sin6_port = htons(port);
    else
        ((struct sockaddr_in *)address)->sin_port = htons(port);
}

/* One usable address will do, but none may be somebody else's. All get the same port. */
static enum status listen_at_all(struct rpc__listener *listener, const struct addrinfo *infos,
                                 uint16_t port) {
    enum status status = STATUS_INVALID;
    for (const struct addrinfo *info = infos; info; info = info->ai_next) {
        set_port(info->ai_addr, port);
        if (listener->port_count == PORTS_MAX)
            return STATUS_INVALID;
        int fd = listen_at(listener, info->ai_addr, info->ai_addrlen);
        if (fd < 0 && errno == EADDRINUSE)
            return STATUS_BUSY;
        if (fd < 0)
            continue;
        listener->ports[listener->port_count++] = fd;
        port = port_of(fd);
        status = STATUS_OK;
    }
    return status;
}

static enum status listen_at_text(struct rpc__listener *listener, const char *text) {
    static const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *infos = NULL;
    struct address address;
    if (!address_split(text, &address) || address.host[0] == '\0' ||
        listener->port_count == PORTS_MAX)
        return STATUS_INVALID;
    if (address_is_wildcard(&address))
        return listen_everywhere(listener, address.port);
    int error = getaddrinfo(address.host, NULL, &hints, &infos);
    if (error != 0 && strcmp(address.host, "localhost") == 0) /* a root without /etc/hosts */
        error = getaddrinfo("127.0.0.1", NULL, &hints, &infos);
    if (error != 0)
        return STATUS_INVALID;
    enum status status = listen_at_all(listener, infos, address.port);
    freeaddrinfo(infos);
    return status;
}

static enum status listen_at_each(struct rpc__listener *listener, const char *addresses) {
    enum status status = STATUS_OK;
    const char *path = address_socket_path(addresses);
    if (path != NULL) {
        status = rpc__socket_file_listen(&listener->file, path, &listener->ports[0]);
        listener->port_count = status == STATUS_OK;
        return status;
    }
    for (const char *rest = addresses; status == STATUS_OK && rest;) {
        char address[ADDRESS_BYTES_MAX];
        size_t len = strcspn(rest, ",");
        if (len >= sizeof address)
            return STATUS_INVALID;
        memcpy(address, rest, len);
        address[len] = '\0';
        status = listen_at_text(listener, address);
        rest = rest[len] == ',' ? rest + len + 1 : NULL;
    }
    return status;
}

/* ---- First bytes ----------------------------------------------------------------------------- */

/* Whether the connection that was last looked at begins with a TLS record. */
static bool is_tls(const struct rpc__listener *listener) {
    return listener->first[0] >= 20 && listener->first[0] <= 23;
}

/* False: the first record does not hold the random value of a ClientHello (RFC 8446, 4.1.2). Its
 * handshake could then be taken for that of another connection. */
static bool note_hello(int fd, struct bytes first) {
    enum { HANDSHAKE = 22, HEADER_BYTES = 5, RANDOM_AT = HEADER_BYTES + 4 + 2, RANDOM_BYTES = 32 };
    if (first.len < RANDOM_AT + RANDOM_BYTES || first.data[0] != HANDSHAKE ||
        HEADER_BYTES + (first.data[3] << 8 | first.data[4]) < RANDOM_AT + RANDOM_BYTES)
        return false;
    rpc__connection_note_hello(fd, bytes_of(first.data + RANDOM_AT, RANDOM_BYTES));
    return true;
}

/* What the connection speaks; RPC__PROTOCOL_OPEN: it has not said it yet. False: it has ended. */
static bool look(struct rpc__listener *listener, int fd, enum rpc__protocol *ret_protocol) {
    ssize_t len = recv(fd, listener->first, sizeof listener->first, MSG_PEEK | MSG_DONTWAIT);
    *ret_protocol = RPC__PROTOCOL_OPEN;
    if (len <= 0)
        return len < 0 && (errno == EAGAIN || errno == EINTR);
    listener->first_len = (size_t)len;
    struct bytes first = bytes_of(listener->first, listener->first_len);
    *ret_protocol = is_tls(listener) ? rpc__protocol_of_tls(first) : rpc__protocol_of(first);
    return !is_tls(listener) || *ret_protocol == RPC__PROTOCOL_OPEN || note_hello(fd, first);
}

static void unlist(struct rpc__listener *listener, struct newcomer *newcomer) {
    if (newcomer->is_queued) {
        TAILQ_REMOVE(&listener->queue, newcomer, link);
    } else {
        TAILQ_REMOVE(&listener->newcomers, newcomer, link);
        listener->newcomer_count--;
    }
}

static void turn_away(struct rpc__listener *listener, struct newcomer *newcomer) {
    /* close() alone would leave the socket in epoll while another thread holds a duplicate. */
    (void)epoll_ctl(listener->epoll, EPOLL_CTL_DEL, newcomer->fd, NULL);
    close(newcomer->fd); /* nobody has read from it */
    unlist(listener, newcomer);
    free(newcomer);
}

static void hand_on(struct rpc__listener *listener, struct newcomer *newcomer, bool has_tls) {
    CHECK(epoll_ctl(listener->epoll, EPOLL_CTL_DEL, newcomer->fd, NULL) == 0);
    unlist(listener, newcomer);
    listener->take(listener->context, newcomer->protocol, has_tls, newcomer->fd);
    free(newcomer);
}

/* It has said more, or has gone. What it said before it went can still be looked at: so its end is
 * told by the events alone. */
static void listen_to(struct rpc__listener *listener, struct newcomer *newcomer, uint32_t events) {
    bool has_ended = (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
    if (!look(listener, newcomer->fd, &newcomer->protocol) ||
        (has_ended && (newcomer->protocol == RPC__PROTOCOL_OPEN || is_tls(listener)))) {
        turn_away(listener, newcomer);
        return;
    }
    if (newcomer->protocol == RPC__PROTOCOL_OPEN || newcomer->is_queued)
        return;
    if (!rpc__protocol_is_hello_of_client(bytes_of(listener->first, listener->first_len))) {
        hand_on(listener, newcomer, is_tls(listener));
        return;
    }
    unlist(listener, newcomer);
    newcomer->is_queued = true;
    TAILQ_INSERT_TAIL(&listener->queue, newcomer, link);
}

/* The oldest and the newest client take turns. In a long queue, clients with a short timeout would
 * otherwise all be served just before they give up, and patient ones must not starve either. */
static void begin_handshakes(struct rpc__listener *listener) {
    while (!TAILQ_EMPTY(&listener->queue) &&
           rpc__handshakes_may_begin(&listener->handshakes, clock_ms(),
                                     (uint64_t)clock() / (CLOCKS_PER_SEC / 1000))) {
        struct newcomer *next = listener->is_turn_of_newest
                                    ? TAILQ_LAST(&listener->queue, handshake_queue)
                                    : TAILQ_FIRST(&listener->queue);
        listener->is_turn_of_newest = !listener->is_turn_of_newest;
        rpc__handshakes_begin(&listener->handshakes, rpc__connection_socket(next->fd));
        hand_on(listener, next, true);
    }
}

/* Each change of what it has said is one event, so that half a word does not wake us all the
 * time. */
static void welcome(struct rpc__listener *listener, int fd) {
    rpc__tls_clients_forget(fd);
    struct newcomer *newcomer = calloc(1, sizeof *newcomer);
    CHECK(newcomer != NULL);
    *newcomer = (struct newcomer){.fd = fd, .until_ms = clock_ms() + LISTENER_SILENCE_MS};
    TAILQ_INSERT_TAIL(&listener->newcomers, newcomer, link);
    listener->newcomer_count++;
    struct epoll_event event = {.events = EPOLLIN | EPOLLRDHUP | EPOLLET, .data.ptr = newcomer};
    if (epoll_ctl(listener->epoll, EPOLL_CTL_ADD, fd, &event) != 0)
        turn_away(listener, newcomer);
}

/* Not while events are handled: one of them may be about the newcomer that goes. */
static void turn_away_crowd(struct rpc__listener *listener) {
    struct node_connections connections;
    rpc_connections_read(&connections);
    while (listener->newcomer_count > connections.limit) {
        turn_away(listener, TAILQ_FIRST(&listener->newcomers));
        rpc__connections_closed();
    }
}

/* How long it may be until the next one has to go; -1: there is none. */
static int turn_away_silent(struct rpc__listener *listener) {
    uint64_t now_ms = clock_ms();
    struct newcomer *first;
    while ((first = TAILQ_FIRST(&listener->newcomers)) != NULL && first->until_ms <= now_ms)
        turn_away(listener, first);
    return first == NULL ? -1 : (int)(first->until_ms - now_ms);
}

/* ---- Accepting ------------------------------------------------------------------------------- */

static bool is_out_of_something(int error) {
    return error == EMFILE || error == ENFILE || error == ENOBUFS || error == ENOMEM;
}

static int accept_at(int port) {
    return accept4(port, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

/* Out of descriptors, a connection is accepted on the spare one and closed: its client knows at
 * once, and those that come later are heard. */
static void refuse(struct rpc__listener *listener, int port, int error) {
    log_every(REFUSALS_LOGGED_EVERY_MS, LOG_LEVEL_WARN, "connections are refused",
              log_text("reason", strerror(error)));
    if (listener->spare >= 0)
        close(listener->spare);
    int refused = accept_at(port);
    if (refused >= 0) {
        close(refused);
        rpc__connections_refused();
    } else if (is_out_of_something(errno)) {
        (void)poll(NULL, 0, RETRY_MS);
    }
    listener->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
}

/* One connection, if there is one: the others are reported again. What else accept(2) may say is
 * about a connection that is gone already. */
static void accept_one(struct rpc__listener *listener, int port) {
    int fd = accept_at(port);
    if (fd < 0 && is_out_of_something(errno))
        refuse(listener, port, errno);
    else if (fd >= 0 && !rpc__connection_enter(listener->context, fd))
        close(fd);
    else if (fd >= 0)
        welcome(listener, fd);
}

/* ---- The thread ------------------------------------------------------------------------------ */

/* The port that an event is about; NULL: it is about a newcomer. */
static int *port_of_event(struct rpc__listener *listener, const struct epoll_event *event) {
    for (size_t i = 0; i < listener->port_count; i++)
        if (event->data.ptr == &listener->ports[i])
            return &listener->ports[i];
    return NULL;
}

static void *run(void *argument) {
    struct rpc__listener *listener = argument;
    struct epoll_event events[EVENTS_MAX];
    for (;;) {
        turn_away_crowd(listener);
        int wait_ms = turn_away_silent(listener);
        begin_handshakes(listener);
        if (!TAILQ_EMPTY(&listener->queue))
            wait_ms = HANDSHAKES_POLL_MS;
        int count = epoll_wait(listener->epoll, events, EVENTS_MAX, wait_ms);
        for (int i = 0; i < count; i++) {
            if (events[i].data.ptr == &listener->stop)
                return NULL;
            int *port = port_of_event(listener, &events[i]);
            if (port != NULL)
                accept_one(listener, *port);
            else
                listen_to(listener, events[i].data.ptr, events[i].events);
        }
    }
}

static void watch(struct rpc__listener *listener, int *fd) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = fd};
    CHECK(epoll_ctl(listener->epoll, EPOLL_CTL_ADD, *fd, &event) == 0);
}

void rpc__listener_start(struct rpc__listener *listener, rpc__listener_take *take, void *context) {
    listener->take = take;
    listener->context = context;
    listener->epoll = epoll_create1(EPOLL_CLOEXEC);
    listener->stop = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    listener->spare = open("/dev/null", O_RDONLY | O_CLOEXEC);
    CHECK(listener->epoll >= 0 && listener->stop >= 0);
    watch(listener, &listener->stop);
    for (size_t i = 0; i < listener->port_count; i++)
        watch(listener, &listener->ports[i]);
    listener->is_started = true;
    listener->thread = thread_start("listener", run, listener);
}

enum status rpc__listener_new(const char *addresses, bool has_small_segments,
                              struct rpc__listener **ret_listener) {
    struct rpc__listener *listener = calloc(1, sizeof *listener);
    if (listener == NULL)
        return STATUS_NO_MEMORY;
    listener->has_small_segments = has_small_segments;
    TAILQ_INIT(&listener->newcomers);
    TAILQ_INIT(&listener->queue);
    enum status status = listen_at_each(listener, addresses);
    if (status == STATUS_OK)
        *ret_listener = listener;
    else
        rpc__listener_free(listener);
    return status;
}

int rpc__listener_port(const struct rpc__listener *listener) {
    return port_of(listener->ports[0]);
}

static void stop(struct rpc__listener *listener) {
    static const uint64_t one = 1;
    CHECK(write(listener->stop, &one, sizeof one) == sizeof one);
    CHECK(pthread_join(listener->thread, NULL) == 0);
    struct newcomer *newcomer;
    while ((newcomer = TAILQ_FIRST(&listener->newcomers)) != NULL)
        turn_away(listener, newcomer);
    while ((newcomer = TAILQ_FIRST(&listener->queue)) != NULL)
        turn_away(listener, newcomer);
    close(listener->epoll);
    close(listener->stop);
    if (listener->spare >= 0)
        close(listener->spare);
}

void rpc__listener_free(struct rpc__listener *listener) {
    if (listener == NULL)
        return;
    if (listener->is_started)
        stop(listener);
    rpc__socket_file_remove(&listener->file);
    for (size_t i = 0; i < listener->port_count; i++)
        close(listener->ports[i]);
    free(listener);
}
