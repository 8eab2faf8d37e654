/* Turns host names into IP addresses, by /etc/hosts, DNS and NSS. It is thread-safe.
 *
 * gRPC gets only the addresses. Its own resolver cancels a lookup when the first name server times
 * out, and pauses for up to two minutes after failures. Its alternative, getaddrinfo(), waits 5 s
 * for a silent name server, on threads that all channels share. */
#ifndef PHALANX_RESOLVER_H
#define PHALANX_RESOLVER_H

#include "base/address.h"

#include <netinet/in.h>
#include <stddef.h>

/* Further addresses of a name are ignored. */
#define RESOLVER_IPS_MAX ((size_t)64)

/* How long a caller that has other work should wait for a lookup. */
#define RESOLVER_LOOKUP_MS_MAX 8000

struct resolver_result {
    const char *failure; /* a constant text; NULL: there is at least one address */
    bool is_absent;      /* a name server has responded that the name has no address */
    size_t count;
    char ips[RESOLVER_IPS_MAX][INET6_ADDRSTRLEN]; /* distinct, in the order of RFC 6724 */
};

bool resolver_has_ip(const struct resolver_result *result, const char *ip);

/* ---- Blocking lookups ------------------------------------------------------------------------ */

struct resolver_query {
    const char *host;
    struct resolver_result result;
};

/* Runs the queries in parallel, and sets their results. `name_servers` is ip[:port] with commas, or
 * empty for the system's. The lookups fail as soon as `cancel_fd` is readable; -1: never. */
void resolver_look_up(struct resolver_query *queries, size_t count, const char *name_servers,
                      uint64_t timeout_ms, int cancel_fd);

/* Looks one name up with the system's name servers, and with its other sources, such as mDNS. This
 * cannot be cancelled. */
void resolver_look_up_host(struct resolver_query *query);

bool resolver_accepts_servers(const char *name_servers);

/* ---- The process's cache --------------------------------------------------------------------- */

/* Whether the host in `address`, which is host:port, needs a lookup. An IP address, localhost and a
 * Unix socket need none. */
bool resolver_is_name(const char *address);

/* Looks the name in `address` up in the background, at most once a second. While the name has no
 * known IP address, this waits up to `wait_ms` for the lookup.
 *
 * Returns a version that changes with the result of resolver_get(). 0: `address` has no name, or
 * its first lookup has not ended. */
uint64_t resolver_refresh(const char *address, uint64_t wait_ms);

/* What the lookups so far have found. A name keeps its addresses while the name servers fail. */
void resolver_get(const char *address, struct resolver_result *ret_result);

#endif
