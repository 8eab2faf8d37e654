#include "phalanx/client/lookup.h"

#include "base/address.h"
#include "base/bytes.h"
#include "resolver/resolver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int compare(const void *left, const void *right) {
    return strcmp(left, right);
}

void cli_look_up(const char *address, struct cli_lookup *ret_lookup) {
    struct resolver_result found;
    struct address parts;
    ret_lookup->count = 0;
    if (resolver_refresh(address, 0) == 0)
        return;
    CHECK(address_split(address, &parts));
    resolver_get(address, &found);
    ret_lookup->count = least(found.count, CLI_ROUTES_MAX);
    for (size_t i = 0; i < ret_lookup->count; i++)
        (void)snprintf(ret_lookup->routes[i], CLI_ROUTE_BYTES_MAX,
                       strchr(found.ips[i], ':') ? "[%.45s]:%u" : "%.45s:%u", found.ips[i],
                       parts.port);
    qsort(ret_lookup->routes, ret_lookup->count, sizeof ret_lookup->routes[0], compare);
}

bool cli_name_has_several_hosts(const char *address) {
    struct resolver_result found;
    size_t ipv6_count = 0;
    resolver_get(address, &found);
    for (size_t i = 0; i < found.count; i++)
        if (strchr(found.ips[i], ':') != NULL)
            ipv6_count++;
    return ipv6_count > 1 || found.count - ipv6_count > 1;
}
