/* civetweb: our own build of it, with IPv6, without TLS, CGI and files. Connections are not kept
 * alive, and a body is read only if the handler asks for it. */
#include "debug/http_parking.h"

#include "base/bounds.h"

#include <civetweb_hooks.h>

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define WORKERS "10"

/* Workers that may be in a handler that waits. The others stay free for probes. */
#define WAITING_MAX 8

/* Only for a connection that could not be parked. */
#define REQUEST_TIMEOUT_MS "2000"

#define LISTEN_BYTES_MAX (ADDRESS_BYTES_MAX + 16)

struct http_server {
    struct http_server_config config; /* `address` is not valid after startup */
    struct mg_context *web;
    struct http_parking *parking;
    atomic_uint waiting_count;
    pthread_t starter;
    char reason[HTTP_REASON_BYTES_MAX]; /* civetweb's error message if startup failed */
};

/* ---- Callbacks ------------------------------------------------------------------------------- */

static struct http_server *server_of(const struct mg_connection *connection) {
    return mg_get_user_data(mg_get_context(connection));
}

static int on_connection(const struct mg_connection *connection, void **data) {
    (void)data;
    http__parking_await_request(server_of(connection)->parking, connection);
    return 0;
}

static void handle(struct http_server *server, struct http_exchange *exchange) {
    const struct http_server_config *config = &server->config;
    if (!config->may_wait || !config->may_wait(exchange)) {
        config->on_request(config->context, exchange);
        return;
    }
    if (atomic_fetch_add(&server->waiting_count, 1) < WAITING_MAX)
        config->on_request(config->context, exchange);
    else
        http_respond_text(exchange, 503, "too many such requests are in flight\n");
    atomic_fetch_sub(&server->waiting_count, 1);
}

static void finish(struct mg_connection *connection, struct http_exchange *exchange) {
    struct http_parking *parking = server_of(connection)->parking;
    if (exchange->stream && !http__parking_add_stream(parking)) {
        free(exchange->stream);
        exchange->stream = NULL;
        exchange->output.len = 0;
        http_respond_text(exchange, 503, "too many streams are open\n");
    }
    http__parking_send(parking, connection, exchange);
    /* Otherwise civetweb would read an unwanted request body, without a time limit. */
    mg_disable_connection_keep_alive(connection);
}

/* Gets every request before civetweb does. A nonzero result tells civetweb that it is handled. */
static int on_request(struct mg_connection *connection) {
    struct http_server *server = server_of(connection);
    struct http_exchange exchange = {.request = mg_get_request_info(connection),
                                     .connection = connection};
    if (http__is_allowed(exchange.request) ||
        (server->config.accepts_post && http_is_post(&exchange)))
        handle(server, &exchange);
    else
        http_respond_text(&exchange, 405, "only GET and HEAD are allowed\n");
    finish(connection, &exchange);
    return 1;
}

/* Responds to requests that civetweb rejects, such as malformed ones. Result 0 means handled. */
static int on_error(struct mg_connection *connection, int code, const char *reason) {
    struct http_exchange exchange = {.request = mg_get_request_info(connection)};
    (void)reason; /* may quote the request */
    http_respond_text(&exchange, code, "the request cannot be served\n");
    finish(connection, &exchange);
    return 0;
}

/* Keeps civetweb's first error during startup. Errors of single connections, which arrive on the
 * workers' threads, are ignored. */
static int on_message(const struct mg_connection *connection, const char *message) {
    struct http_server *server = server_of(connection);
    if (pthread_equal(pthread_self(), server->starter) && server->reason[0] == '\0')
        (void)snprintf(server->reason, sizeof server->reason, "%s", message); /* may be cut */
    return 1;
}

/* ---- Start and stop -------------------------------------------------------------------------- */

static struct mg_context *start_at(struct http_server *server, const char *host, const char *rest) {
    static const struct mg_callbacks callbacks = {
        .init_connection = on_connection,
        .begin_request = on_request,
        .http_error = on_error,
        .log_message = on_message,
    };
    char listen[LISTEN_BYTES_MAX];
    (void)snprintf(listen, sizeof listen, "%s%s", host, rest); /* no valid address is cut */
    /* clang-format off */
    const char *options[] = {
        "listening_ports", listen,
        "num_threads", WORKERS,
        "request_timeout_ms", REQUEST_TIMEOUT_MS,
        "enable_keep_alive", "no",
        "tcp_nodelay", "1",
        "decode_url", "no",
        NULL,
    };
    /* clang-format on */
    server->reason[0] = '\0';
    return mg_start(&callbacks, server, options);
}

/* In civetweb, "+8080" listens on both IPv6 and IPv4. That fails on a host without IPv6, where the
 * server falls back to IPv4 only. */
static struct mg_context *start(struct http_server *server, const char *address) {
    if (strncmp(address, "localhost:", strlen("localhost:")) == 0) /* needs no /etc/hosts */
        return start_at(server, "127.0.0.1", strchr(address, ':'));
    if (strncmp(address, "[::]:", strlen("[::]:")) != 0)
        return start_at(server, "", address);
    const char *port = address + strlen("[::]:");
    struct mg_context *web = start_at(server, "+", port);
    return web || !strstr(server->reason, "cannot create socket") ? web
                                                                  : start_at(server, "", port);
}

/* Derives a status from civetweb's error message, as civetweb gives no error code. */
static enum status explain(const char *reason, char ret_reason[static HTTP_REASON_BYTES_MAX]) {
    bool is_about_threads = strstr(reason, "thread") != NULL;
    (void)snprintf(ret_reason, HTTP_REASON_BYTES_MAX, "%s", /* may be cut */
                   is_about_threads
                       ? "cannot create a thread; raise the process limit (ulimit -u, --pids-limit)"
                       : reason);
    if (strstr(reason, strerror(EADDRINUSE)))
        return STATUS_BUSY;
    return strstr(reason, "port") || strstr(reason, "bind") ? STATUS_INVALID : STATUS_NO_MEMORY;
}

enum status http_server_new(const struct http_server_config *config,
                            char ret_reason[static HTTP_REASON_BYTES_MAX],
                            struct http_server **ret_server) {
    struct http_server *server = calloc(1, sizeof *server);
    CHECK(server != NULL);
    server->config = *config;
    server->starter = pthread_self();
    server->parking = http__parking_new(&server->config);
    mg_init_library(0);
    server->web = start(server, config->address);
    /* civetweb starts even if it cannot create all workers. Treat that as a failure. */
    if (!server->web || strstr(server->reason, "thread")) {
        enum status status = explain(server->reason, ret_reason);
        http_server_free(server);
        return status;
    }
    *ret_server = server;
    return STATUS_OK;
}

int http_server_port(const struct http_server *server) {
    struct mg_server_port port = {0};
    int count = mg_get_server_ports(server->web, 1, &port);
    CHECK(count == 1);
    return port.port;
}

void http_server_free(struct http_server *server) {
    if (!server)
        return;
    http__parking_stop(server->parking);
    mg_stop_now(server->web);
    mg_exit_library();
    http__parking_free(server->parking);
    free(server);
}
