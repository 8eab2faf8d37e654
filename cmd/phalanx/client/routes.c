#include "phalanx/client/routes.h"

#include "phalanx/client/backoff.h"

#include <string.h>

static const char *target_of(const struct cli_route *route) {
    return route->ip[0] != '\0' ? route->ip : route->address;
}

bool cli_route_is_same(const struct cli_route *a, const struct cli_route *b) {
    return strcmp(target_of(a), target_of(b)) == 0;
}

/* ---- Dials ----------------------------------------------------------------------------------- */

/* The route's last dial; NULL: it is untried. */
static const struct cli_dial *find(const struct cli_routes *routes, const struct cli_route *route) {
    for (size_t i = 0; i < CLI_DIALS_MAX; i++)
        if (routes->dials[i].dialed_at_ms != 0 && cli_route_is_same(&routes->dials[i].route, route))
            return &routes->dials[i];
    return NULL;
}

void cli_routes_note(struct cli_routes *routes, const struct cli_dial *dial) {
    const struct cli_dial *last = find(routes, &dial->route);
    size_t oldest = 0;
    for (size_t i = 0; i < CLI_DIALS_MAX; i++)
        if (routes->dials[i].dialed_at_ms < routes->dials[oldest].dialed_at_ms)
            oldest = i;
    routes->dials[last != NULL ? (size_t)(last - routes->dials) : oldest] = *dial;
}

void cli_routes_reset(struct cli_routes *routes) {
    for (size_t i = 0; i < CLI_DIALS_MAX; i++)
        routes->dials[i].dialed_at_ms = 0;
    if (!routes->is_pinned)
        routes->preferred.address[0] = '\0';
}

/* ---- Choosing -------------------------------------------------------------------------------- */

struct search {
    const struct cli_routes *routes;
    uint64_t now_ms;
    struct cli_route best;
    uint64_t dialed_at_ms; /* of `best`; 0: it is untried; UINT64_MAX: there is none */
};

static struct cli_route route_at(const struct cli_routes *routes, size_t index) {
    struct cli_route route = {.index = index};
    memcpy(route.address, routes->addresses[index], sizeof route.address);
    return route;
}

/* Whether the search reaches the address of `a` after that of `b`. */
static bool is_after(const struct cli_routes *routes, const struct cli_route *a,
                     const struct cli_route *b) {
    bool a_wraps = a->index < routes->start;
    bool b_wraps = b->index < routes->start;
    return a_wraps == b_wraps ? a->index > b->index : a_wraps;
}

/* The names of one node take turns, because its certificate may lack some of them. */
static void consider(struct search *s, const struct cli_route *route) {
    const struct cli_dial *last = find(s->routes, route);
    if (last != NULL && s->now_ms < last->again_at_ms)
        return;
    uint64_t dialed_at_ms = last != NULL ? last->dialed_at_ms : 0;
    bool is_next_name = last != NULL && dialed_at_ms == s->dialed_at_ms &&
                        !is_after(s->routes, &s->best, &last->route) &&
                        is_after(s->routes, route, &last->route);
    if (dialed_at_ms < s->dialed_at_ms || is_next_name) {
        s->best = *route;
        s->dialed_at_ms = dialed_at_ms;
    }
}

static void consider_each_ip(struct search *s, struct cli_route route, bool is_random) {
    struct cli_lookup lookup = {0};
    if (route.ip[0] == '\0')
        cli_look_up(route.address, &lookup);
    if (lookup.count == 0)
        consider(s, &route);
    size_t first = is_random && lookup.count > 1 ? cli_random_below(lookup.count) : 0;
    for (size_t i = 0; i < lookup.count; i++) {
        memcpy(route.ip, lookup.routes[(first + i) % lookup.count], sizeof route.ip);
        consider(s, &route);
    }
}

bool cli_routes_next(const struct cli_routes *routes, uint64_t now_ms, bool is_random,
                     struct cli_route *ret_route) {
    struct search s = {routes, now_ms, .dialed_at_ms = UINT64_MAX};
    if (routes->preferred.address[0] != '\0')
        consider_each_ip(&s, routes->preferred, is_random);
    for (size_t i = 0; i < routes->count && !routes->is_pinned && s.dialed_at_ms != 0; i++) {
        size_t index = (routes->start + i) % routes->count;
        consider_each_ip(&s, route_at(routes, index), is_random || index > 0);
    }
    if (s.dialed_at_ms == UINT64_MAX)
        return false;
    *ret_route = s.best;
    return true;
}

bool cli_routes_has_untried(const struct cli_routes *routes) {
    struct cli_route route;
    return cli_routes_next(routes, 0, false, &route);
}

struct cli_route cli_routes_back_to_first(struct cli_routes *routes) {
    struct search s = {routes, .dialed_at_ms = UINT64_MAX};
    cli_routes_reset(routes);
    consider_each_ip(&s, route_at(routes, 0), true);
    return s.best;
}

bool cli_routes_is_first(const struct cli_routes *routes, const struct cli_route *route) {
    struct cli_lookup lookup;
    cli_look_up(routes->addresses[0], &lookup);
    for (size_t i = 0; i < lookup.count; i++)
        if (strcmp(lookup.routes[i], target_of(route)) == 0)
            return true;
    return lookup.count == 0 && route->index == 0;
}
