/* Resolves a server's name. */
#ifndef PHALANX_CLI_LOOKUP_H
#define PHALANX_CLI_LOOKUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLI_ROUTES_MAX ((size_t)32)
#define CLI_ROUTE_BYTES_MAX ((size_t)80)

/* Sorted, each as ip:port or [IPv6]:port. */
struct cli_lookup {
    size_t count;
    char routes[CLI_ROUTES_MAX][CLI_ROUTE_BYTES_MAX];
};

/* `address` is host:port. This starts a lookup, and returns what earlier ones have found. There are
 * no routes if none has succeeded, or if the host is an IP address or localhost. */
void cli_look_up(const char *address, struct cli_lookup *ret_lookup);

/* By the lookups so far. One IP address of each family is most likely one host. */
bool cli_name_has_several_hosts(const char *address);

#endif
