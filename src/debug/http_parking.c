#include "debug/http_parking.h"

#include "os/clock.h"
#include "os/worker.h"

#include <civetweb_hooks.h>

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

/* Limit on parked connections, excluding streams. Beyond it, the oldest is closed. */
#define PARKED_MAX 64

/* The longest wait for a request's whole head, or for any progress of a response. */
#define SILENCE_MS_MAX 2000

/* Most requests follow their connection within this time, and are never parked. */
#define FIRST_BYTES_MS 2

/* The polling interval, and the longer one that applies while only streams are parked. */
#define ROUND_MS 10
#define STREAM_ROUND_MS 100

struct parked {
    TAILQ_ENTRY(parked) link;
    int fd;
    struct mg_context *web; /* takes the socket back once the request is in; NULL: responding */
    struct http_exchange exchange;
    size_t sent_bytes; /* how much of the exchange's output has been sent */
    uint64_t deadline_ms;
};

TAILQ_HEAD(parked_list, parked);

struct http_parking {
    const struct http_server_config *config;
    struct worker worker;
    bool is_stopped;             /* the worker's mutex guards this and `arrivals` */
    struct parked_list arrivals; /* the oldest first */
    struct parked_list parked;   /* used only by the parking thread */
    sem_t ended;                 /* posted when the parking thread has finished */
    atomic_uint stream_count;
};

/* ---- Sockets --------------------------------------------------------------------------------- */

static bool is_transient(int error) {
    return error == EAGAIN || error == EINTR;
}

/* Whether civetweb can read the request, or its failure, without waiting. */
static bool has_request(int fd) {
    char head[HTTP_HEAD_BYTES_MAX];
    ssize_t len = recv(fd, head, sizeof head, MSG_PEEK | MSG_DONTWAIT);
    if (len <= 0)
        return len == 0 || !is_transient(errno);
    size_t first = 0; /* empty lines before a request are skipped */
    while (first < (size_t)len && (head[first] == '\r' || head[first] == '\n'))
        first++;
    if (first < (size_t)len && iscntrl((unsigned char)head[first]))
        return true; /* no HTTP, but TLS for example. Its client would wait for a response */
    return len == sizeof head || memmem(head + first, (size_t)len - first, "\n\r\n", 3) ||
           memmem(head + first, (size_t)len - first, "\n\n", 2);
}

/* False: nothing more will be sent, as the response is complete or the client is gone. */
static bool send_some(struct parked *parked) {
    struct http_output *output = &parked->exchange.output;
    if (output->is_broken)
        return false;
    if (output->len > 0) {
        ssize_t len = send(parked->fd, output->data + parked->sent_bytes,
                           output->len - parked->sent_bytes, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (len < 0)
            return is_transient(errno);
        parked->sent_bytes += (size_t)len;
    }
    parked->deadline_ms = clock_ms() + SILENCE_MS_MAX;
    if (parked->sent_bytes == output->len) {
        free(output->data);
        *output = (struct http_output){0};
        parked->sent_bytes = 0;
    }
    return output->len > 0 || parked->exchange.stream;
}

static void release(struct http_parking *parking, struct http_exchange *exchange) {
    if (exchange->stream)
        atomic_fetch_sub(&parking->stream_count, 1);
    free(exchange->stream);
    free(exchange->output.data);
}

/* ---- The thread ------------------------------------------------------------------------------ */

static void drop(struct http_parking *parking, struct parked *parked) {
    TAILQ_REMOVE(&parking->parked, parked, link);
    if (parked->fd >= 0) {
        /* Unread bytes would turn the close into a reset. A failure concerns only the client. */
        (void)recv(parked->fd, NULL, HTTP_HEAD_BYTES_MAX, MSG_TRUNC | MSG_DONTWAIT);
        (void)close(parked->fd);
    }
    release(parking, &parked->exchange);
    free(parked);
}

/* Serves one parked connection. False: it is finished, and can be dropped. */
static bool attend(const struct http_parking *parking, struct parked *parked) {
    struct http_exchange *exchange = &parked->exchange;
    if (parked->web && has_request(parked->fd)) {
        mg_give_socket(parked->web, parked->fd);
        parked->fd = -1;
        return false;
    }
    if (exchange->stream && exchange->output.len == 0)
        parking->config->on_stream(parking->config->context, exchange, exchange->stream);
    return (parked->web || send_some(parked)) && clock_ms() < parked->deadline_ms;
}

/* Returns when the next round is due. */
static uint64_t attend_all(struct http_parking *parking) {
    size_t count = 0;
    struct parked *older = NULL;
    for (struct parked *parked = TAILQ_LAST(&parking->parked, parked_list); parked;
         parked = older) {
        older = TAILQ_PREV(parked, parked_list, link);
        if (!attend(parking, parked) || (!parked->exchange.stream && ++count > PARKED_MAX))
            drop(parking, parked);
    }
    if (TAILQ_EMPTY(&parking->parked))
        return UINT64_MAX;
    return clock_ms() + (count > 0 ? ROUND_MS : STREAM_ROUND_MS);
}

static void *run(void *context) {
    struct http_parking *parking = context;
    worker_lock(&parking->worker);
    while (!parking->is_stopped) {
        TAILQ_CONCAT(&parking->parked, &parking->arrivals, link);
        worker_unlock(&parking->worker);
        uint64_t next_at_ms = attend_all(parking);
        worker_lock(&parking->worker);
        if (TAILQ_EMPTY(&parking->arrivals) && !parking->is_stopped)
            (void)worker_wait_until(&parking->worker, next_at_ms); /* a round follows either way */
    }
    worker_unlock(&parking->worker);
    CHECK(sem_post(&parking->ended) == 0);
    return NULL;
}

/* ---- On civetweb's workers ------------------------------------------------------------------- */

/* Returns false if memory or file descriptors ran out. civetweb then keeps the connection. */
static bool park(struct http_parking *parking, const struct mg_connection *connection,
                 const struct parked *state) {
    struct parked *parked = malloc(sizeof *parked);
    int fd = parked ? mg_take_socket(connection) : -1;
    if (fd < 0) {
        free(parked);
        return false;
    }
    *parked = *state;
    parked->fd = fd;
    parked->exchange.request = NULL;
    parked->deadline_ms = clock_ms() + SILENCE_MS_MAX;
    worker_lock(&parking->worker);
    TAILQ_INSERT_TAIL(&parking->arrivals, parked, link);
    worker_unlock_and_wake(&parking->worker);
    return true;
}

void http__parking_await_request(struct http_parking *parking,
                                 const struct mg_connection *connection) {
    struct pollfd readable = {.fd = mg_socket_of(connection), .events = POLLIN};
    (void)poll(&readable, 1, FIRST_BYTES_MS); /* has_request() checks the outcome */
    if (!has_request(readable.fd))            /* if parking fails, the worker waits */
        (void)park(parking, connection, &(struct parked){.web = mg_get_context(connection)});
}

bool http__parking_add_stream(struct http_parking *parking) {
    if (atomic_fetch_add(&parking->stream_count, 1) < HTTP_STREAMS_MAX)
        return true;
    atomic_fetch_sub(&parking->stream_count, 1);
    return false;
}

void http__parking_send(struct http_parking *parking, const struct mg_connection *connection,
                        struct http_exchange *exchange) {
    struct parked state = {.fd = mg_socket_of(connection), .exchange = *exchange};
    if (!send_some(&state) || !park(parking, connection, &state))
        release(parking, &state.exchange);
}

/* ---- Start and stop -------------------------------------------------------------------------- */

struct http_parking *http__parking_new(const struct http_server_config *config) {
    struct http_parking *parking = calloc(1, sizeof *parking);
    CHECK(parking != NULL);
    parking->config = config;
    TAILQ_INIT(&parking->arrivals);
    TAILQ_INIT(&parking->parked);
    CHECK(sem_init(&parking->ended, 0, 0) == 0);
    worker_start(&parking->worker, "http-parking", run, parking);
    return parking;
}

void http__parking_stop(struct http_parking *parking) {
    worker_lock(&parking->worker);
    parking->is_stopped = true;
    worker_unlock_and_wake(&parking->worker);
    while (sem_wait(&parking->ended) != 0)
        continue; /* a signal came */
}

void http__parking_free(struct http_parking *parking) {
    worker_stop(&parking->worker);
    CHECK(sem_destroy(&parking->ended) == 0);
    TAILQ_CONCAT(&parking->parked, &parking->arrivals, link);
    for (struct parked *parked = TAILQ_FIRST(&parking->parked), *next; parked; parked = next) {
        next = TAILQ_NEXT(parked, link);
        drop(parking, parked);
    }
    free(parking);
}
