/* Decides which server to dial next. A name of -addr may resolve to many nodes, and each of its IP
 * addresses is a route. gRPC alone would keep using the first, even if it never responds. */
#ifndef PHALANX_CLI_ROUTES_H
#define PHALANX_CLI_ROUTES_H

#include "base/bounds.h"
#include "phalanx/client/lookup.h"

#include <stdbool.h>

/* Addresses on a command line; more are an error. */
#define CLI_ADDRESSES_MAX ((size_t)32)

/* The index of a leader that a response has named, and that -addr lacks. */
#define CLI_ADDRESS_OF_LEADER CLI_ADDRESSES_MAX

/* Beyond this many routes, the one that was dialed longest ago counts as untried again. */
#define CLI_DIALS_MAX (2 * CLI_ROUTES_MAX)

struct cli_route {
    size_t index; /* of the address */
    char address[ADDRESS_BYTES_MAX];
    char ip[CLI_ROUTE_BYTES_MAX]; /* ip:port; empty: the address is no name, or is not resolved */
};

struct cli_dial {
    struct cli_route route;
    uint64_t dialed_at_ms; /* 0: this slot is free */
    uint64_t again_at_ms;
};

/* The owner sets the first five fields, and zeroes the last. */
struct cli_routes {
    char (*addresses)[ADDRESS_BYTES_MAX]; /* borrowed */
    size_t count;
    size_t start;               /* the addresses are tried from this index on, wrapping around */
    struct cli_route preferred; /* is dialed before other untried ones; no address: none */
    bool is_pinned;             /* to `preferred` */
    struct cli_dial dials[CLI_DIALS_MAX];
};

/* Whether both lead to the same IP address and port, under whichever name. */
bool cli_route_is_same(const struct cli_route *a, const struct cli_route *b);

/* The first untried route, or else the one that was dialed longest ago. With `is_random`, the
 * routes of a name are in random order, so that the clients of a lost node do not all move to the
 * same one. False: none may be dialed at `now_ms`. This starts DNS lookups, but never waits for
 * them. */
bool cli_routes_next(const struct cli_routes *routes, uint64_t now_ms, bool is_random,
                     struct cli_route *ret_route);
bool cli_routes_has_untried(const struct cli_routes *routes);

/* Replaces the record of this route's last dial. */
void cli_routes_note(struct cli_routes *routes, const struct cli_dial *dial);

/* Makes all routes untried again. */
void cli_routes_reset(struct cli_routes *routes);

/* Makes all routes untried again, and returns a random route of the first address. */
struct cli_route cli_routes_back_to_first(struct cli_routes *routes);

/* Whether the first address, which the user prefers, leads to this route. */
bool cli_routes_is_first(const struct cli_routes *routes, const struct cli_route *route);

#endif
