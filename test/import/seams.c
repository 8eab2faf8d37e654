/* The CLI's calls to its RPC client, the clock and chance. CMakeLists.txt redirects them here. */
#include "rpc/client/client.h"
#include "world.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

/* The linker dictates the names, and a run frees nothing (world.h).
 * NOLINTBEGIN(bugprone-reserved-identifier,clang-analyzer-unix.Malloc) */
#pragma GCC diagnostic ignored "-Wmissing-prototypes"
#pragma GCC diagnostic ignored "-Wunused-parameter"

#define WATCH_IDLE_MS 200
#define KEEPALIVE_MS 15000 /* after which a watch gives up a silent server */

struct rpc_client {
    struct server *server;
    unsigned outage_count; /* of the server, when it connected */
    bool is_connected;
    rpc_client_should_leave *should_leave;
    void *supervisor;
};

static void *copy_of(const void *data, size_t size) {
    void *copy = calloc(size + 1, 1);
    CHECK(copy != NULL);
    return size > 0 ? memcpy(copy, data, size) : copy;
}

static void own_item(struct kv_item *item) {
    item->key.data = copy_of(item->key.data, item->key.len);
    item->value.data = copy_of(item->value.data, item->value.len);
}

static void own_result(struct kv_result *result) {
    struct kv_item *items = copy_of(result->items, result->item_count * sizeof *items);
    struct kv_result *results = copy_of(result->results, result->result_count * sizeof *results);
    for (size_t i = 0; i < result->item_count; i++)
        own_item(&items[i]);
    for (size_t i = 0; i < result->result_count; i++)
        own_result(&results[i]);
    result->items = items;
    result->results = results;
}

/* Returns false. */
static bool fail(struct rpc_outcome *ret_outcome, enum rpc_code code, bool is_not_applied,
                 const char *why) {
    *ret_outcome = (struct rpc_outcome){code, .is_not_applied = is_not_applied};
    snprintf(ret_outcome->detail, sizeof ret_outcome->detail, "%s", why);
    return false;
}

/* ---- Connections ----------------------------------------------------------------------------- */

static bool is_down(const struct rpc_client *client) {
    return world.now_ms < client->server->down_until_ms;
}

static bool is_silent(const struct rpc_client *client) {
    return is_down(client) && client->server->is_silent;
}

enum status __wrap_rpc_client_new(const char *address, struct rpc_client **ret_client) {
    const struct rpc_client client = {&world.servers[strtol(strchr(address, ':') + 1, NULL, 10)],
                                      .is_connected = false};
    *ret_client = copy_of(&client, sizeof client);
    return STATUS_OK;
}

enum rpc_connection __wrap_rpc_client_await(struct rpc_client *client, uint64_t timeout_ms,
                                            struct rpc_outcome *ret_outcome) {
    world_elapse(is_silent(client) ? timeout_ms : world.round_trip_ms);
    if (is_silent(client))
        return RPC_CONNECTING;
    client->is_connected = !is_down(client) || fail(ret_outcome, RPC_UNAVAILABLE, true,
                                                    "cannot connect: Connection refused");
    client->outage_count = client->server->outage_count;
    return client->is_connected ? RPC_CONNECTED : RPC_DISCONNECTED;
}

bool __wrap_rpc_client_is_still_connected(struct rpc_client *client) {
    return client->is_connected &&
           (is_silent(client) || client->outage_count == client->server->outage_count);
}

/* Half a round trip. False: the call has failed. */
static bool travel(struct rpc_client *client, uint64_t deadline_ms,
                   struct rpc_outcome *ret_outcome) {
    world_elapse(world.round_trip_ms / 2 + 1);
    while (is_silent(client) && world.now_ms < deadline_ms)
        world_elapse(WORLD_TICK_MS);
    if (world.now_ms >= deadline_ms)
        return fail(ret_outcome, RPC_DEADLINE_EXCEEDED, false, "Deadline Exceeded");
    if (!__wrap_rpc_client_is_still_connected(client))
        return fail(ret_outcome, RPC_UNAVAILABLE, false, "Socket closed");
    *ret_outcome = (struct rpc_outcome){RPC_OK};
    return true;
}

/* ---- Calls ----------------------------------------------------------------------------------- */

static enum rpc_code code_of(const struct kv_response *response) {
    switch ((int)response->problem) {
    case KV_PROBLEM_NONE: CHECK(response->status == STATUS_OK); return RPC_OK;
    case KV_PROBLEM_LEASE_NOT_FOUND: return RPC_NOT_FOUND;
    case KV_PROBLEM_LEASE_EXISTS: return RPC_FAILED_PRECONDITION;
    case KV_PROBLEM_COMPACTED:
    case KV_PROBLEM_FUTURE_REVISION: return RPC_OUT_OF_RANGE;
    default: return RPC_INVALID_ARGUMENT;
    }
}

/* Only a linearizable read of all keys is certain to be current. */
static void make_stale(const struct server *server, const struct kv_request *request,
                       struct kv_response *response) {
    int64_t *listed = copy_of(response->leases, response->lease_count * sizeof *listed);
    size_t count = 0;
    for (size_t i = 0; i < response->lease_count; i++)
        if (server->cluster->leases[listed[i]].granted_at_ms + server->lag_ms <= world.now_ms)
            listed[count++] = listed[i];
    response->leases = listed;
    response->lease_count = count;
    if (request->operation == KV_RANGE && request->range.span.end.len == 0 &&
        response->revision > 1 && faults_hit(FAULT_READ_RULE, 30))
        response->revision--;
}

/* What the server does between the two halves of a round trip. */
static void serve(const struct server *server, struct kv_request request, const struct kv_txn *txn,
                  struct kv_response *ret_response, struct rpc_outcome *ret_outcome) {
    if (txn != NULL)
        request = cluster_request_of(txn);
    request.page_bytes = 0; /* like etcd */
    if (server->is_learner) {
        (void)fail(ret_outcome, RPC_FAILED_PRECONDITION, true, "rpc not supported for learner");
        return;
    }
    bool is_first_batch = txn != NULL && !world.has_import_written; /* it has no witness */
    if (kv_request_is_write(&request) && faults_hit(FAULT_LATE_REQUEST, is_first_batch ? 50 : 10)) {
        faults_delay(server->cluster, &request, txn);
        (void)fail(ret_outcome, RPC_UNAVAILABLE, false, "the request is delayed");
        return;
    }
    struct kv_response response = cluster_serve(server->cluster, &request);
    own_result(&response.result);
    make_stale(server, &request, &response);
    *ret_outcome = (struct rpc_outcome){RPC_OK};
    if (faults_hit(FAULT_LOST_RESPONSE, 3))
        (void)fail(ret_outcome, RPC_UNAVAILABLE, false, "the response was lost");
    else if (code_of(&response) != RPC_OK)
        (void)fail(ret_outcome, code_of(&response), true, kv_problem_text(response.problem));
    else
        *ret_response = response;
}

static void trace(const struct rpc_client *client, const struct kv_request *request,
                  const struct kv_response *response, const struct rpc_outcome *outcome) {
    static const char *const names[] = {
        [KV_TXN] = "txn",           [KV_RANGE] = "range",         [KV_LEASE_GRANT] = "grant",
        [KV_LEASE_RENEW] = "renew", [KV_LEASE_REVOKE] = "revoke", [KV_LEASE_READ] = "ttl",
        [KV_LEASE_LIST] = "leases"};
    world_trace("  port %td: %s, lease %" PRIx64 ", revision %" PRId64 " %s",
                client->server - world.servers, names[request->operation], request->lease,
                response->revision, outcome->detail);
}

/* The requests share one round trip. */
static void call(struct rpc_client *client, const struct kv_request *requests, size_t count,
                 const struct kv_txn *txn, uint64_t timeout_ms, rpc_response_sink *sink,
                 void *context) {
    uint64_t deadline_ms = world.now_ms + timeout_ms;
    struct kv_response *responses = calloc(count, sizeof *responses);
    struct rpc_outcome *outcomes = calloc(count, sizeof *outcomes);
    struct rpc_outcome link;
    CHECK(responses != NULL && outcomes != NULL);
    if (travel(client, deadline_ms, &link)) {
        for (size_t i = 0; i < count; i++)
            serve(client->server, requests[i], txn, &responses[i], &outcomes[i]);
        if (outcomes[0].code == RPC_OK)
            faults_after_request(client->server, requests);
        (void)travel(client, deadline_ms, &link);
    }
    for (size_t i = 0; i < count; i++) {
        if (link.code != RPC_OK) {
            responses[i] = (struct kv_response){0};
            outcomes[i] = link;
        }
        trace(client, &requests[i], &responses[i], &outcomes[i]);
        sink(context, i, &responses[i], &outcomes[i]);
    }
    if (txn != NULL && responses[0].result.is_success)
        faults_after_batch();
    free(responses);
    free(outcomes);
}

struct single {
    struct kv_response *response;
    struct rpc_outcome *outcome;
};

static void take_single(void *context, size_t index, const struct kv_response *response,
                        const struct rpc_outcome *outcome) {
    const struct single *single = context;
    *single->outcome = *outcome;
    if (outcome->code == RPC_OK)
        *single->response = *response;
}

void __wrap_rpc_client_etcd(struct rpc_client *client, const struct kv_request *request,
                            const struct kv_txn *txn, uint64_t timeout_ms,
                            struct kv_response *ret_response, struct rpc_outcome *ret_outcome) {
    call(client, request, 1, txn, timeout_ms, take_single,
         &(struct single){ret_response, ret_outcome});
}

void __wrap_rpc_client_etcd_pipeline(struct rpc_client *client, const struct kv_request *requests,
                                     size_t count, uint64_t timeout_ms, rpc_response_sink *sink,
                                     void *context) {
    call(client, requests, count, NULL, timeout_ms, sink, context);
}

void __wrap_rpc_client_raise_revision(struct rpc_client *client, const struct revision_floor *floor,
                                      uint64_t timeout_ms, struct rpc_outcome *ret_outcome) {
    if (travel(client, world.now_ms + timeout_ms, ret_outcome))
        cluster_raise_revision(client->server->cluster, floor->revision, floor->compacts);
}

void __wrap_rpc_client_status(struct rpc_client *client, uint64_t timeout_ms,
                              struct node_status *ret_status, char *ret_version, size_t size,
                              struct rpc_outcome *ret_outcome) {
    if (travel(client, world.now_ms + timeout_ms, ret_outcome))
        *ret_status = (struct node_status){.cluster_id = client->server->cluster->id};
}

/* The source is etcd, which hides no values. */
void __wrap_rpc_client_inspect(struct rpc_client *client, const struct kv_request *request,
                               uint64_t timeout_ms, struct kv_inspected *ret_inspected,
                               struct rpc_outcome *ret_outcome) {
    if (travel(client, world.now_ms + timeout_ms, ret_outcome))
        ret_outcome->code = RPC_UNIMPLEMENTED;
}

bool __wrap_rpc_client_is_serving(struct rpc_client *client, uint64_t timeout_ms) {
    struct rpc_outcome outcome;
    return travel(client, world.now_ms + timeout_ms, &outcome);
}

/* ---- Watches --------------------------------------------------------------------------------- */

/* Hands the changes from `*from` on to the sink: one revision, or all.
 * False: the watch has ended. */
static bool send_changes(const struct cluster *cluster, int64_t *from, rpc_watch_sink *sink,
                         void *context, struct rpc_outcome *ret_outcome) {
    const struct kv_event *borrowed = NULL;
    size_t count = 0;
    if (*from > cluster_revision(cluster))
        world_elapse(WATCH_IDLE_MS);
    else if (kv_machine_history(cluster->state->machine, *from, world_below(2) == 0 ? 1 : MIB,
                                false, &borrowed, &count, from) != STATUS_OK)
        return fail(ret_outcome, RPC_OUT_OF_RANGE, true, "the revision has been compacted");
    struct kv_event *events = copy_of(borrowed, count * sizeof *events);
    for (size_t i = 0; i < count; i++)
        own_item(&events[i].item);
    return sink(context, events, count, count > 0 ? cluster_revision(cluster) : 0) == STATUS_OK ||
           fail(ret_outcome, RPC_CANCELLED, false, "aborted");
}

static bool stays(const struct rpc_client *client, struct rpc_outcome *ret_outcome) {
    return client->should_leave == NULL || !client->should_leave(client->supervisor) ||
           fail(ret_outcome, RPC_UNAVAILABLE, false, "moving to another server");
}

void __wrap_rpc_client_etcd_watch(struct rpc_client *client,
                                  const struct rpc_watch_request *request, uint64_t timeout_ms,
                                  rpc_watch_sink *sink, void *context,
                                  struct rpc_outcome *ret_outcome) {
    if (!travel(client, world.now_ms + timeout_ms, ret_outcome))
        return;
    const struct cluster *cluster = client->server->cluster;
    int64_t from = request->from;
    world_trace("  port %td: watch from %" PRId64, client->server - world.servers, from);
    int64_t lag = client->server->lag_ms > 0 && cluster_revision(cluster) > 3 ? 3 : 0;
    bool is_open = sink(context, NULL, 0, cluster_revision(cluster) - lag) == STATUS_OK ||
                   fail(ret_outcome, RPC_CANCELLED, false, "aborted");
    while (is_open)
        is_open = stays(client, ret_outcome) &&
                  travel(client, world.now_ms + KEEPALIVE_MS, ret_outcome) &&
                  send_changes(cluster, &from, sink, context, ret_outcome);
}

void __wrap_rpc_client_supervise_watches(struct rpc_client *client,
                                         rpc_client_should_leave *should_leave, void *context) {
    client->should_leave = should_leave;
    client->supervisor = context;
}

/* ---- What has no effect here ----------------------------------------------------------------- */

void __wrap_rpc_init(void) {
}
void __wrap_rpc_shutdown(void) {
}
void __wrap_rpc_client_free(struct rpc_client *client) {
}
void __wrap_rpc_client_set_use(struct rpc_client *client, enum rpc_client_use use) {
}
void __wrap_rpc_client_set_token(struct rpc_client *client, const char *token) {
}
void __wrap_rpc_client_set_credentials(struct rpc_client *client,
                                       struct rpc_credentials *credentials) {
}

/* ---- Time and chance ------------------------------------------------------------------------- */

uint64_t __wrap_clock_ms(void) {
    return world.now_ms;
}

int __wrap_poll(struct pollfd *descriptors, nfds_t count, int timeout_ms) {
    CHECK(count == 0);
    world_elapse((uint64_t)timeout_ms);
    return 0;
}

ssize_t __wrap_getrandom(void *data, size_t size, unsigned flags) {
    for (size_t i = 0; i < size; i++)
        ((uint8_t *)data)[i] = (uint8_t)world_below(256);
    return (ssize_t)size;
}

/* NOLINTEND(bugprone-reserved-identifier,clang-analyzer-unix.Malloc) */
