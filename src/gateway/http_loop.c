/* The room's thread: it runs libmicrohttpd, and waits for everything at once: connections, calls
 * that have brought something, and clients that hang up. */
#include "gateway/internal.h"

#include "os/clock.h"
#include "os/thread.h"
#include "rpc/server/server.h"

#include <microhttpd.h>

#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define EVENTS_MAX 64

/* How long a stop waits for answers to leave. */
#define STOP_MS_MAX 1000

/* ---- Connections ----------------------------------------------------------------------------- */

static void wake(struct gateway *gateway) {
    static const uint64_t one = 1;
    CHECK(write(gateway->wake, &one, sizeof one) == sizeof one);
}

void gateway_take(void *context, int fd) {
    struct gateway *gateway = context;
    pthread_mutex_lock(&gateway->lock);
    bool is_taken = !gateway->is_stopping;
    if (is_taken && gateway->connection_count == gateway->connection_capacity) {
        gateway->connection_capacity = 2 * gateway->connection_capacity + 16;
        gateway->connections = realloc(gateway->connections,
                                       gateway->connection_capacity * sizeof *gateway->connections);
        CHECK(gateway->connections != NULL);
    }
    if (is_taken)
        gateway->connections[gateway->connection_count++] = fd;
    pthread_mutex_unlock(&gateway->lock);
    if (is_taken)
        wake(gateway);
    else
        close(fd);
}

static void serve(struct gateway *gateway, int fd) {
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof address;
    if (getpeername(fd, (struct sockaddr *)&address, &len) != 0)
        close(fd);
    else /* on failure it closes it */
        (void)MHD_add_connection(gateway->daemon, fd, (const struct sockaddr *)&address, len);
}

/* True: the room is to stop. */
static bool serve_new(struct gateway *gateway) {
    uint64_t count;
    (void)!read(gateway->wake, &count, sizeof count); /* whether it was woken or not */
    pthread_mutex_lock(&gateway->lock);
    int *connections = gateway->connections;
    size_t connection_count = gateway->connection_count;
    bool is_stopping = gateway->is_stopping;
    gateway->connections = NULL;
    gateway->connection_count = gateway->connection_capacity = 0;
    pthread_mutex_unlock(&gateway->lock);
    for (size_t i = 0; i < connection_count; i++)
        serve(gateway, connections[i]);
    free(connections);
    return is_stopping;
}

/* ---- The thread ------------------------------------------------------------------------------ */

static void take_events(struct gateway *gateway) {
    struct rpc_json_event event;
    while (rpc_json_next(gateway->client, &event))
        gateway__on_event(&event);
}

/* Milliseconds, at most `max`; -1: for ever. */
static int wait_of(struct gateway *gateway, int max) {
    MHD_UNSIGNED_LONG_LONG timeout_ms = 0;
    if (MHD_get_timeout(gateway->daemon, &timeout_ms) != MHD_YES)
        return max;
    int wait_ms = timeout_ms < INT32_MAX ? (int)timeout_ms : INT32_MAX;
    return max >= 0 && max < wait_ms ? max : wait_ms;
}

/* The events of waiting clients come with their request; the others only wake. */
static void run_once(struct gateway *gateway, int max_ms) {
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(gateway->epoll, events, EVENTS_MAX, wait_of(gateway, max_ms));
    for (int i = 0; i < count; i++)
        if (events[i].data.ptr != NULL)
            gateway__hang_up(events[i].data.ptr);
    take_events(gateway);
    (void)MHD_run(gateway->daemon);
    rpc_server_set_http_bytes(gateway->config.server, gateway__memory(gateway));
}

/* Answers that are about to come may leave; watches and their like are ended. */
static void wind_up(struct gateway *gateway) {
    struct gateway__request *request;
    uint64_t until_ms = clock_ms() + STOP_MS_MAX;
    while (!LIST_EMPTY(&gateway->requests) && clock_ms() < until_ms)
        run_once(gateway, 10);
    gateway->is_closing = true;
    LIST_FOREACH (request, &gateway->requests, link)
        gateway__hang_up(request);
    (void)MHD_run(gateway->daemon);
    MHD_stop_daemon(gateway->daemon);
    while (!LIST_EMPTY(&gateway->requests)) { /* their calls are cancelled */
        struct epoll_event event;
        (void)epoll_wait(gateway->epoll, &event, 1, 10);
        take_events(gateway);
    }
}

static void *run(void *argument) {
    struct gateway *gateway = argument;
    while (!serve_new(gateway))
        run_once(gateway, -1);
    wind_up(gateway);
    return NULL;
}

/* ---- Start and stop -------------------------------------------------------------------------- */

static void watch(struct gateway *gateway, int fd) {
    struct epoll_event event = {.events = EPOLLIN};
    CHECK(epoll_ctl(gateway->epoll, EPOLL_CTL_ADD, fd, &event) == 0);
}

enum status gateway_new(const struct gateway_config *config, struct gateway **ret_gateway) {
    struct gateway *gateway = calloc(1, sizeof *gateway);
    CHECK(gateway != NULL);
    gateway->config = *config;
    gateway->daemon = gateway__http_new(gateway);
    if (gateway->daemon == NULL) {
        free(gateway);
        return STATUS_NO_MEMORY;
    }
    gateway->client = rpc_json_client_new(config->server);
    gateway->epoll = epoll_create1(EPOLL_CLOEXEC);
    gateway->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    CHECK(gateway->epoll >= 0 && gateway->wake >= 0);
    pthread_mutex_init(&gateway->lock, NULL);
    watch(gateway, gateway->wake);
    watch(gateway, rpc_json_descriptor(gateway->client));
    watch(gateway, MHD_get_daemon_info(gateway->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd);
    gateway->thread = thread_start("http", run, gateway);
    *ret_gateway = gateway;
    return STATUS_OK;
}

void gateway_stop(struct gateway *gateway) {
    if (gateway == NULL || gateway->has_stopped)
        return;
    pthread_mutex_lock(&gateway->lock);
    gateway->is_stopping = true;
    pthread_mutex_unlock(&gateway->lock);
    wake(gateway);
    CHECK(pthread_join(gateway->thread, NULL) == 0);
    gateway->has_stopped = true;
}

void gateway_free(struct gateway *gateway) {
    if (gateway == NULL)
        return;
    gateway_stop(gateway);
    rpc_json_client_free(gateway->client);
    pthread_mutex_destroy(&gateway->lock);
    close(gateway->wake);
    close(gateway->epoll);
    free(gateway);
}
