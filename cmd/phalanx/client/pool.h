/* The connections of one thread to a cluster. Normally there is one. After a failed request it
 * stays open, because the cause may be an election, and other servers are dialed beside it.
 * Requests then take turns among the connections, until one succeeds and the others are closed.
 *
 *   resolving --> connecting --> connected <--> failed
 *
 * Any of these can end in a closed connection. backoff.h has the intervals. */
#ifndef PHALANX_CLI_POOL_H
#define PHALANX_CLI_POOL_H

#include "phalanx/client/routes.h"
#include "rpc/client/client.h"

struct cli_pool;

/* Borrows the addresses, which are valid, and the credentials. */
struct cli_pool *cli_pool_new(char (*addresses)[ADDRESS_BYTES_MAX], size_t count,
                              struct rpc_credentials *credentials, enum rpc_client_use use);
void cli_pool_free(struct cli_pool *pool);

/* Before the first request. */
void cli_pool_set_use(struct cli_pool *pool, enum rpc_client_use use);

/* Asks a server for its status, with the caller's login. */
typedef void cli_ask_status(void *context, struct rpc_client *client, uint64_t timeout_ms,
                            struct node_status *ret_status, struct rpc_outcome *ret_outcome);

struct cli_cluster {
    uint64_t id; /* 0: any cluster will do */
    bool returns_to_first;
    const char *token;   /* borrowed from the login */
    cli_ask_status *ask; /* logs in again if the token has expired */
    void *context;
};

/* From now on, the pool prefers this cluster in a failover. A command that keeps running may
 * also return to its first address once that serves this cluster again. */
void cli_pool_set_cluster(struct cli_pool *pool, struct cli_cluster cluster);

/* Dials this route next, unless it has been tried; or from now on only this route. */
void cli_pool_prefer(struct cli_pool *pool, const struct cli_route *route);
void cli_pool_pin(struct cli_pool *pool, const struct cli_route *route);

/* Waits for the connection of the next attempt. `timeout_ms` is that of the whole request; a short
 * one shortens the intervals.
 *
 * RPC_CONNECTED     cli_pool_client() has it.
 * RPC_DISCONNECTED  a dial has failed, as `ret_outcome` says. Call this again to go on.
 * RPC_CONNECTING    the time is `until_ms`. The dials continue. */
enum rpc_connection cli_pool_connect(struct cli_pool *pool, uint64_t until_ms, uint64_t timeout_ms,
                                     struct rpc_outcome *ret_outcome);
struct rpc_client *cli_pool_client(const struct cli_pool *pool);

/* When the current connection was dialed; 0: there is none. */
uint64_t cli_pool_dialed_at_ms(const struct cli_pool *pool);

/* The route that cli_pool_connect() has last reported on. At first, its address is empty. */
const struct cli_route *cli_pool_route(const struct cli_pool *pool);

/* How the attempt on cli_pool_client() ended. Only CLI_ANOTHER_SERVER (retry.h) is a failure. */
void cli_pool_succeed(struct cli_pool *pool);
void cli_pool_fail(struct cli_pool *pool);

/* Whether a dial of the address with this index is in progress, and if so, what it waits for. */
bool cli_pool_is_dialing(const struct cli_pool *pool, size_t index,
                         struct rpc_outcome *ret_outcome);

/* Whether another server could take an attempt that hangs. */
bool cli_pool_has_several(const struct cli_pool *pool);

/* A pool for probes dials each route once. It has untried routes while some are undialed or still
 * connecting. Only if it has none, and no connection, does starting over dial them again. */
bool cli_pool_has_untried(const struct cli_pool *pool);
void cli_pool_start_over(struct cli_pool *pool);

/* Closes cli_pool_client(), to go on with another route. False: there was no connection, or no
 * other route is left. */
bool cli_pool_skip(struct cli_pool *pool);

#endif
