/* A source or a target: the real state machine without Raft, and the timers of its leases. */
#ifndef PHALANX_TEST_IMPORT_CLUSTER_H
#define PHALANX_TEST_IMPORT_CLUSTER_H

#include "support/applier.h"

/* Lease IDs are below this. */
#define CLUSTER_LEASES_MAX 1280

struct lease_timer {
    int64_t ttl_s; /* 0: there is no such lease */
    uint64_t granted_at_ms;
    uint64_t ends_at_ms;
};

struct cluster {
    uint64_t id;
    struct applier *state;
    struct applier *history; /* for the checks: the same writes, but no compaction */
    struct lease_timer leases[CLUSTER_LEASES_MAX]; /* by ID */
};

struct cluster *cluster_new(uint64_t id);
/* A copy with the same ID, and without the last `lost_count` writes. */
struct cluster *cluster_restore(const struct cluster *cluster, size_t lost_count);

/* Serves a request as the leader does. The response is borrowed until the next request. */
struct kv_response cluster_serve(struct cluster *cluster, const struct kv_request *request);
/* The request for a transaction. It is never freed. */
struct kv_request cluster_request_of(const struct kv_txn *txn);

void cluster_put(struct cluster *cluster, const char *key, const char *value, int64_t lease);
/* Changes only the lease of a key that exists. */
void cluster_move_to_lease(struct cluster *cluster, const char *key, int64_t lease);
void cluster_delete(struct cluster *cluster, const char *key);
void cluster_raise_revision(struct cluster *cluster, int64_t revision, bool compacts);
void cluster_expire_leases(struct cluster *cluster);

int64_t cluster_revision(const struct cluster *cluster);
bool cluster_has_key(const struct cluster *cluster, struct bytes key);
bool cluster_has_lease(const struct cluster *cluster, int64_t id);

#endif
