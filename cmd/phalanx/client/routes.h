/* The connections to one address of -addr. A name may resolve to many nodes, and each of its IP
 * addresses is a route. gRPC alone would keep using the first, even if it never responds. */
#ifndef PHALANX_CLI_ROUTES_H
#define PHALANX_CLI_ROUTES_H

#include "phalanx/client/lookup.h"
#include "rpc/client/client.h"

struct cli_routes;

/* Borrows the credentials. NULL: the address is not host:port. */
struct cli_routes *cli_routes_new(const char *address, struct rpc_credentials *credentials);
void cli_routes_free(struct cli_routes *routes);

/* Whether the name resolves to several hosts. Resolves it first if needed, within `timeout_ms`. */
bool cli_routes_has_several(struct cli_routes *routes, uint64_t timeout_ms);

/* Moves to the first route that connects within `timeout_ms`, beginning with the current one.
 * Routes that were given up count only after half of that time, or if all others fail. */
void cli_routes_choose(struct cli_routes *routes, uint64_t timeout_ms);

/* The current route's client. cli_routes_has_several() and cli_routes_choose() invalidate it. */
struct rpc_client *cli_routes_client(const struct cli_routes *routes);

/* Gives up the current route after a failure. False: no other route is left to try. */
bool cli_routes_give_up(struct cli_routes *routes);

/* The current route as ip:port; empty: gRPC resolves the name. */
const char *cli_routes_current(const struct cli_routes *routes);

/* Restricts all later requests to `route`, a value returned by cli_routes_current(). */
void cli_routes_pin(struct cli_routes *routes, const char *route);

#endif
