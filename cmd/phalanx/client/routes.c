#include "phalanx/client/routes.h"

#include "os/clock.h"

#include <stdio.h>
#include <stdlib.h>

/* How long a connection may take before the next route is tried beside it (RFC 8305). */
#define STAGGER_MS 200

/* Once all routes are connecting, each is polled for this long in turn. */
#define GLANCE_MS 10

/* Minimum interval between DNS lookups. The name is resolved again once every route has failed. */
#define LOOKUP_INTERVAL_MS 1000

struct route {
    char text[CLI_ROUTE_BYTES_MAX];
    struct rpc_client *client;
    bool is_given_up;
};

struct cli_routes {
    char address[ADDRESS_BYTES_MAX];
    struct rpc_credentials *credentials;
    uint64_t lookup_at_ms; /* earliest time of the next DNS lookup; UINT64_MAX: never */
    bool is_stale;
    bool has_several;
    size_t count; /* at least 1 */
    size_t current;
    struct route list[CLI_ROUTES_MAX];
};

/* ---- The list -------------------------------------------------------------------------------- */

static void clear(struct cli_routes *routes) {
    for (size_t i = 0; i < routes->count; i++)
        rpc_client_free(routes->list[i].client);
    routes->count = routes->current = 0;
}

static bool add(struct cli_routes *routes, const char *text) {
    struct route *route = &routes->list[routes->count];
    *route = (struct route){0};
    (void)snprintf(route->text, sizeof route->text, "%s", text); /* a route always fits */
    if (rpc_client_new(routes->address, &route->client) != STATUS_OK)
        return false;
    if (text[0] != '\0')
        rpc_client_set_route(route->client, text);
    rpc_client_set_credentials(route->client, routes->credentials);
    routes->count++;
    return true;
}

static bool has_same(const struct cli_routes *routes, const struct cli_lookup *lookup) {
    for (size_t i = 0; i < lookup->count && lookup->count == routes->count; i++)
        if (strcmp(routes->list[i].text, lookup->routes[i]) != 0)
            return false;
    return lookup->count == routes->count;
}

/* A name with one address, or none, is left to the client, which also explains a failure. */
static void refresh(struct cli_routes *routes, uint64_t timeout_ms) {
    struct cli_lookup lookup;
    if (!routes->is_stale || clock_ms() < routes->lookup_at_ms)
        return;
    cli_look_up(routes->address, timeout_ms / 2, &lookup);
    routes->is_stale = false;
    routes->lookup_at_ms = clock_ms() + LOOKUP_INTERVAL_MS;
    if (lookup.count == 1)
        lookup.routes[0][0] = '\0';
    if (lookup.count == 0 || has_same(routes, &lookup))
        return;
    clear(routes);
    size_t ipv6_count = 0;
    for (size_t i = 0; i < lookup.count; i++) {
        CHECK(add(routes, lookup.routes[i]));
        ipv6_count += lookup.routes[i][0] == '[';
    }
    /* One address of each family is most likely one host. */
    routes->has_several = ipv6_count > 1 || lookup.count - ipv6_count > 1;
}

struct cli_routes *cli_routes_new(const char *address, struct rpc_credentials *credentials) {
    struct cli_routes *routes = calloc(1, sizeof *routes);
    CHECK(routes != NULL && strlen(address) < sizeof routes->address);
    memcpy(routes->address, address, strlen(address) + 1);
    routes->credentials = credentials;
    routes->is_stale = true;
    if (add(routes, ""))
        return routes;
    free(routes);
    return NULL;
}

void cli_routes_free(struct cli_routes *routes) {
    if (routes)
        clear(routes);
    free(routes);
}

void cli_routes_pin(struct cli_routes *routes, const char *route) {
    clear(routes);
    CHECK(add(routes, route));
    routes->lookup_at_ms = UINT64_MAX;
    routes->has_several = false;
}

bool cli_routes_has_several(struct cli_routes *routes, uint64_t timeout_ms) {
    refresh(routes, timeout_ms);
    return routes->has_several;
}

/* ---- Choosing -------------------------------------------------------------------------------- */

struct rpc_client *cli_routes_client(const struct cli_routes *routes) {
    return routes->list[routes->current].client;
}

const char *cli_routes_current(const struct cli_routes *routes) {
    return routes->list[routes->current].text;
}

bool cli_routes_give_up(struct cli_routes *routes) {
    CHECK(routes->current < routes->count);
    routes->list[routes->current].is_given_up = true;
    for (size_t step = 1; step < routes->count; step++) {
        size_t next = (routes->current + step) % routes->count;
        if (!routes->list[next].is_given_up) {
            routes->current = next;
            return true;
        }
    }
    for (size_t i = 0; i < routes->count; i++)
        routes->list[i].is_given_up = false;
    routes->current = (routes->current + 1) % routes->count;
    routes->is_stale = true;
    return false;
}

/* Polls each route once. False: a route is connected, or none is still connecting. */
static bool try_each(struct cli_routes *routes, uint64_t wait_ms, bool takes_given_up) {
    bool is_any_connecting = false;
    for (size_t step = 0; step < routes->count; step++) {
        size_t index = (routes->current + step) % routes->count;
        struct route *route = &routes->list[index];
        if (route->is_given_up && !takes_given_up)
            continue;
        enum rpc_connection connection = rpc_client_await(route->client, wait_ms);
        if (connection == RPC_CONNECTED) {
            routes->current = index;
            return false;
        }
        route->is_given_up |= connection == RPC_DISCONNECTED;
        is_any_connecting |= connection == RPC_CONNECTING;
    }
    return is_any_connecting;
}

void cli_routes_choose(struct cli_routes *routes, uint64_t timeout_ms) {
    uint64_t end_at_ms = clock_ms() + timeout_ms;
    refresh(routes, timeout_ms);
    if (routes->count == 1)
        return;
    bool is_waiting = try_each(routes, least(STAGGER_MS, timeout_ms / 2 / routes->count), false);
    while (is_waiting && clock_ms() + GLANCE_MS < end_at_ms)
        is_waiting = try_each(routes, GLANCE_MS, clock_ms() + timeout_ms / 2 > end_at_ms);
    if (!rpc_client_is_connected(cli_routes_client(routes)))
        (void)try_each(routes, 0, true); /* if no route connects, the request reports the error */
}
