/* DNS look-ups: the addresses of names, looked up for as long as a node runs. Asks for AAAA and A
 * records, over UDP, and over TCP if an answer was truncated.
 *
 * A thread of its own does it. After a change the next look-up comes soon; after the same result or
 * a failure the wait grows, up to DNS_WAIT_MS_MAX. Each wait is shortened at random, so that nodes
 * started together do not ask together. A name whose look-up fails, or that has no addresses at the
 * moment, keeps the ones it had: the other nodes must not be lost because a name server is
 * unreachable. */
#ifndef PHALANX_GOSSIP_DNS_H
#define PHALANX_GOSSIP_DNS_H

#include "base/bounds.h"
#include "base/status.h"
#include "gossip/address.h"

/* The most names, and the most addresses, for each name and in total. */
#define DNS_NAMES_MAX ((size_t)17)
#define DNS_ADDRESSES_MAX ((size_t)64)

/* The wait between two rounds of look-ups. */
#define DNS_WAIT_MS_MIN 500
#define DNS_WAIT_MS_MAX 10000

struct dns_name {
    char host[ADDRESS_BYTES_MAX]; /* a name, or an address as text, which needs no look-up */
    uint16_t port;                /* port of the addresses */
};

struct dns_config {
    const struct dns_name *names; /* copied */
    size_t count;                 /* 1 .. DNS_NAMES_MAX */
    const char *name_servers;     /* ip[:port], with commas; copied; empty: the system's */
    void *context;
    /* Called on the thread with all addresses of all names, sorted and each once: after the first
     * round, and whenever they have changed. Borrowed for the call. */
    void (*on_addresses)(void *context, const struct gossip_address *addresses, size_t count);
};

struct dns;

/* Starts at once. STATUS_INVALID: `name_servers` is malformed. */
enum status dns_new(const struct dns_config *config, struct dns **ret_dns);
/* The first name whose last look-up failed, and why. False: none did. Any thread. */
bool dns_failure(struct dns *dns, const char **ret_name, const char **ret_reason);
/* Stops and joins the thread, without waiting for open queries. */
void dns_free(struct dns *dns);

#endif
