#include "server/tcp_proxy.h"

#include "base/address.h"
#include "base/variable.h"
#include "os/exit_status.h"
#include "os/logger.h"
#include "os/perimeter.h"
#include "os/process.h"
#include "os/signals.h"
#include "os/thread.h"

#include <errno.h>
#include <getopt.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define USAGE \
    "usage: phalanx-etcd gateway start [--endpoints HOST:PORT,...] [--listen-addr HOST:PORT]\n"

#define CONNECTIONS_MAX 4096 /* each takes two threads and two descriptors */
#define CONNECT_S 2          /* connect timeout for each endpoint */
#define ACCEPT_RETRY_MS 100
#define LOG_MS 10000

static struct address endpoints[MEMBERS_MAX];
static size_t endpoint_count;
static struct perimeter *perimeter;
static atomic_size_t turn, connection_count;

/* ---- Sockets --------------------------------------------------------------------------------- */

static void turn_on(int fd, int level, int option) {
    (void)setsockopt(fd, level, option, &(int){1}, sizeof(int)); /* failure is harmless */
}

static bool listen_at(int fd, const struct addrinfo *at) {
    turn_on(fd, SOL_SOCKET, SO_REUSEADDR);
    return bind(fd, at->ai_addr, at->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0;
}

static bool limit_sending(int fd, time_t seconds) {
    const struct timeval limit = {.tv_sec = seconds};
    return setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0;
}

static bool connect_to(int fd, const struct addrinfo *at) {
    return limit_sending(fd, CONNECT_S) && connect(fd, at->ai_addr, at->ai_addrlen) == 0 &&
           limit_sending(fd, 0);
}

/* Resolves the name each time, as members move. -1: errno says why. */
static int open_socket(const struct address *address,
                       bool (*attach)(int fd, const struct addrinfo *at)) {
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE};
    struct addrinfo *found = NULL;
    char port[sizeof "65535"];
    snprintf(port, sizeof port, "%u", (unsigned)address->port);
    if (getaddrinfo(address->host[0] ? address->host : NULL, port, &hints, &found) != 0) {
        errno = ENXIO;
        return -1;
    }
    int fd = -1;
    for (const struct addrinfo *at = found; at && fd < 0; at = at->ai_next) {
        fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
        if (fd >= 0 && !attach(fd, at)) {
            close(fd);
            fd = -1;
        }
    }
    freeaddrinfo(found);
    return fd;
}

static int connect_to_next(void) {
    size_t first = atomic_fetch_add(&turn, 1);
    for (size_t i = 0; i < endpoint_count; i++) {
        const struct address *endpoint = &endpoints[(first + i) % endpoint_count];
        int fd = open_socket(endpoint, connect_to);
        if (fd >= 0)
            return fd;
        log_every(LOG_MS, LOG_LEVEL_WARN, "cannot connect to an endpoint",
                  log_text("host", endpoint->host), log_u64("port", endpoint->port),
                  log_errno("error", errno));
    }
    return -1;
}

/* ---- Connections ----------------------------------------------------------------------------- */

struct direction {
    int from;
    int to;
};

/* As in etcd, the end of one direction ends both. */
static void *pump(void *context) {
    const struct direction *d = context;
    uint8_t data[16 * KIB];
    ssize_t len;
    turn_on(d->to, IPPROTO_TCP, TCP_NODELAY);
    turn_on(d->to, SOL_SOCKET, SO_KEEPALIVE);
    while ((len = recv(d->from, data, sizeof data, 0)) > 0 &&
           send(d->to, data, (size_t)len, MSG_NOSIGNAL) == len)
        continue;
    (void)shutdown(d->from, SHUT_RDWR); /* it may be closed already */
    (void)shutdown(d->to, SHUT_RDWR);
    return NULL;
}

static void end_connection(int client) {
    close(client);
    atomic_fetch_sub(&connection_count, 1);
}

static void *serve(void *context) {
    int client = (int)(intptr_t)context, member = connect_to_next();
    struct direction up = {client, member}, down = {member, client};
    pthread_t other;
    if (member >= 0 && thread_try_start("proxy-down", pump, &down, &other) == STATUS_OK) {
        pump(&up);
        CHECK(pthread_join(other, NULL) == 0);
    }
    if (member >= 0)
        close(member);
    end_connection(client);
    return NULL;
}

/* The members see only the proxy's address, so the proxy has to judge its callers itself. */
static bool refuse_stranger(int client) {
    const struct ip caller = perimeter_caller_of(client);
    if (perimeter_has(perimeter, &caller))
        return false;
    perimeter_log_refusal("proxy", &caller, "TRUSTED_NETWORKS does not list it");
    return true;
}

static void accept_one(int listener) {
    pthread_t thread;
    int client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (client < 0) {
        (void)poll(NULL, 0, ACCEPT_RETRY_MS); /* file descriptors may be exhausted */
    } else if (refuse_stranger(client)) {
        close(client);
    } else if (atomic_fetch_add(&connection_count, 1) < CONNECTIONS_MAX &&
               thread_try_start("proxy-up", serve, (void *)(intptr_t)client, &thread) ==
                   STATUS_OK) {
        CHECK(pthread_detach(thread) == 0);
    } else {
        log_every(LOG_MS, LOG_LEVEL_WARN, "too many connections: a new one was closed");
        end_connection(client);
    }
}

/* ---- The command ----------------------------------------------------------------------------- */

/* Each item of the comma-separated list is an address or a URL. */
static bool add_endpoints(char *list) {
    while (list) {
        const char *item = strsep(&list, ","), *scheme_end = strstr(item, "://");
        if (endpoint_count == MEMBERS_MAX ||
            !address_split(scheme_end ? scheme_end + 3 : item, &endpoints[endpoint_count++]))
            return false;
    }
    return true;
}

static bool read_arguments(int argc, char **argv, struct address *ret_listened) {
    static const struct option flags[] = {{"endpoints", required_argument, NULL, 'e'},
                                          {"listen-addr", required_argument, NULL, 'l'},
                                          {"retry-delay", required_argument, NULL, 'r'},
                                          {0}};
    const char *listened = "127.0.0.1:23790";
    for (int flag; (flag = getopt_long(argc, argv, "", flags, NULL)) != -1;) {
        if (flag == 'l')
            listened = optarg;
        else if (flag == 'r')
            log_warn("--retry-delay is ignored: each connection may try every endpoint");
        else if (flag != 'e' || !add_endpoints(optarg))
            return false;
    }
    if (endpoint_count == 0)
        endpoints[endpoint_count++] = (struct address){.host = "127.0.0.1", .port = 2379};
    return optind == argc - 1 && strcmp(argv[optind], "start") == 0 &&
           address_split(listened, ret_listened);
}

/* Without the variable, --listen-addr alone decides, as in etcd. */
static bool read_networks(struct networks *ret_networks) {
    const char *variable = getenv("TRUSTED_NETWORKS");
    char *text = strdup(variable ? variable : "");
    CHECK(text != NULL);
    variable_tidy(text, false);
    bool is_valid = networks_parse(text[0] != '\0' ? text : "all", ret_networks);
    free(text);
    return is_valid;
}

static void on_stop(void *context) {
    (void)context;
    _exit(SERVER_EXIT_STOPPED);
}

static void on_reload(void *context) {
    (void)context;
}

int tcp_proxy_run(int argc, char **argv) {
    static const struct signals_handlers handlers = {.on_stop = on_stop, .on_reload = on_reload};
    struct address listened;
    if (!read_arguments(argc, argv, &listened)) {
        fputs(USAGE, stderr);
        return SERVER_EXIT_SETTINGS;
    }
    struct networks networks;
    if (!read_networks(&networks)) {
        fputs("phalanx-etcd: TRUSTED_NETWORKS must be " NETWORKS_ALLOWED "\n", stderr);
        return SERVER_EXIT_SETTINGS;
    }
    perimeter = perimeter_new(&networks);
    signals_start();
    signals_attach(&handlers);
    (void)process_raise_files(OPEN_FILES_MAX); /* if it fails, the old limit stays */
    int listener = open_socket(&listened, listen_at);
    if (listener < 0) {
        log_error("cannot listen", log_text("host", listened.host), log_u64("port", listened.port),
                  log_errno("error", errno));
        return SERVER_EXIT_PASSING;
    }
    log_info("ready to proxy client requests", log_u64("endpoints", endpoint_count));
    for (;;)
        accept_one(listener);
}
