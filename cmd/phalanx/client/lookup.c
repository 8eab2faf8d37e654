/* getaddrinfo() has no timeout, so it runs on a thread that is detached if it takes too long. */
#include "phalanx/client/lookup.h"

#include "base/address.h"
#include "os/clock.h"
#include "os/thread.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct job {
    struct address address;
    struct cli_lookup result;
    atomic_bool is_left; /* set by the first thread to finish; the second frees the job */
};

static void leave(struct job *job) {
    if (atomic_exchange(&job->is_left, true))
        free(job);
}

static int compare(const void *left, const void *right) {
    return strcmp(left, right);
}

static void add(struct cli_lookup *lookup, const struct addrinfo *info, uint16_t port) {
    char ip[CLI_ROUTE_BYTES_MAX - sizeof "[]:65535"];
    char *route = lookup->routes[lookup->count];
    if (getnameinfo(info->ai_addr, info->ai_addrlen, ip, sizeof ip, NULL, 0, NI_NUMERICHOST) != 0)
        return;
    (void)snprintf(route, CLI_ROUTE_BYTES_MAX, strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
    for (size_t i = 0; i < lookup->count; i++)
        if (strcmp(lookup->routes[i], route) == 0)
            return;
    lookup->count++;
}

static void *run(void *context) {
    struct job *job = context;
    struct cli_lookup *lookup = &job->result;
    struct addrinfo *infos = NULL;
    if (getaddrinfo(job->address.host, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM},
                    &infos) == 0) {
        for (struct addrinfo *at = infos; at && lookup->count < CLI_ROUTES_MAX; at = at->ai_next)
            add(lookup, at, job->address.port);
        freeaddrinfo(infos);
        qsort(lookup->routes, lookup->count, sizeof lookup->routes[0], compare);
    }
    leave(job);
    return NULL;
}

static bool is_name(const struct address *address) {
    struct in_addr parsed;
    return !address->has_brackets && inet_pton(AF_INET, address->host, &parsed) != 1 &&
           strcmp(address->host, "localhost") != 0;
}

void cli_look_up(const char *address, uint64_t timeout_ms, struct cli_lookup *ret_lookup) {
    struct job *job = calloc(1, sizeof *job);
    pthread_t thread;
    CHECK(job != NULL);
    ret_lookup->count = 0;
    if (!address_split(address, &job->address) || !is_name(&job->address) ||
        thread_try_start("lookup", run, job, &thread) != STATUS_OK) {
        free(job);
        return;
    }
    uint64_t end_ms = clock_unix_ms() + timeout_ms;
    const struct timespec end = {(time_t)(end_ms / 1000), (long)(end_ms % 1000) * 1000000};
    if (pthread_timedjoin_np(thread, NULL, &end) == 0)
        *ret_lookup = job->result;
    else
        CHECK(pthread_detach(thread) == 0);
    leave(job);
}
