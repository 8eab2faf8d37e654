/* Resolves a server's name, within a time limit. */
#ifndef PHALANX_CLI_LOOKUP_H
#define PHALANX_CLI_LOOKUP_H

#include <stddef.h>
#include <stdint.h>

#define CLI_ROUTES_MAX ((size_t)32)
#define CLI_ROUTE_BYTES_MAX ((size_t)80)

/* Sorted, each as ip:port or [IPv6]:port. */
struct cli_lookup {
    size_t count;
    char routes[CLI_ROUTES_MAX][CLI_ROUTE_BYTES_MAX];
};

/* `address` is host:port. There are no routes if the lookup fails or takes too long, or if the host
 * is an IP address or localhost. */
void cli_look_up(const char *address, uint64_t timeout_ms, struct cli_lookup *ret_lookup);

#endif
