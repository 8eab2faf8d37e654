#include "gossip/dns.h"

#include "os/logger.h"
#include "os/thread.h"
#include "resolver/resolver.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

struct answer {
    struct gossip_address list[DNS_ADDRESSES_MAX];
    size_t count;
};

/* A name and its newest addresses. */
struct question {
    struct dns_name name;
    struct answer answer;
    const char *_Atomic failure; /* of the last lookup, or NULL; logged once */
};

struct dns {
    struct dns_config config;
    char name_servers[ADDRESS_BYTES_MAX];
    struct question questions[DNS_NAMES_MAX];
    struct answer told;
    bool has_told;
    pthread_t thread;
    atomic_bool is_stopping;
    int wake_fd; /* readable: stop */
};

/* ---- Addresses ------------------------------------------------------------------------------- */

static int compare(const void *left, const void *right) {
    const struct gossip_address *a = left;
    const struct gossip_address *b = right;
    int order = memcmp(a->ip, b->ip, sizeof a->ip);
    return order != 0 ? order : (a->port > b->port) - (a->port < b->port);
}

static bool has(const struct answer *answer, const struct gossip_address *address) {
    for (size_t i = 0; i < answer->count; i++)
        if (gossip_address_equal(&answer->list[i], address))
            return true;
    return false;
}

static void add(struct answer *answer, const struct gossip_address *address) {
    if (answer->count < DNS_ADDRESSES_MAX && !has(answer, address))
        answer->list[answer->count++] = *address;
}

/* Sorts the addresses, because servers return them in a different order each time. */
static void gather(const struct dns *dns, struct answer *ret_all) {
    *ret_all = (struct answer){0};
    for (size_t i = 0; i < dns->config.count; i++)
        for (size_t j = 0; j < dns->questions[i].answer.count; j++)
            add(ret_all, &dns->questions[i].answer.list[j]);
    qsort(ret_all->list, ret_all->count, sizeof ret_all->list[0], compare);
}

static bool is_same(const struct answer *a, const struct answer *b) {
    if (a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!gossip_address_equal(&a->list[i], &b->list[i]))
            return false;
    return true;
}

/* ---- One round ------------------------------------------------------------------------------- */

static void take_result(struct question *question, const struct resolver_result *result) {
    bool had_failed = atomic_exchange(&question->failure, result->failure) != NULL;
    if (result->failure && !had_failed)
        log_warn("DNS lookup failed", log_text("name", question->name.host),
                 log_text("reason", result->failure));
    if (result->failure)
        return;
    question->answer.count = 0;
    for (size_t i = 0; i < result->count; i++) {
        struct gossip_address address;
        if (gossip_address_parse(result->ips[i], question->name.port, &address))
            add(&question->answer, &address);
    }
    if (had_failed)
        log_info("DNS lookup succeeded again", log_text("name", question->name.host),
                 log_u64("addresses", question->answer.count));
}

static void ask_all(struct dns *dns) {
    struct resolver_query queries[DNS_NAMES_MAX];
    for (size_t i = 0; i < dns->config.count; i++)
        queries[i].host = dns->questions[i].name.host;
    resolver_look_up(queries, dns->config.count, dns->name_servers, RESOLVER_LOOKUP_MS_MAX,
                     dns->wake_fd);
    for (size_t i = 0; i < dns->config.count && !atomic_load(&dns->is_stopping); i++)
        take_result(&dns->questions[i], &queries[i].result);
}

/* ---- All rounds ------------------------------------------------------------------------------ */

/* Reports the addresses if they have changed; returns whether they have. */
static bool tell(struct dns *dns) {
    struct answer all;
    gather(dns, &all);
    if (all.count == 0 || (dns->has_told && is_same(&all, &dns->told)))
        return false;
    dns->told = all;
    dns->has_told = true;
    dns->config.on_addresses(dns->config.context, all.list, all.count);
    return true;
}

/* Waits from 3/4 of `wait_ms` to all of it. */
static void pause_for(struct dns *dns, uint64_t wait_ms) {
    struct pollfd fd = {.fd = dns->wake_fd, .events = POLLIN};
    uint32_t quarter_ms = (uint32_t)wait_ms / 4;
    uint32_t chance = 0;
    if (getentropy(&chance, sizeof chance) == 0)
        wait_ms -= chance % (quarter_ms + 1);
    (void)poll(&fd, 1, (int)wait_ms); /* early is fine */
}

static void *run(void *context) {
    struct dns *dns = context;
    uint64_t wait_ms = DNS_WAIT_MS_MIN;
    while (!atomic_load(&dns->is_stopping)) {
        ask_all(dns);
        if (atomic_load(&dns->is_stopping))
            break;
        wait_ms = tell(dns) ? DNS_WAIT_MS_MIN : 2 * wait_ms;
        wait_ms = wait_ms < DNS_WAIT_MS_MAX ? wait_ms : DNS_WAIT_MS_MAX;
        pause_for(dns, wait_ms);
    }
    return NULL;
}

/* ---- Making one ------------------------------------------------------------------------------ */

enum status dns_new(const struct dns_config *config, struct dns **ret_dns) {
    CHECK(config->count > 0 && config->count <= DNS_NAMES_MAX);
    struct dns *dns = calloc(1, sizeof *dns);
    if (!dns)
        return STATUS_NO_MEMORY;
    dns->config = *config;
    snprintf(dns->name_servers, sizeof dns->name_servers, "%s", config->name_servers);
    for (size_t i = 0; i < config->count; i++)
        dns->questions[i].name = config->names[i];
    if (dns->name_servers[0] != '\0' && !resolver_accepts_servers(dns->name_servers)) {
        free(dns);
        return STATUS_INVALID;
    }
    dns->wake_fd = eventfd(0, EFD_CLOEXEC);
    CHECK(dns->wake_fd >= 0);
    dns->thread = thread_start("dns", run, dns);
    *ret_dns = dns;
    return STATUS_OK;
}

bool dns_failure(struct dns *dns, const char **ret_name, const char **ret_reason) {
    for (size_t i = 0; i < dns->config.count; i++) {
        const char *failure = atomic_load(&dns->questions[i].failure);
        if (!failure)
            continue;
        *ret_name = dns->questions[i].name.host;
        *ret_reason = failure;
        return true;
    }
    return false;
}

void dns_free(struct dns *dns) {
    if (!dns)
        return;
    atomic_store(&dns->is_stopping, true);
    CHECK(eventfd_write(dns->wake_fd, 1) == 0);
    CHECK(pthread_join(dns->thread, NULL) == 0);
    CHECK(close(dns->wake_fd) == 0);
    free(dns);
}
