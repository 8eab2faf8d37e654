/* Blocking lookups through c-ares, and through NSS for names that it cannot find. */
#include "os/clock.h"
#include "resolver/resolver.h"
#include "resolver/sockets.h"

#include <ares.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

/* How long a query waits for one name server, and how often it is sent to each; the wait doubles
 * each time. */
#define TRY_MS 1000
#define TRIES 3

/* After three fast responses, as for search domains, current releases of c-ares start with 250 ms
 * instead. More tries with a capped wait give a name server at least 4 s in both cases. */
#define CAPPED_TRY_MS_MAX 2000
#define CAPPED_TRIES 6

/* A slow name server delays the query for each search domain in turn. */
#define HOST_TIMEOUT_MS 60000

bool resolver_has_ip(const struct resolver_result *result, const char *ip) {
    for (size_t i = 0; i < result->count; i++)
        if (strcmp(result->ips[i], ip) == 0)
            return true;
    return false;
}

static void take_address(const struct sockaddr *address, struct resolver_result *result) {
    char text[INET6_ADDRSTRLEN] = "";
    const void *ip = NULL;
    if (address->sa_family == AF_INET)
        ip = &((const struct sockaddr_in *)(const void *)address)->sin_addr;
    if (address->sa_family == AF_INET6)
        ip = &((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
    if (ip && result->count < RESOLVER_IPS_MAX &&
        ares_inet_ntop(address->sa_family, ip, text, sizeof text) && !resolver_has_ip(result, text))
        memcpy(result->ips[result->count++], text, sizeof text);
}

static void on_response(void *context, int status, int timeouts, struct ares_addrinfo *info) {
    struct resolver_result *result = context;
    (void)timeouts;
    for (const struct ares_addrinfo_node *n = info ? info->nodes : NULL; n; n = n->ai_next)
        take_address(n->ai_addr, result);
    if (info)
        ares_freeaddrinfo(info);
    if (result->count > 0)
        return;
    if (status == ARES_SUCCESS)
        status = ARES_ENODATA;
    bool is_abandoned = status == ARES_ECANCELLED || status == ARES_EDESTRUCTION;
    result->failure = ares_strerror(is_abandoned ? ARES_ETIMEOUT : status);
    result->is_absent = status == ARES_ENOTFOUND || status == ARES_ENODATA;
}

static bool is_any_in_flight(const struct resolver_query *queries, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (queries[i].result.count == 0 && !queries[i].result.failure)
            return true;
    return false;
}

/* Lists the sockets of c-ares, and then `cancel_fd`. */
static nfds_t find_sockets(ares_channel channel, int cancel_fd,
                           struct pollfd fds[static ARES_GETSOCK_MAXNUM + 1]) {
    ares_socket_t sockets[ARES_GETSOCK_MAXNUM];
    unsigned mask = (unsigned)ares_getsock(channel, sockets, ARES_GETSOCK_MAXNUM);
    nfds_t count = 0;
    for (unsigned i = 0; i < ARES_GETSOCK_MAXNUM; i++) {
        bool reads = (mask >> i) & 1, writes = (mask >> (i + ARES_GETSOCK_MAXNUM)) & 1;
        short events = (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0));
        if (events != 0)
            fds[count++] = (struct pollfd){.fd = sockets[i], .events = events};
    }
    fds[count++] = (struct pollfd){.fd = cancel_fd, .events = POLLIN};
    return count;
}

static void process(ares_channel channel, const struct pollfd *fds, nfds_t count) {
    for (nfds_t i = 0; i < count; i++) {
        bool is_ready = (fds[i].revents & ~POLLOUT) != 0;
        bool is_free = (fds[i].revents & POLLOUT) != 0;
        if (is_ready || is_free)
            ares_process_fd(channel, is_ready ? fds[i].fd : ARES_SOCKET_BAD,
                            is_free ? fds[i].fd : ARES_SOCKET_BAD);
    }
    ares_process_fd(channel, ARES_SOCKET_BAD, ARES_SOCKET_BAD); /* its timers */
}

/* Waits for the next response or timer. False: the caller has cancelled the lookups. */
static bool advance(ares_channel channel, int cancel_fd) {
    struct pollfd fds[ARES_GETSOCK_MAXNUM + 1];
    struct timeval most = {.tv_usec = 500000}, wait;
    nfds_t count = find_sockets(channel, cancel_fd, fds);
    const struct timeval *until = ares_timeout(channel, &most, &wait);
    int wait_ms = (int)(until->tv_sec * 1000 + until->tv_usec / 1000);
    if (poll(fds, count, wait_ms > 0 ? wait_ms : 1) >= 0)
        process(channel, fds, count - 1);
    return fds[count - 1].revents == 0;
}

static void init_library(void) {
    CHECK(ares_library_init(ARES_LIB_INIT_ALL) == ARES_SUCCESS);
}

/* Each new channel reads again which name servers the system has. */
static int open_channel(const char *name_servers, ares_channel *ret_channel) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct ares_options options = {.timeout = TRY_MS, .tries = TRIES};
    int mask = ARES_OPT_TIMEOUTMS | ARES_OPT_TRIES;
#ifdef ARES_OPT_MAXTIMEOUTMS
    mask |= ARES_OPT_MAXTIMEOUTMS;
    options.maxtimeout = CAPPED_TRY_MS_MAX;
    options.tries = CAPPED_TRIES;
#endif
    CHECK(pthread_once(&once, init_library) == 0);
    int status = ares_init_options(ret_channel, &options, mask);
    if (status != ARES_SUCCESS || name_servers[0] == '\0')
        return status;
    status = ares_set_servers_ports_csv(*ret_channel, name_servers);
    if (status != ARES_SUCCESS)
        ares_destroy(*ret_channel);
    return status;
}

static int on_socket(ares_socket_t fd, int type, void *sockets) {
    if (type == SOCK_DGRAM)
        resolver__sockets_reuse(sockets, fd);
    return ARES_SUCCESS;
}

void resolver_look_up(struct resolver_query *queries, size_t count, const char *name_servers,
                      uint64_t timeout_ms, int cancel_fd) {
    const struct ares_addrinfo_hints hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_DGRAM};
    uint64_t end_at_ms = clock_ms() + timeout_ms;
    ares_channel channel;
    int status = open_channel(name_servers, &channel);
    const char *failure = status == ARES_SUCCESS ? NULL : ares_strerror(status);
    for (size_t i = 0; i < count; i++)
        queries[i].result = (struct resolver_result){.failure = failure};
    if (failure)
        return;
    struct resolver_sockets sockets = {0};
    ares_set_socket_callback(channel, on_socket, &sockets);
    for (size_t i = 0; i < count; i++)
        ares_getaddrinfo(channel, queries[i].host, NULL, &hints, on_response, &queries[i].result);
    while (is_any_in_flight(queries, count) && clock_ms() < end_at_ms &&
           advance(channel, cancel_fd))
        continue;
    ares_destroy(channel); /* this fails the queries that are left */
    resolver__sockets_close(&sockets);
}

/* A failure keeps the reason that `query` already has. */
static void ask_nss(struct resolver_query *query) {
    struct resolver_result found = {0};
    struct addrinfo *infos = NULL;
    if (getaddrinfo(query->host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &infos) != 0)
        return;
    for (const struct addrinfo *info = infos; info; info = info->ai_next)
        take_address(info->ai_addr, &found);
    freeaddrinfo(infos);
    if (found.count > 0)
        query->result = found;
}

void resolver_look_up_host(struct resolver_query *query) {
    const char *choice = getenv("GRPC_DNS_RESOLVER");
    if (choice && strcasecmp(choice, "native") == 0) {
        query->result = (struct resolver_result){.failure = "getaddrinfo() found no address"};
        ask_nss(query);
        return;
    }
    uint64_t began_at_ms = clock_ms();
    resolver_look_up(query, 1, "", HOST_TIMEOUT_MS, -1);
    /* NSS asks the name servers again, so a silent one would delay the next lookup. */
    if (query->result.failure && clock_ms() - began_at_ms < TRY_MS)
        ask_nss(query);
}

bool resolver_accepts_servers(const char *name_servers) {
    ares_channel channel;
    if (open_channel(name_servers, &channel) != ARES_SUCCESS)
        return false;
    ares_destroy(channel);
    return true;
}
