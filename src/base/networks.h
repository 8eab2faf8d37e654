/* Sets of IP networks, as TRUSTED_NETWORKS lists them. */
#ifndef PHALANX_NETWORKS_H
#define PHALANX_NETWORKS_H

#include "base/check.h"
#include "base/ip.h"

#define NETWORKS_MAX ((size_t)64)

/* What networks_parse() accepts, in words that follow "must be". */
#define NETWORKS_ALLOWED "up to 64 of ADDRESS, ADDRESS/BITS, private, loopback or all, with commas"

struct network {
    struct ip ip;
    uint8_t bits; /* the length of the prefix */
};

struct networks {
    bool has_all;
    bool has_private;
    size_t count;
    struct network list[NETWORKS_MAX];
};

/* Every set includes loopback. False: `text` is not NETWORKS_ALLOWED, and nothing was written. */
MUST_USE bool networks_parse(const char *text, struct networks *ret_networks);
bool networks_are_valid(const char *text);
bool networks_have(const struct networks *networks, const struct ip *ip);

/* An IPv4-mapped address becomes IPv4. */
struct ip ip_of_v6(const uint8_t data[static IP_V6_BYTES]);

bool ip_is_loopback(const struct ip *ip);
/* Whether the internet does not route this address. That includes loopback. */
bool ip_is_private(const struct ip *ip);

/* The address in a Host header or an HTTP/2 authority, with or without a port. Its `len` is 0 for
 * a host name, and for 0.0.0.0 and ::, by which clients mean their own host. */
struct ip ip_of_authority(struct bytes authority);

#endif
