#include "os/perimeter.h"

#include "os/clock.h"
#include "os/logger.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>

/* This host's addresses can change. They are read again on demand, at most this often. */
#define OWN_REFRESH_MS 1000

#define LOGGED_EVERY_MS 60000

struct perimeter {
    struct networks networks;
    pthread_mutex_t lock; /* over the fields below */
    struct perimeter_hosts nodes[PERIMETER_SOURCE_COUNT];
    struct perimeter_hosts own;
    uint64_t own_refresh_at_ms;
};

/* ---- Addresses ------------------------------------------------------------------------------- */

static bool hosts_have(const struct perimeter_hosts *hosts, const struct ip *ip) {
    for (size_t i = 0; i < hosts->count; i++)
        if (hosts->list[i].len == ip->len && memcmp(hosts->list[i].data, ip->data, ip->len) == 0)
            return true;
    return false;
}

void perimeter_hosts_add(struct perimeter_hosts *hosts, struct ip ip) {
    if (ip.len > 0 && hosts->count < PERIMETER_HOSTS_MAX && !hosts_have(hosts, &ip))
        hosts->list[hosts->count++] = ip;
}

static struct ip ip_of_socket_address(const void *address) {
    sa_family_t family = ((const struct sockaddr *)address)->sa_family;
    struct ip ip = {0};
    if (family == AF_INET6)
        return ip_of_v6(((const struct sockaddr_in6 *)address)->sin6_addr.s6_addr);
    if (family == AF_INET)
        CHECK(ip_of_bytes(bytes_of(&((const struct sockaddr_in *)address)->sin_addr, IP_V4_BYTES),
                          &ip));
    return ip;
}

struct ip perimeter_caller_of(int fd) {
    struct sockaddr_storage address = {0};
    socklen_t len = sizeof address;
    (void)getpeername(fd, (struct sockaddr *)&address, &len); /* stays zero on failure */
    return ip_of_socket_address(&address);
}

/* The caller holds the lock. If the addresses cannot be read, the last ones stay. */
static void refresh_own(struct perimeter *perimeter) {
    struct ifaddrs *all = NULL;
    uint64_t now_ms = clock_ms();
    if (now_ms < perimeter->own_refresh_at_ms)
        return;
    perimeter->own_refresh_at_ms = now_ms + OWN_REFRESH_MS;
    if (getifaddrs(&all) != 0)
        return;
    perimeter->own.count = 0;
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next)
        if (one->ifa_addr != NULL)
            perimeter_hosts_add(&perimeter->own, ip_of_socket_address(one->ifa_addr));
    freeifaddrs(all);
}

static bool is_own(struct perimeter *perimeter, const struct ip *ip) {
    CHECK(pthread_mutex_lock(&perimeter->lock) == 0);
    refresh_own(perimeter);
    bool is_found = hosts_have(&perimeter->own, ip);
    CHECK(pthread_mutex_unlock(&perimeter->lock) == 0);
    return is_found;
}

static bool is_node(struct perimeter *perimeter, const struct ip *ip) {
    bool is_found = false;
    CHECK(pthread_mutex_lock(&perimeter->lock) == 0);
    for (size_t i = 0; i < PERIMETER_SOURCE_COUNT && !is_found; i++)
        is_found = hosts_have(&perimeter->nodes[i], ip);
    CHECK(pthread_mutex_unlock(&perimeter->lock) == 0);
    return is_found;
}

/* ---- The perimeter --------------------------------------------------------------------------- */

struct perimeter *perimeter_new(const struct networks *networks) {
    struct perimeter *perimeter = calloc(1, sizeof *perimeter);
    CHECK(perimeter != NULL);
    perimeter->networks = *networks;
    CHECK(pthread_mutex_init(&perimeter->lock, NULL) == 0);
    return perimeter;
}

void perimeter_free(struct perimeter *perimeter) {
    if (perimeter == NULL)
        return;
    CHECK(pthread_mutex_destroy(&perimeter->lock) == 0);
    free(perimeter);
}

void perimeter_set_hosts(struct perimeter *perimeter, enum perimeter_source source,
                         const struct perimeter_hosts *hosts) {
    CHECK(pthread_mutex_lock(&perimeter->lock) == 0);
    perimeter->nodes[source] = *hosts;
    CHECK(pthread_mutex_unlock(&perimeter->lock) == 0);
}

bool perimeter_has(struct perimeter *perimeter, const struct ip *ip) {
    return networks_have(&perimeter->networks, ip) || is_node(perimeter, ip) ||
           is_own(perimeter, ip);
}

bool perimeter_is_public_host(const struct perimeter *perimeter, const struct ip *host) {
    return host->len > 0 && !ip_is_private(host) && !networks_have(&perimeter->networks, host);
}

/* A local client that calls a public address of its own host has that address, not loopback. */
bool perimeter_is_forwarded(struct perimeter *perimeter, const struct ip *caller,
                            const struct ip *host) {
    if (!perimeter_is_public_host(perimeter, host))
        return false;
    return caller->len == 0 || ip_is_loopback(caller) ||
           (ip_is_private(caller) && !is_own(perimeter, host));
}

void perimeter_log_refusal(const char *port, const struct ip *ip, const char *reason) {
    char text[IP_TEXT_BYTES];
    log_every(LOGGED_EVERY_MS, LOG_LEVEL_WARN, "refused an untrusted address",
              log_text("port", port), log_text("address", ip_text(ip, text)),
              log_text("reason", reason));
}
