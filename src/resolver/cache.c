/* The last known addresses of each name. Each lookup has a detached thread of its own, so one that
 * hangs delays neither another name nor the end of the process. */
#include "os/clock.h"
#include "os/thread.h"
#include "resolver/resolver.h"

#include <arpa/inet.h>
#include <poll.h>
#include <string.h>

/* Several times the members of a cluster. Beyond it, the name with the oldest lookup is dropped. */
#define NAMES_MAX ((size_t)256)

#define REFRESH_MS 1000
#define POLL_MS 1

struct name {
    char host[ADDRESS_BYTES_MAX];
    bool is_in_flight;
    uint64_t refresh_at_ms;
    uint64_t version; /* 0: there is no result yet */
    struct resolver_result result;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct name names[NAMES_MAX];
static size_t name_count;
static uint64_t last_version;

static bool split_name(const char *address, struct address *ret_parts) {
    struct in_addr ip;
    return !address_socket_path(address) && address_split(address, ret_parts) &&
           !ret_parts->has_brackets && ret_parts->host[0] != '\0' &&
           inet_pton(AF_INET, ret_parts->host, &ip) != 1 &&
           strcmp(ret_parts->host, "localhost") != 0;
}

bool resolver_is_name(const char *address) {
    struct address parts;
    return split_name(address, &parts);
}

static struct name *find(const char *host) {
    for (size_t i = 0; i < name_count; i++)
        if (strcmp(names[i].host, host) == 0)
            return &names[i];
    return NULL;
}

/* NULL: the cache is full, and every name has a lookup in flight. */
static struct name *take_slot(void) {
    struct name *oldest = NULL;
    if (name_count < NAMES_MAX)
        return &names[name_count++];
    for (struct name *name = names; name < names + NAMES_MAX; name++)
        if (!name->is_in_flight && (!oldest || name->refresh_at_ms < oldest->refresh_at_ms))
            oldest = name;
    return oldest;
}

/* Name servers rotate the addresses, so their order does not count. */
static bool is_same(const struct resolver_result *a, const struct resolver_result *b) {
    for (size_t i = 0; i < a->count; i++)
        if (!resolver_has_ip(b, a->ips[i]))
            return false;
    return a->count == b->count && a->failure == b->failure;
}

static void *look_up(void *context) {
    struct name *name = context;
    struct resolver_query query = {.host = name->host};
    resolver_look_up_host(&query);
    pthread_mutex_lock(&lock);
    bool is_kept = query.result.failure && !query.result.is_absent && name->result.count > 0;
    if (!is_kept && !is_same(&name->result, &query.result)) {
        name->result = query.result;
        name->version = ++last_version;
    }
    name->is_in_flight = false;
    name->refresh_at_ms = clock_ms() + REFRESH_MS;
    pthread_mutex_unlock(&lock);
    return NULL;
}

/* Needs the lock. If there is no slot or thread, the next call tries again. */
static const struct name *refresh(const struct address *parts) {
    struct name *name = find(parts->host);
    pthread_t thread;
    if (!name && (name = take_slot()) != NULL) {
        *name = (struct name){0};
        memcpy(name->host, parts->host, sizeof name->host);
    }
    if (name && !name->is_in_flight && clock_ms() >= name->refresh_at_ms &&
        thread_try_start("resolver", look_up, name, &thread) == STATUS_OK) {
        name->is_in_flight = true;
        CHECK(pthread_detach(thread) == 0);
    }
    return name;
}

uint64_t resolver_refresh(const char *address, uint64_t wait_ms) {
    struct address parts;
    if (!split_name(address, &parts))
        return 0;
    uint64_t began_at_ms = clock_ms();
    for (;;) {
        pthread_mutex_lock(&lock);
        const struct name *name = refresh(&parts);
        bool is_pending = name && name->is_in_flight && name->result.count == 0;
        uint64_t version = name ? name->version : 0;
        pthread_mutex_unlock(&lock);
        if (!is_pending || clock_ms() - began_at_ms >= wait_ms)
            return version;
        (void)poll(NULL, 0, POLL_MS); /* an early return is harmless */
    }
}

void resolver_get(const char *address, struct resolver_result *ret_result) {
    struct address parts;
    pthread_mutex_lock(&lock);
    const struct name *name = split_name(address, &parts) ? find(parts.host) : NULL;
    if (name && name->version != 0)
        *ret_result = name->result;
    else
        *ret_result = (struct resolver_result){.failure = "No response from the DNS servers yet"};
    pthread_mutex_unlock(&lock);
}
