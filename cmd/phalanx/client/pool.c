#include "phalanx/client/pool.h"

#include "os/clock.h"
#include "phalanx/client/backoff.h"
#include "phalanx/client/retry.h"
#include "resolver/resolver.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

/* Five nodes serve without two of them, so one of any three works. Further connections probably
 * only add load, and wait for the backoff. Beyond the maximum, the oldest is closed. */
#define PROMPT_CONNECTIONS 3
#define CONNECTIONS_MAX 6

/* How long a dial may take before the next route is dialed beside it (RFC 8305). A new command
 * gives the routes of its first name less time, so that a nearby node wins. Running commands
 * reconnect in crowds, so they wait for a whole CLI_HANDSHAKE_MS. */
#define STAGGER_MS 500
#define FIRST_STAGGER_MS 200

/* gRPC can wait for only one dial at a time, so the others are polled, less often as time
 * passes. */
#define POLL_MS_MIN 20
#define POLL_MS_MAX 200

/* At most this long after it has left its first address, a command tries it again. */
#define RETURN_MS 20000

enum state { CLOSED, RESOLVING, CONNECTING, CONNECTED, FAILED };

struct connection {
    enum state state;
    struct cli_route route;
    struct rpc_client *client; /* NULL before CONNECTING */
    uint64_t dialed_at_ms;
    uint64_t replace_at_ms;
    uint64_t retry_at_ms; /* if its last attempt has failed */
};

struct cli_pool {
    struct cli_routes routes;
    struct rpc_credentials *credentials;
    enum rpc_client_use use;
    struct connection connections[CONNECTIONS_MAX];
    struct connection *current; /* NULL: none is chosen */
    struct cli_route reported;
    bool has_connected;
    uint64_t timeout_ms;
    uint64_t outage_at_ms; /* 0: the last request has succeeded */
    uint64_t return_at_ms;
    struct cli_cluster cluster;
    uint64_t generation; /* of the credentials */
    unsigned seen_outages;
};

/* The outages that this process's renewals have come through. A watch sends no requests, so it
 * learns from this, sooner than from its pings, that its server may be gone. */
static atomic_uint renewal_outages;

static const struct connection *end_of(const struct cli_pool *pool) {
    return pool->connections + CONNECTIONS_MAX;
}

static bool keeps_running(const struct cli_pool *pool) {
    return pool->use != RPC_USE_PROBES && pool->use != RPC_USE_REQUESTS;
}

static bool is_dialing(const struct connection *c) {
    return c->state == RESOLVING || c->state == CONNECTING;
}

static uint64_t outage_ms(const struct cli_pool *pool) {
    return pool->outage_at_ms != 0 ? clock_ms() - pool->outage_at_ms : 0;
}

/* A command that exits at its timeout gets several attempts within it. */
static uint64_t retry_ms(const struct cli_pool *pool) {
    return least(cli_backoff_retry_ms(outage_ms(pool)),
                 keeps_running(pool) ? pool->timeout_ms : pool->timeout_ms / 8);
}

static uint64_t hanging_ms(const struct cli_pool *pool) {
    return least(cli_backoff_hanging_ms(outage_ms(pool)),
                 keeps_running(pool) ? pool->timeout_ms : pool->timeout_ms / 2);
}

static uint64_t stagger_ms(const struct cli_pool *pool) {
    if (keeps_running(pool) && pool->has_connected)
        return least(CLI_HANDSHAKE_MS, pool->timeout_ms / 3);
    return least(STAGGER_MS, pool->timeout_ms / 5);
}

/* How long a new connection is kept before another dial may replace it.
 *
 * A single address may be a load balancer, which can pick a partitioned member several times in a
 * row. Lease renewals must find a working member before the lease expires, so they replace their
 * connection sooner. They do so only for two timeouts, which is at most the lease's TTL. */
static uint64_t replace_ms(const struct cli_pool *pool) {
    bool is_urgent = pool->use == RPC_USE_RENEWALS && !cli_pool_has_several(pool) &&
                     outage_ms(pool) < 2 * pool->timeout_ms;
    return is_urgent ? hanging_ms(pool) : cli_backoff_costly_ms(outage_ms(pool));
}

struct census {
    size_t open_count;
    const struct connection *newest_dial; /* NULL: none is in progress */
    const struct connection *newest;      /* NULL: none is open */
};

static bool is_newer(const struct connection *c, const struct connection *other) {
    return other == NULL || c->dialed_at_ms >= other->dialed_at_ms;
}

static struct census take_census(const struct cli_pool *pool) {
    struct census census = {0};
    for (const struct connection *c = pool->connections; c < end_of(pool); c++) {
        if (c->state == CLOSED)
            continue;
        census.open_count++;
        if (is_dialing(c) && is_newer(c, census.newest_dial))
            census.newest_dial = c;
        if (is_newer(c, census.newest))
            census.newest = c;
    }
    return census;
}

/* ---- One connection -------------------------------------------------------------------------- */

/* A probe dials each route only once. */
static void allow_redial(struct cli_pool *pool, const struct connection *c, uint64_t at_ms) {
    if (pool->use == RPC_USE_PROBES)
        at_ms = UINT64_MAX;
    cli_routes_note(&pool->routes, &(struct cli_dial){c->route, c->dialed_at_ms, at_ms});
}

static void disconnect_for(struct cli_pool *pool, struct connection *c, uint64_t pause_ms) {
    if (c->state == CLOSED)
        return;
    allow_redial(pool, c, c->dialed_at_ms + pause_ms);
    rpc_client_free(c->client);
    *c = (struct connection){.state = CLOSED};
    if (pool->current == c)
        pool->current = NULL;
}

static void disconnect(struct cli_pool *pool, struct connection *c) {
    disconnect_for(pool, c, retry_ms(pool));
}

static struct connection *dial(struct cli_pool *pool, const struct cli_route *route) {
    struct connection *oldest = pool->connections;
    for (struct connection *c = pool->connections; c < end_of(pool); c++)
        if (c->dialed_at_ms < oldest->dialed_at_ms)
            oldest = c;
    disconnect(pool, oldest);
    *oldest = (struct connection){RESOLVING, *route, .dialed_at_ms = clock_ms()};
    oldest->replace_at_ms = oldest->dialed_at_ms + hanging_ms(pool);
    allow_redial(pool, oldest, oldest->replace_at_ms);
    return oldest;
}

static rpc_client_should_leave should_leave;

/* Once a name is resolved, its routes are dialed in its place. The client explains a failure. */
static void resolve(struct cli_pool *pool, struct connection *c, uint64_t wait_ms) {
    if (c->route.ip[0] == '\0' && resolver_is_name(c->route.address)) {
        struct cli_lookup lookup;
        if (resolver_refresh(c->route.address, wait_ms) == 0)
            return;
        cli_look_up(c->route.address, &lookup);
        if (lookup.count > 0) {
            disconnect(pool, c);
            return;
        }
    }
    CHECK(rpc_client_new(c->route.address, &c->client) == STATUS_OK);
    rpc_client_set_use(c->client, pool->use);
    rpc_client_supervise_watches(c->client, should_leave, pool);
    if (c->route.ip[0] != '\0')
        rpc_client_set_route(c->client, c->route.ip);
    rpc_client_set_credentials(c->client, pool->credentials);
    c->state = CONNECTING;
}

/* Waits for a dial. False: it has failed, and the connection is closed. */
static bool advance(struct cli_pool *pool, struct connection *c, uint64_t wait_ms,
                    struct rpc_outcome *ret_outcome) {
    if (c->state == RESOLVING)
        resolve(pool, c, wait_ms);
    if (c->state != CONNECTING)
        return true;
    enum rpc_connection connection = rpc_client_await(c->client, wait_ms, ret_outcome);
    if (connection == RPC_CONNECTED) {
        c->state = CONNECTED;
        c->replace_at_ms = c->dialed_at_ms + replace_ms(pool);
    } else if (connection == RPC_DISCONNECTED) {
        bool backs_off = keeps_running(pool) && cli_remedy_of(ret_outcome) == CLI_BACK_OFF;
        disconnect_for(pool, c,
                       backs_off ? cli_backoff_costly_ms(outage_ms(pool)) : retry_ms(pool));
    }
    return connection != RPC_DISCONNECTED;
}

/* ---- Staying in the cluster ------------------------------------------------------------------ */

void cli_pool_set_cluster(struct cli_pool *pool, struct cli_cluster cluster) {
    pool->cluster = cluster;
    pool->cluster.returns_to_first &= keeps_running(pool);
}

/* A reinstalled host that has started alone is healthy, but lacks the keys and leases. It has
 * another ID, or does not know the user. etcd has no such request. */
static bool is_of_other_cluster(const struct cli_pool *pool, struct rpc_client *client,
                                struct rpc_outcome *ret_reason) {
    struct node_status status;
    pool->cluster.ask(pool->cluster.context, client, stagger_ms(pool), &status, ret_reason);
    if (ret_reason->code != RPC_OK)
        return cli_remedy_of(ret_reason) != CLI_ANOTHER_SERVER &&
               ret_reason->code != RPC_UNIMPLEMENTED;
    *ret_reason = (struct rpc_outcome){.detail = "the server belongs to another cluster"};
    return status.cluster_id != 0 && status.cluster_id != pool->cluster.id;
}

/* Whether a failover may use this new connection; if not, it is closed. A restored cluster has a
 * new ID too, so another cluster remains the last resort of a command that keeps running. */
static bool check_cluster(struct cli_pool *pool, struct connection *c,
                          struct rpc_outcome *ret_outcome) {
    struct rpc_outcome reason;
    bool is_last_resort = keeps_running(pool) && outage_ms(pool) >= CLI_FAILOVER_MS;
    if (pool->cluster.id == 0 || is_last_resort || !cli_pool_has_several(pool) ||
        !is_of_other_cluster(pool, c->client, &reason))
        return true;
    *ret_outcome = (struct rpc_outcome){.code = RPC_UNAVAILABLE, .is_not_applied = true};
    memcpy(ret_outcome->detail, reason.detail, sizeof reason.detail);
    disconnect_for(pool, c, CLI_FAILOVER_MS - outage_ms(pool) % CLI_FAILOVER_MS);
    return false;
}

/* ---- Returning to the first address ---------------------------------------------------------- */

/* Some learners refuse etcd's API although they are healthy, so this tries a request of that API
 * which needs no permission. A return is not worth a login. */
static bool serves_cluster(const struct cli_pool *pool, struct rpc_client *client) {
    const struct kv_request any_lease = {.operation = KV_LEASE_READ, .lease = 1};
    struct kv_response response;
    struct rpc_outcome outcome;
    rpc_client_set_token(client, pool->cluster.token);
    rpc_client_etcd(client, &any_lease, NULL, stagger_ms(pool), &response, &outcome);
    return outcome.code == RPC_OK && response.cluster_id == pool->cluster.id;
}

/* Outside an outage, only a connection to the first address is open beside the current one. */
static struct connection *find_or_dial_first(struct cli_pool *pool) {
    for (struct connection *c = pool->connections; c < end_of(pool); c++)
        if (c->state != CLOSED && c != pool->current)
            return c;
    const struct cli_route route = cli_routes_back_to_first(&pool->routes);
    return dial(pool, &route);
}

/* True: another connection is current now. The dial spans several calls, so it delays no
 * request. */
static bool return_to_first(struct cli_pool *pool) {
    struct rpc_outcome ignored;
    if (!pool->cluster.returns_to_first || clock_ms() < pool->return_at_ms)
        return false;
    struct connection *before = pool->current;
    if (!cli_routes_is_first(&pool->routes, &before->route)) {
        struct connection *first = find_or_dial_first(pool);
        if (advance(pool, first, 0, &ignored) && is_dialing(first))
            return false;
        if (first->state != CLOSED && rpc_client_is_serving(first->client, stagger_ms(pool)) &&
            serves_cluster(pool, first->client)) {
            first->state = CONNECTED;
            pool->current = first;
        } else {
            disconnect(pool, first);
        }
    }
    pool->return_at_ms = clock_ms() + cli_jitter_ms(RETURN_MS);
    return pool->current != before;
}

/* A watch that has begun is a success, although its attempt goes on. */
static bool should_leave(void *context) {
    struct cli_pool *pool = context;
    cli_pool_succeed(pool);
    return pool->seen_outages != atomic_load(&renewal_outages) || return_to_first(pool);
}

/* ---- Connecting ------------------------------------------------------------------------------ */

static uint64_t next_dial_at_ms(const struct cli_pool *pool, const struct cli_route *route) {
    const struct census census = take_census(pool);
    const struct connection *newest = census.newest;
    if (newest == NULL)
        return 0;
    if (!pool->has_connected && route->index == 0 && census.open_count < CONNECTIONS_MAX)
        return newest->dialed_at_ms + least(FIRST_STAGGER_MS, pool->timeout_ms / 10);
    if (census.open_count < PROMPT_CONNECTIONS)
        return is_dialing(newest) ? newest->dialed_at_ms + stagger_ms(pool) : 0;
    if (keeps_running(pool))
        return newest->replace_at_ms;
    return least(newest->replace_at_ms, newest->dialed_at_ms + pool->timeout_ms / 10);
}

/* New credentials end the backoff, because the servers may have refused the old ones. */
static void dial_if_due(struct cli_pool *pool) {
    struct cli_route route;
    uint64_t generation = rpc_client_credentials_generation(pool->credentials);
    if (generation != pool->generation)
        cli_routes_reset(&pool->routes);
    pool->generation = generation;
    if (cli_routes_next(&pool->routes, clock_ms(), pool->has_connected, &route) &&
        clock_ms() >= next_dial_at_ms(pool, &route))
        (void)dial(pool, &route);
}

static bool is_being_replaced(const struct cli_pool *pool, const struct connection *old) {
    for (const struct connection *c = pool->connections; c < end_of(pool); c++)
        if (is_dialing(c) && cli_route_is_same(&c->route, &old->route))
            return true;
    return false;
}

/* The failed connection whose turn it is; NULL: none. An attempt that hangs holds up the dials. So
 * it waits for the first few, and a connection that is being replaced must pass a health check. */
static struct connection *find_retry(struct cli_pool *pool) {
    const struct census census = take_census(pool);
    if (census.newest_dial != NULL && census.open_count <= PROMPT_CONNECTIONS &&
        clock_ms() < census.newest_dial->dialed_at_ms + stagger_ms(pool) + STAGGER_MS)
        return NULL;
    struct connection *next = NULL;
    for (struct connection *c = pool->connections; c < end_of(pool); c++) {
        if (c->state == FAILED && (next == NULL || c->retry_at_ms < next->retry_at_ms))
            next = c;
    }
    if (next == NULL || clock_ms() < next->retry_at_ms)
        return NULL;
    if (!is_being_replaced(pool, next) || rpc_client_is_serving(next->client, STAGGER_MS))
        return next;
    next->retry_at_ms = clock_ms() + retry_ms(pool);
    return NULL;
}

/* Closes what the connection replaces, and the dials that it has beaten. */
static void close_rivals(struct cli_pool *pool, const struct connection *winner) {
    for (struct connection *c = pool->connections; c < end_of(pool); c++)
        if (c != winner && (cli_route_is_same(&c->route, &winner->route) ||
                            (is_dialing(c) && keeps_running(pool))))
            disconnect(pool, c);
}

/* Polls the dials until one has ended, and waits `wait_ms` for the newest. */
static enum rpc_connection advance_all(struct cli_pool *pool, uint64_t wait_ms,
                                       struct rpc_outcome *ret_outcome) {
    const struct connection *newest = take_census(pool).newest_dial;
    for (struct connection *c = pool->connections; c < end_of(pool); c++) {
        const struct cli_route route = c->route;
        if (c->state == FAILED && !rpc_client_is_still_connected(c->client))
            disconnect(pool, c);
        if (!advance(pool, c, c == newest ? wait_ms : 0, ret_outcome) ||
            (c->state == CONNECTED && !check_cluster(pool, c, ret_outcome))) {
            pool->reported = route;
            return RPC_DISCONNECTED;
        }
        if (c->state == CONNECTED) {
            close_rivals(pool, c);
            pool->current = c;
            return RPC_CONNECTED;
        }
    }
    return RPC_CONNECTING;
}

static enum rpc_connection take_step(struct cli_pool *pool, struct rpc_outcome *ret_outcome) {
    enum rpc_connection connection = advance_all(pool, 0, ret_outcome);
    if (connection != RPC_CONNECTING)
        return connection;
    dial_if_due(pool);
    pool->current = find_retry(pool);
    if (pool->current != NULL)
        return RPC_CONNECTED;
    uint64_t wait_ms = least(POLL_MS_MIN + outage_ms(pool) / 10, POLL_MS_MAX);
    if (take_census(pool).newest_dial != NULL)
        return advance_all(pool, wait_ms, ret_outcome);
    (void)poll(NULL, 0, (int)wait_ms);
    return RPC_CONNECTING;
}

static void note_outage(struct cli_pool *pool) {
    if (pool->outage_at_ms == 0)
        pool->outage_at_ms = clock_ms();
}

enum rpc_connection cli_pool_connect(struct cli_pool *pool, uint64_t until_ms, uint64_t timeout_ms,
                                     struct rpc_outcome *ret_outcome) {
    pool->timeout_ms = timeout_ms;
    pool->seen_outages = atomic_load(&renewal_outages);
    if (pool->current != NULL && !rpc_client_is_still_connected(pool->current->client)) {
        disconnect(pool, pool->current);
        cli_routes_reset(&pool->routes);
    }
    if (pool->current != NULL)
        (void)return_to_first(pool);
    while (pool->current == NULL) {
        note_outage(pool);
        if (clock_ms() >= until_ms)
            return RPC_CONNECTING;
        if (take_step(pool, ret_outcome) == RPC_DISCONNECTED)
            return RPC_DISCONNECTED;
    }
    pool->has_connected = true;
    pool->reported = pool->current->route;
    pool->current->state = CONNECTED;
    pool->current->retry_at_ms = clock_ms() + retry_ms(pool);
    return RPC_CONNECTED;
}

/* ---- Results --------------------------------------------------------------------------------- */

void cli_pool_succeed(struct cli_pool *pool) {
    bool may_return = pool->cluster.returns_to_first && take_census(pool).open_count > 1 &&
                      !cli_routes_is_first(&pool->routes, &pool->current->route);
    for (struct connection *c = pool->connections; c < end_of(pool); c++) {
        if (c == pool->current)
            continue;
        if (c->state == FAILED && pool->outage_at_ms != 0 && pool->use == RPC_USE_RENEWALS)
            atomic_fetch_add(&renewal_outages, 1);
        if (!may_return || c->route.index != 0 || c->state == CONNECTED)
            disconnect(pool, c);
    }
    if (pool->outage_at_ms != 0)
        pool->return_at_ms = clock_ms() + cli_jitter_ms(RETURN_MS);
    pool->outage_at_ms = 0;
    /* The earlier addresses have failed once, so the next failover tries them last. */
    if (pool->current->route.index != CLI_ADDRESS_OF_LEADER)
        pool->routes.start = pool->current->route.index;
    cli_routes_reset(&pool->routes);
}

/* A TCP load balancer keeps a connection open although its member is dead or partitioned. So a
 * second connection to the same address may do better. */
void cli_pool_fail(struct cli_pool *pool) {
    struct connection *c = pool->current;
    note_outage(pool);
    allow_redial(pool, c, c->replace_at_ms);
    c->state = FAILED;
    pool->current = NULL;
}

bool cli_pool_has_untried(const struct cli_pool *pool) {
    return take_census(pool).newest_dial != NULL || cli_routes_has_untried(&pool->routes);
}

void cli_pool_start_over(struct cli_pool *pool) {
    if (pool->current == NULL && !cli_pool_has_untried(pool))
        cli_routes_reset(&pool->routes);
}

bool cli_pool_skip(struct cli_pool *pool) {
    if (pool->current == NULL)
        return false;
    disconnect(pool, pool->current);
    return cli_pool_has_untried(pool);
}

/* ---- The pool -------------------------------------------------------------------------------- */

struct cli_pool *cli_pool_new(char (*addresses)[ADDRESS_BYTES_MAX], size_t count,
                              struct rpc_credentials *credentials, enum rpc_client_use use) {
    struct cli_pool *pool = calloc(1, sizeof *pool);
    CHECK(pool != NULL);
    pool->routes.addresses = addresses;
    pool->routes.count = count;
    pool->credentials = credentials;
    pool->generation = rpc_client_credentials_generation(credentials);
    pool->use = use;
    return pool;
}

void cli_pool_free(struct cli_pool *pool) {
    for (size_t i = 0; pool != NULL && i < CONNECTIONS_MAX; i++)
        rpc_client_free(pool->connections[i].client);
    free(pool);
}

void cli_pool_set_use(struct cli_pool *pool, enum rpc_client_use use) {
    pool->use = use;
}

void cli_pool_prefer(struct cli_pool *pool, const struct cli_route *route) {
    if (!pool->routes.is_pinned)
        pool->routes.preferred = *route;
}

void cli_pool_pin(struct cli_pool *pool, const struct cli_route *route) {
    pool->routes.preferred = *route;
    pool->routes.is_pinned = true;
}

struct rpc_client *cli_pool_client(const struct cli_pool *pool) {
    return pool->current->client;
}

uint64_t cli_pool_dialed_at_ms(const struct cli_pool *pool) {
    return pool->current != NULL ? pool->current->dialed_at_ms : 0;
}

const struct cli_route *cli_pool_route(const struct cli_pool *pool) {
    return &pool->reported;
}

bool cli_pool_is_dialing(const struct cli_pool *pool, size_t index,
                         struct rpc_outcome *ret_outcome) {
    static const struct rpc_outcome resolving = {
        .code = RPC_UNAVAILABLE,
        .is_not_applied = true,
        .detail = "cannot connect: DNS look-up failed (No response from the DNS servers yet)"};
    static const struct rpc_outcome connecting = {
        .code = RPC_UNAVAILABLE,
        .is_not_applied = true,
        .detail = "cannot connect: the connection timed out: the host is down or overloaded, or a "
                  "firewall drops the packets"};
    for (const struct connection *c = pool->connections; c < end_of(pool); c++)
        if (is_dialing(c) && c->route.index == index) {
            *ret_outcome = c->state == RESOLVING ? resolving : connecting;
            return true;
        }
    return false;
}

bool cli_pool_has_several(const struct cli_pool *pool) {
    return pool->routes.count > 1 || pool->reported.index != 0 ||
           (!pool->routes.is_pinned && cli_name_has_several_hosts(pool->routes.addresses[0]));
}
