/* The gateway's thread: waits for sockets, runs what is scheduled, and checks timeouts. */
#include "gateway/request.h"
#include "os/clock.h"
#include "os/thread.h"
#include "rpc/server/server.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define EVENTS_MAX 256

/* Limit on the tasks that run between two polls of the sockets. */
#define TASKS_MAX 256

#define SWEEP_MS 500

/* How long shutdown waits for responses to be sent. */
#define STOP_MS_MAX 1000

/* During shutdown, a connection stays open this long after its last response, because its client
 * may already have sent the next request. */
#define GRACE_MS 250

/* Polling interval while requests wait for memory, and during shutdown. */
#define RETRY_MS 10

/* ---- Tasks ----------------------------------------------------------------------------------- */

void gateway__schedule(struct gateway *gateway, struct gateway__task *task) {
    if (!task->is_scheduled)
        TAILQ_INSERT_TAIL(&gateway->tasks, task, link);
    task->is_scheduled = true;
}

void gateway__unschedule(struct gateway *gateway, struct gateway__task *task) {
    if (task->is_scheduled)
        TAILQ_REMOVE(&gateway->tasks, task, link);
    task->is_scheduled = false;
}

void gateway__run_tasks(struct gateway *gateway) {
    for (int i = 0; i < TASKS_MAX && !TAILQ_EMPTY(&gateway->tasks); i++) {
        struct gateway__task *task = TAILQ_FIRST(&gateway->tasks);
        gateway__unschedule(gateway, task);
        task->run(task);
    }
}

/* ---- New connections ------------------------------------------------------------------------- */

struct gateway__arrival {
    STAILQ_ENTRY(gateway__arrival) link;
    struct gateway_listener *listener;
    int fd;
    bool has_tls;
};

static void wake(struct gateway *gateway) {
    (void)eventfd_write(gateway->wake, 1); /* fails only if a wakeup is already pending */
}

void gateway_take(void *context, int fd, bool has_tls) {
    struct gateway_listener *listener = context;
    struct gateway *gateway = listener->gateway;
    pthread_mutex_lock(&gateway->lock);
    struct gateway__arrival *arrival = gateway->is_stopping ? NULL : malloc(sizeof *arrival);
    if (arrival != NULL) {
        *arrival = (struct gateway__arrival){.listener = listener, .fd = fd, .has_tls = has_tls};
        STAILQ_INSERT_TAIL(&gateway->arrivals, arrival, link);
        wake(gateway);
    } else {
        close(fd);
    }
    pthread_mutex_unlock(&gateway->lock);
}

/* Returns true if the gateway must stop. */
static bool accept_arrivals(struct gateway *gateway) {
    pthread_mutex_lock(&gateway->lock);
    struct gateway__arrival *next = STAILQ_FIRST(&gateway->arrivals);
    bool is_stopping = gateway->is_stopping;
    STAILQ_INIT(&gateway->arrivals);
    pthread_mutex_unlock(&gateway->lock);
    while (next != NULL) {
        struct gateway__arrival *arrival = next;
        next = STAILQ_NEXT(arrival, link);
        gateway__connection_accept(arrival->listener, arrival->fd, arrival->has_tls);
        free(arrival);
    }
    return is_stopping;
}

/* ---- The thread ------------------------------------------------------------------------------ */

static void for_each_connection(struct gateway *gateway,
                                void (*visit)(struct gateway__connection *connection)) {
    struct gateway__connection *connection;
    LIST_FOREACH (connection, &gateway->connections, link)
        visit(connection);
}

static void sweep(struct gateway *gateway) {
    for_each_connection(gateway, gateway__connection_check_timeouts);
    gateway->sweep_at_ms = gateway->now_ms + SWEEP_MS;
}

/* Resumes the requests whose memory is granted now. */
static void resume_waiting(struct gateway *gateway) {
    static const enum admission_class classes[] = {ADMISSION_HTTP_PAGES, ADMISSION_HTTP_LISTS,
                                                   ADMISSION_HTTP_UPLOADS};
    struct admission_reservation *granted;
    gateway->has_waiting_requests = false;
    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++) {
        while ((granted = admission_next(gateway->admission, classes[i], gateway->now_ms)) != NULL)
            gateway__request_schedule(granted->owner);
        gateway->has_waiting_requests |= admission_has_waiting(gateway->admission, classes[i]);
    }
}

static int wait_ms(const struct gateway *gateway) {
    if (!TAILQ_EMPTY(&gateway->tasks))
        return 0;
    if (gateway->has_waiting_requests || gateway->is_dismissing)
        return RETRY_MS;
    return gateway->client_count > 0 ? SWEEP_MS : -1;
}

static void run_once(struct gateway *gateway) {
    struct epoll_event events[EVENTS_MAX];
    eventfd_t wakes;
    int count = epoll_wait(gateway->epoll, events, EVENTS_MAX, wait_ms(gateway));
    gateway->now_ms = clock_ms();
    for (int i = 0; i < count; i++) {
        if (events[i].data.ptr != NULL)
            gateway__connection_on_events(events[i].data.ptr, events[i].events);
        else
            (void)eventfd_read(gateway->wake, &wakes); /* the counter's value is not needed */
    }
    gateway__run_tasks(gateway);
    if (gateway->now_ms >= gateway->sweep_at_ms)
        sweep(gateway);
    resume_waiting(gateway);
}

static void drain_if_silent(struct gateway__connection *connection) {
    if (connection->listener != NULL && !connection->is_draining &&
        connection->gateway->now_ms >= connection->active_at_ms + GRACE_MS)
        gateway__connection_drain(connection);
}

static void *run(void *argument) {
    struct gateway *gateway = argument;
    gateway->now_ms = clock_ms();
    while (!accept_arrivals(gateway))
        run_once(gateway);
    gateway->is_dismissing = true;
    for_each_connection(gateway, gateway__connection_schedule);
    while (gateway->client_count > 0 &&
           (gateway->close_at_ms == 0 || gateway->now_ms < gateway->close_at_ms)) {
        run_once(gateway);
        for_each_connection(gateway, drain_if_silent);
    }
    while (!LIST_EMPTY(&gateway->connections)) {
        for_each_connection(gateway, gateway__connection_break);
        gateway__run_tasks(gateway);
    }
    return NULL;
}

/* ---- Start and stop -------------------------------------------------------------------------- */

struct gateway *gateway_new(const struct gateway_config *config) {
    struct gateway *gateway = calloc(1, sizeof *gateway);
    CHECK(gateway != NULL);
    gateway->config = *config;
    gateway->admission = rpc_server_admission(config->server);
    gateway->json = rpc_json_new();
    TAILQ_INIT(&gateway->tasks);
    STAILQ_INIT(&gateway->arrivals);
    pthread_mutex_init(&gateway->lock, NULL);
    gateway->epoll = epoll_create1(EPOLL_CLOEXEC);
    gateway->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    struct epoll_event event = {.events = EPOLLIN};
    CHECK(epoll_ctl(gateway->epoll, EPOLL_CTL_ADD, gateway->wake, &event) == 0);
    gateway->thread = thread_start("http", run, gateway);
    return gateway;
}

struct gateway_listener *gateway_add_listener(struct gateway *gateway,
                                              const struct gateway_listener_config *config) {
    struct gateway_listener *listener = malloc(sizeof *listener);
    CHECK(listener != NULL);
    *listener = (struct gateway_listener){.gateway = gateway, .config = *config};
    SLIST_INSERT_HEAD(&gateway->listeners, listener, link);
    return listener;
}

bool gateway_dismiss(struct gateway *gateway) {
    pthread_mutex_lock(&gateway->lock);
    gateway->is_stopping = true;
    pthread_mutex_unlock(&gateway->lock);
    wake(gateway);
    return gateway->client_count > 0;
}

void gateway_stop(struct gateway *gateway) {
    if (gateway == NULL || gateway->has_stopped)
        return;
    gateway->close_at_ms = clock_ms() + STOP_MS_MAX;
    (void)gateway_dismiss(gateway); /* its thread ends when the connections are closed */
    CHECK(pthread_join(gateway->thread, NULL) == 0);
    gateway->has_stopped = true;
}

void gateway_free(struct gateway *gateway) {
    if (gateway == NULL)
        return;
    gateway_stop(gateway);
    while (!SLIST_EMPTY(&gateway->listeners)) {
        struct gateway_listener *listener = SLIST_FIRST(&gateway->listeners);
        SLIST_REMOVE_HEAD(&gateway->listeners, link);
        free(listener);
    }
    rpc_json_free(gateway->json);
    pthread_mutex_destroy(&gateway->lock);
    close(gateway->wake);
    close(gateway->epoll);
    free(gateway);
}
