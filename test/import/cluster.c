#include "cluster.h"

#include "node/revision_floor.h"
#include "world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct cluster *cluster_new(uint64_t id) {
    struct cluster *cluster = calloc(1, sizeof *cluster);
    CHECK(cluster != NULL);
    *cluster = (struct cluster){id, .state = applier_new(), .history = applier_new()};
    return cluster;
}

static void start_timer(struct cluster *cluster, int64_t id, int64_t ttl_s) {
    CHECK(id > 0 && id < CLUSTER_LEASES_MAX);
    cluster->leases[id] =
        (struct lease_timer){ttl_s, world.now_ms, world.now_ms + (uint64_t)ttl_s * 1000};
}

static enum status restart_timer(void *cluster, const struct kv_lease *lease) {
    start_timer(cluster, lease->id, lease->ttl_s);
    return STATUS_OK;
}

struct cluster *cluster_restore(const struct cluster *cluster, size_t lost_count) {
    struct cluster *copy = cluster_new(cluster->id);
    struct kv_response response;
    for (size_t i = 0; i + lost_count < cluster->history->log_count; i++) {
        const struct bytes command = cluster->history->log[i].payload;
        CHECK(applier_try(copy->state, RAFT_ENTRY_COMMAND, command, &response) == STATUS_OK);
        CHECK(applier_try(copy->history, RAFT_ENTRY_COMMAND, command, &response) == STATUS_OK);
    }
    CHECK(kv_machine_leases(copy->state->machine, restart_timer, copy) == STATUS_OK);
    return copy;
}

/* ---- Requests -------------------------------------------------------------------------------- */

static struct kv_response serve_write(struct cluster *cluster, const struct kv_request *request) {
    if (request->operation != KV_COMPACT)
        (void)applier_write(cluster->history, request);
    struct kv_response response = applier_write(cluster->state, request);
    if (response.status == STATUS_OK && request->operation == KV_LEASE_GRANT) {
        start_timer(cluster, request->lease, request->ttl_s);
        response.ttl_s = request->ttl_s;
    }
    if (response.status == STATUS_OK && request->operation == KV_LEASE_REVOKE)
        cluster->leases[request->lease].ttl_s = 0;
    return response;
}

/* Like etcd, it rounds the remaining time down. */
static struct kv_response serve_timer(struct cluster *cluster, const struct kv_request *request) {
    struct lease_timer *timer = &cluster->leases[request->lease];
    bool renews = request->operation == KV_LEASE_RENEW;
    if (timer->ttl_s == 0)
        return (struct kv_response){.ttl_s = renews ? 0 : -1};
    if (renews)
        timer->ends_at_ms = world.now_ms + (uint64_t)timer->ttl_s * 1000;
    return (struct kv_response){.ttl_s = (int64_t)(timer->ends_at_ms - world.now_ms) / 1000,
                                .granted_ttl_s = timer->ttl_s};
}

struct kv_response cluster_serve(struct cluster *cluster, const struct kv_request *request) {
    struct kv_response response;
    if (kv_request_is_write(request))
        response = serve_write(cluster, request);
    else if (request->operation == KV_LEASE_RENEW || request->operation == KV_LEASE_READ)
        response = serve_timer(cluster, request);
    else
        kv_machine_read(cluster->state->machine, request, &response);
    response.revision = cluster_revision(cluster);
    response.cluster_id = cluster->id;
    return response;
}

struct kv_request cluster_request_of(const struct kv_txn *txn) {
    size_t size = kv_txn_size(txn);
    uint8_t *data = malloc(size);
    CHECK(data != NULL);
    kv_txn_encode(txn, data, size);
    return (struct kv_request){KV_TXN, .txn = bytes_of(data, size)};
}

/* ---- Other clients --------------------------------------------------------------------------- */

static int64_t apply(struct cluster *cluster, const struct kv_op *op) {
    const struct kv_request request =
        cluster_request_of(&(struct kv_txn){.success = op, .success_count = 1});
    return cluster_serve(cluster, &request).revision;
}

void cluster_put(struct cluster *cluster, const char *key, const char *value, int64_t lease) {
    const struct kv_op op = {KV_OP_PUT, .put = {bytes_of_text(key), bytes_of_text(value), lease}};
    int64_t revision = apply(cluster, &op);
    world_trace("cluster %" PRIu64 ": put %s=%s, lease %" PRIx64 ", revision %" PRId64, cluster->id,
                key, value, lease, revision);
}

void cluster_move_to_lease(struct cluster *cluster, const char *key, int64_t lease) {
    char value[32];
    snprintf(value, sizeof value, "%s", applier_value(cluster->state, key));
    cluster_put(cluster, key, value, lease);
}

void cluster_delete(struct cluster *cluster, const char *key) {
    int64_t revision =
        apply(cluster, &(struct kv_op){KV_OP_DELETE, .delete.span.key = bytes_of_text(key)});
    world_trace("cluster %" PRIu64 ": delete %s, revision %" PRId64, cluster->id, key, revision);
}

void cluster_raise_revision(struct cluster *cluster, int64_t revision, bool compacts) {
    uint8_t value[REVISION_FLOOR_BYTES];
    revision_floor_write(&(struct revision_floor){revision, compacts}, value);
    (void)cluster_serve(cluster, &(struct kv_request){KV_SETTING,
                                                      .key = bytes_of_text(REVISION_FLOOR_SETTING),
                                                      .value = bytes_of(value, sizeof value)});
}

void cluster_expire_leases(struct cluster *cluster) {
    for (int64_t id = 1; id <= world.newest_lease; id++) {
        if (!cluster_has_lease(cluster, id) || cluster->leases[id].ends_at_ms > world.now_ms)
            continue;
        world_trace("cluster %" PRIu64 ": lease %" PRIx64 " expires", cluster->id, id);
        (void)cluster_serve(cluster, &(struct kv_request){KV_LEASE_REVOKE, .lease = id});
    }
}

int64_t cluster_revision(const struct cluster *cluster) {
    return applier_meta(cluster->state)->revision;
}

bool cluster_has_key(const struct cluster *cluster, struct bytes key) {
    struct kv_response response;
    kv_machine_read(cluster->state->machine, &(struct kv_request){KV_GET, .key = key}, &response);
    return response.is_found;
}

bool cluster_has_lease(const struct cluster *cluster, int64_t id) {
    return cluster->leases[id].ttl_s > 0;
}
