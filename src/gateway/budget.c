#include "gateway/budget.h"

/* A response is huge if it takes more than this part of a pool. */
#define HUGE_PART 4

static void pool_init(struct gateway__pool *pool) {
    TAILQ_INIT(&pool->waiting);
    TAILQ_INIT(&pool->granted);
}

void gateway__budget_init(struct gateway__budget *budget, size_t pool_bytes_max,
                          void (*on_grant)(struct gateway__claim *claim)) {
    *budget = (struct gateway__budget){.pool_bytes_max = pool_bytes_max, .on_grant = on_grant};
    pool_init(&budget->large);
    pool_init(&budget->huge);
}

static void grant(const struct gateway__budget *budget, struct gateway__pool *pool) {
    struct gateway__claim *claim;
    while ((claim = TAILQ_FIRST(&pool->waiting)) != NULL) {
        if (pool->granted_bytes > 0 && pool->granted_bytes + claim->bytes > budget->pool_bytes_max)
            return;
        TAILQ_REMOVE(&pool->waiting, claim, link);
        TAILQ_INSERT_TAIL(&pool->granted, claim, link);
        pool->granted_bytes += claim->bytes;
        claim->is_granted = true;
        budget->on_grant(claim);
    }
}

bool gateway__budget_claim(struct gateway__budget *budget, struct gateway__claim *claim,
                           size_t bytes) {
    if (claim->pool != NULL)
        return claim->is_granted;
    bool is_huge = bytes > budget->pool_bytes_max / HUGE_PART;
    *claim =
        (struct gateway__claim){.pool = is_huge ? &budget->huge : &budget->large, .bytes = bytes};
    TAILQ_INSERT_TAIL(&claim->pool->waiting, claim, link);
    grant(budget, claim->pool);
    return claim->is_granted;
}

void gateway__budget_release(struct gateway__budget *budget, struct gateway__claim *claim) {
    struct gateway__pool *pool = claim->pool;
    if (pool == NULL)
        return;
    struct gateway__claims *list = claim->is_granted ? &pool->granted : &pool->waiting;
    TAILQ_REMOVE(list, claim, link);
    if (claim->is_granted)
        pool->granted_bytes -= claim->bytes;
    *claim = (struct gateway__claim){0};
    grant(budget, pool);
}

static struct gateway__claim *find_stalled(const struct gateway__pool *pool, uint64_t now_ms) {
    struct gateway__claim *claim;
    if (TAILQ_EMPTY(&pool->waiting))
        return NULL;
    TAILQ_FOREACH (claim, &pool->granted, link)
        if (claim->blocked_at_ms != 0 && claim->blocked_at_ms + GATEWAY__STALL_MS <= now_ms)
            return claim;
    return NULL;
}

struct gateway__claim *gateway__budget_find_stalled(const struct gateway__budget *budget,
                                                    uint64_t now_ms) {
    struct gateway__claim *claim = find_stalled(&budget->large, now_ms);
    return claim != NULL ? claim : find_stalled(&budget->huge, now_ms);
}
