#include "rpc/server/reply_budget.h"

#include "os/clock.h"
#include "rpc/server/stream.h"

#include <stdlib.h>

/* A response has stalled if its client has received nothing for the first time, or nothing of this
 * response for the second. */
#define CLIENT_STALL_MS 3000
#define RESPONSE_STALL_MS 30000

/* A waiting response keeps newer ones back for this long after each attempt. */
#define PRECEDENCE_MS 50

/* Responses to writes may exceed the large pool by this part, so that a list can fill it. */
#define OVERDRAFT_PART 8

#define STALLED "the client receives this response too slowly, and others need its memory"

struct account {
    size_t bytes;
    uint64_t awaited_until_ms;
};

struct pool {
    size_t bytes_max;
    size_t awaited_bytes; /* by the response that keeps others back */
    struct account all;
    struct account clients[RPC_CLIENT_SLOTS];
};

struct rpc__budget {
    pthread_mutex_t lock;
    size_t refs;
    struct pool pools[RPC_REPLY_POOLS];
    size_t spare_bytes; /* of the grants that are `is_spare` */
    uint64_t received_at_ms[RPC_CLIENT_SLOTS];
    LIST_HEAD(, rpc__grant) watched;
};

struct rpc__grant {
    struct rpc__budget *budget;
    struct pool *pool;
    unsigned client;
    size_t refs;
    size_t bytes;
    LIST_ENTRY(rpc__grant) link;
    bool is_spare; /* see take_spare() */
    bool is_of_write;
    bool is_watched;
    uint64_t received_at_ms;
    grpc_call *grpc;
    struct rpc__stream *stream;
};

/* ---- The budget ------------------------------------------------------------------------------ */

static size_t at_least_a_page(size_t bytes) {
    return bytes > RPC__PAGE_BYTES_MAX ? bytes : RPC__PAGE_BYTES_MAX;
}

struct rpc__budget *rpc__budget_new(size_t memory_bytes) {
    struct rpc__budget *budget = calloc(1, sizeof *budget);
    CHECK(budget != NULL);
    CHECK(pthread_mutex_init(&budget->lock, NULL) == 0);
    budget->refs = 1;
    budget->pools[0].bytes_max = at_least_a_page(least(memory_bytes / 16, REPLY_BYTES_MAX));
    budget->pools[1].bytes_max = at_least_a_page(memory_bytes / 2);
    return budget;
}

void rpc__budget_free(struct rpc__budget *budget) {
    pthread_mutex_lock(&budget->lock);
    bool is_last = --budget->refs == 0;
    pthread_mutex_unlock(&budget->lock);
    if (!is_last)
        return;
    pthread_mutex_destroy(&budget->lock);
    free(budget);
}

size_t rpc__budget_used(struct rpc__budget *budget) {
    pthread_mutex_lock(&budget->lock);
    size_t bytes = budget->pools[0].all.bytes + budget->pools[1].all.bytes;
    pthread_mutex_unlock(&budget->lock);
    return bytes;
}

size_t rpc__budget_limit(const struct rpc__budget *budget) {
    return budget->pools[1].bytes_max;
}

/* ---- Stalled responses ----------------------------------------------------------------------- */

/* With the lock. */
static void set_watched(struct rpc__grant *grant, bool is_watched) {
    if (grant->is_watched)
        LIST_REMOVE(grant, link);
    if (is_watched)
        LIST_INSERT_HEAD(&grant->budget->watched, grant, link);
    grant->is_watched = is_watched;
    grant->received_at_ms = clock_ms();
}

void rpc__grant_watch_call(struct rpc__grant *grant, grpc_call *grpc) {
    pthread_mutex_lock(&grant->budget->lock);
    grant->grpc = grpc;
    set_watched(grant, grpc != NULL);
    pthread_mutex_unlock(&grant->budget->lock);
}

void rpc__grant_watch_stream(struct rpc__grant *grant, struct rpc__stream *stream) {
    rpc__stream_ref(stream);
    pthread_mutex_lock(&grant->budget->lock);
    grant->stream = stream;
    set_watched(grant, true);
    pthread_mutex_unlock(&grant->budget->lock);
}

static bool has_stalled(const struct rpc__grant *grant, uint64_t now_ms) {
    bool is_silent = grant->budget->received_at_ms[grant->client] + CLIENT_STALL_MS <= now_ms;
    return grant->received_at_ms + (is_silent ? CLIENT_STALL_MS : RESPONSE_STALL_MS) <= now_ms;
}

/* With the lock. The oldest stalled response of a pool, or of one client in it. */
static struct rpc__grant *find_stalled(const struct rpc__grant *waiting, const struct pool *pool,
                                       bool is_own_only) {
    uint64_t now_ms = clock_ms();
    struct rpc__grant *oldest = NULL;
    struct rpc__grant *grant;
    LIST_FOREACH (grant, &waiting->budget->watched, link)
        if (grant->pool == pool && (!is_own_only || grant->client == waiting->client) &&
            has_stalled(grant, now_ms))
            oldest = grant;
    return oldest;
}

/* Cancelling may free the response, which takes the lock. */
static void unlock_and_cancel(struct rpc__grant *grant) {
    grpc_call *grpc = grant->grpc;
    struct rpc__stream *stream = grant->stream;
    grpc_status_code code =
        grant->is_of_write ? GRPC_STATUS_ABORTED : GRPC_STATUS_RESOURCE_EXHAUSTED;
    const char *detail = grant->is_of_write ? RPC__RESPONSE_DROPPED : STALLED;
    set_watched(grant, false);
    grant->refs++;
    if (grpc != NULL)
        grpc_call_ref(grpc);
    pthread_mutex_unlock(&grant->budget->lock);
    if (grpc != NULL) {
        grpc_call_cancel_with_status(grpc, code, detail, NULL);
        grpc_call_unref(grpc);
    } else {
        rpc__stream_cancel(stream, code, detail);
    }
    rpc__grant_unref(grant, 0);
}

/* ---- Grants ---------------------------------------------------------------------------------- */

/* With the lock. */
static void resize(struct rpc__grant *grant, struct pool *pool, size_t bytes) {
    if (grant->is_spare)
        grant->budget->spare_bytes += bytes - grant->bytes;
    grant->pool->all.bytes -= grant->bytes;
    grant->pool->clients[grant->client].bytes -= grant->bytes;
    grant->pool = pool;
    grant->bytes = bytes;
    pool->all.bytes += bytes;
    pool->clients[grant->client].bytes += bytes;
}

struct rpc__grant *rpc__grant_new(struct rpc__budget *budget, unsigned client) {
    struct rpc__grant *grant = malloc(sizeof *grant);
    CHECK(grant != NULL && client < RPC_CLIENT_SLOTS);
    *grant =
        (struct rpc__grant){.budget = budget, .pool = budget->pools, .client = client, .refs = 1};
    pthread_mutex_lock(&budget->lock);
    budget->refs++;
    pthread_mutex_unlock(&budget->lock);
    return grant;
}

void rpc__grant_ref(struct rpc__grant *grant) {
    pthread_mutex_lock(&grant->budget->lock);
    grant->refs++;
    pthread_mutex_unlock(&grant->budget->lock);
}

void rpc__grant_unref(struct rpc__grant *grant, size_t sent_bytes) {
    struct rpc__budget *budget = grant->budget;
    pthread_mutex_lock(&budget->lock);
    bool is_last = --grant->refs == 0;
    resize(grant, grant->pool, is_last ? 0 : grant->bytes - least(sent_bytes, grant->bytes));
    if (sent_bytes > 0 && grant->is_watched)
        budget->received_at_ms[grant->client] = grant->received_at_ms = clock_ms();
    if (is_last)
        set_watched(grant, false);
    pthread_mutex_unlock(&budget->lock);
    if (!is_last)
        return;
    if (grant->stream != NULL)
        rpc__stream_unref(grant->stream);
    free(grant);
    rpc__budget_free(budget);
}

/* These four with the lock. */
static size_t own_bytes(const struct rpc__grant *grant, const struct pool *pool) {
    return grant->pool == pool ? grant->bytes : 0;
}

static bool is_within_share(const struct rpc__grant *grant, const struct pool *pool, size_t bytes) {
    size_t others = pool->clients[grant->client].bytes - own_bytes(grant, pool);
    return others == 0 || others + bytes <= pool->bytes_max / 2;
}

static enum status take(struct rpc__grant *grant, struct pool *pool, size_t bytes,
                        bool has_waited) {
    struct account *client = &pool->clients[grant->client];
    uint64_t now_ms = clock_ms();
    if (!has_waited && now_ms < client->awaited_until_ms)
        return STATUS_OVERLOAD;
    if (!is_within_share(grant, pool, bytes)) {
        client->awaited_until_ms = now_ms + PRECEDENCE_MS;
        return STATUS_OVERLOAD;
    }
    if (!has_waited && now_ms < pool->all.awaited_until_ms)
        return STATUS_BUSY;
    if (pool->all.bytes - own_bytes(grant, pool) + bytes > pool->bytes_max) {
        pool->all.awaited_until_ms = now_ms + PRECEDENCE_MS;
        pool->awaited_bytes = bytes;
        return STATUS_BUSY;
    }
    resize(grant, pool, bytes);
    return STATUS_OK;
}

/* Takes free memory of the large pool out of turn. All such grants together leave enough for the
 * response that waits there, so they cannot starve it. */
static bool take_spare(struct rpc__grant *grant, size_t bytes) {
    struct rpc__budget *budget = grant->budget;
    struct pool *pool = &budget->pools[1];
    size_t awaited_bytes = clock_ms() < pool->all.awaited_until_ms ? pool->awaited_bytes : 0;
    size_t spare_max =
        least(pool->bytes_max - awaited_bytes, least(pool->bytes_max / 2, REPLY_BYTES_MAX));
    if (budget->spare_bytes + bytes > spare_max || pool->all.bytes + bytes > pool->bytes_max ||
        !is_within_share(grant, pool, bytes))
        return false;
    resize(grant, pool, 0);
    grant->is_spare = true;
    resize(grant, pool, bytes);
    return true;
}

enum status rpc__grant_grow(struct rpc__grant *grant, size_t bytes, bool has_waited) {
    struct rpc__budget *budget = grant->budget;
    struct pool *pool = &budget->pools[bytes > RPC__PAGE_BYTES_MAX];
    struct rpc__grant *stalled = NULL;
    pthread_mutex_lock(&budget->lock);
    enum status status = bytes > grant->bytes ? take(grant, pool, bytes, has_waited) : STATUS_OK;
    if (status == STATUS_BUSY && take_spare(grant, bytes))
        status = STATUS_OK;
    if (status != STATUS_OK && has_waited)
        stalled = find_stalled(grant, pool, status == STATUS_OVERLOAD);
    if (stalled != NULL)
        unlock_and_cancel(stalled);
    else
        pthread_mutex_unlock(&budget->lock);
    return status;
}

/* With the lock. The newest response of the client that holds the most, if that is more than the
 * client of `waiting` would hold. */
static struct rpc__grant *find_heaviest(const struct rpc__grant *waiting, const struct pool *pool,
                                        size_t bytes) {
    size_t most = pool->clients[waiting->client].bytes + bytes;
    struct rpc__grant *heaviest = NULL;
    struct rpc__grant *grant;
    LIST_FOREACH (grant, &waiting->budget->watched, link) {
        if (grant->pool == pool && grant->bytes > 0 && pool->clients[grant->client].bytes > most) {
            most = pool->clients[grant->client].bytes;
            heaviest = grant;
        }
    }
    return heaviest;
}

bool rpc__grant_force(struct rpc__grant *grant, size_t bytes) {
    struct rpc__budget *budget = grant->budget;
    struct pool *pool = &budget->pools[1];
    size_t bytes_max = pool->bytes_max + pool->bytes_max / OVERDRAFT_PART;
    pthread_mutex_lock(&budget->lock);
    grant->is_of_write = true;
    for (size_t used = pool->all.bytes; used > 0 && used + bytes > bytes_max;) {
        struct rpc__grant *victim = find_stalled(grant, pool, false);
        victim = victim != NULL ? victim : find_heaviest(grant, pool, bytes);
        if (victim == NULL) {
            pthread_mutex_unlock(&budget->lock);
            return false;
        }
        used -= least(used, victim->bytes); /* gRPC may free it later */
        unlock_and_cancel(victim);
        pthread_mutex_lock(&budget->lock);
    }
    resize(grant, pool, bytes);
    pthread_mutex_unlock(&budget->lock);
    return true;
}

void rpc__grant_shrink(struct rpc__grant *grant, size_t bytes) {
    pthread_mutex_lock(&grant->budget->lock);
    resize(grant, grant->pool, least(bytes, grant->bytes));
    pthread_mutex_unlock(&grant->budget->lock);
}
