/* The perimeter: the addresses that a node serves without a certificate or a login. They are those
 * of TRUSTED_NETWORKS, of this host, and of the other nodes. Any other address is a stranger.
 *
 * It only knows addresses. Each listener decides what it still offers to strangers. All functions
 * may be called on any thread. */
#ifndef PHALANX_PERIMETER_H
#define PHALANX_PERIMETER_H

#include "base/networks.h"

/* Limit on the addresses from each source. Further ones are ignored. */
#define PERIMETER_HOSTS_MAX ((size_t)512)

/* How the refusal of a client begins. */
#define PERIMETER_REFUSAL "this node requires neither a certificate nor a login"

/* Who knows addresses of nodes. */
enum perimeter_source {
    PERIMETER_SETTINGS, /* this node's advertised addresses, and the IP addresses in PEERS */
    PERIMETER_MEMBERS,  /* the members, and the host names in PEERS */
    PERIMETER_GOSSIP,   /* the seeds, and the nodes that gossip knows */
    PERIMETER_SOURCE_COUNT,
};

struct perimeter_hosts {
    size_t count;
    struct ip list[PERIMETER_HOSTS_MAX];
};

/* Ignores an `ip` without an address. */
void perimeter_hosts_add(struct perimeter_hosts *hosts, struct ip ip);

struct perimeter;

/* Never NULL. */
struct perimeter *perimeter_new(const struct networks *networks);
void perimeter_free(struct perimeter *perimeter);

/* Replaces the addresses from this source. Copies them. */
void perimeter_set_hosts(struct perimeter *perimeter, enum perimeter_source source,
                         const struct perimeter_hosts *hosts);

bool perimeter_has(struct perimeter *perimeter, const struct ip *ip);

/* A port forwarder, such as Docker's for IPv6, makes a stranger look like a private caller. The
 * host that its request names is then the only sign.
 *
 * perimeter_is_public_host(): whether `host` is a public address outside TRUSTED_NETWORKS. This
 * takes no lock. perimeter_is_forwarded(): whether, moreover, `caller` is private and cannot have
 * reached that address directly. */
bool perimeter_is_public_host(const struct perimeter *perimeter, const struct ip *host);
bool perimeter_is_forwarded(struct perimeter *perimeter, const struct ip *caller,
                            const struct ip *host);

/* The remote address of a connection. Its `len` is 0 for a Unix socket, or if it has ended. */
struct ip perimeter_caller_of(int fd);

/* Logs that `ip` was refused on `port`, such as "gossip". All ports share one line per minute. */
void perimeter_log_refusal(const char *port, const struct ip *ip, const char *reason);

#endif
