#include "gateway/budget.h"

#include "base/container.h"

void gateway__budget_init(struct gateway__budget *budget, struct admission *admission,
                          void (*on_grant)(struct gateway__claim *claim)) {
    *budget = (struct gateway__budget){
        .admission = admission,
        .on_grant = on_grant,
        .pools = {[GATEWAY__PAGES].class = ADMISSION_HTTP_PAGES,
                  [GATEWAY__LISTS].class = ADMISSION_HTTP_LISTS,
                  [GATEWAY__UPLOADS].class = ADMISSION_HTTP_UPLOADS},
    };
    for (size_t i = 0; i < GATEWAY__POOLS; i++) {
        admission_queue_init(&budget->pools[i].waiting);
        TAILQ_INIT(&budget->pools[i].granted);
    }
}

/* A client that has its share is passed over. One that waits for a full class is not, or smaller
 * responses could starve it. */
static struct gateway__claim *choose(struct admission *admission,
                                     const struct gateway__pool *pool) {
    for (struct admission_entry *entry = admission_queue_first(&pool->waiting); entry != NULL;
         entry = admission_queue_next(entry)) {
        struct gateway__claim *claim = CONTAINER_OF(entry, struct gateway__claim, entry);
        enum status status = admission_check(admission, pool->class, entry->client, claim->bytes);
        if (status == STATUS_BUSY)
            admission_note_shortage(admission, pool->class, claim->bytes);
        if (status != STATUS_OVERLOAD)
            return status == STATUS_OK ? claim : NULL;
    }
    return NULL;
}

static bool has_waiting(const struct gateway__pool *pool) {
    return admission_queue_first(&pool->waiting) != NULL;
}

static void grant(struct gateway__budget *budget, struct gateway__pool *pool, uint64_t now_ms) {
    struct gateway__claim *claim;
    while ((claim = choose(budget->admission, pool)) != NULL) {
        admission_queue_remove(&pool->waiting, &claim->entry);
        TAILQ_INSERT_TAIL(&pool->granted, claim, link);
        admission_take(budget->admission, pool->class, claim->entry.client, claim->bytes);
        if (now_ms > claim->claimed_at_ms)
            admission_count_wait(budget->admission, pool->class, now_ms - claim->claimed_at_ms);
        claim->is_granted = true;
        budget->on_grant(claim);
    }
}

bool gateway__budget_run(struct gateway__budget *budget, uint64_t now_ms) {
    bool is_to_repeat = false;
    for (size_t i = 0; i < GATEWAY__POOLS; i++) {
        grant(budget, &budget->pools[i], now_ms);
        is_to_repeat |= has_waiting(&budget->pools[i]);
    }
    return is_to_repeat;
}

bool gateway__budget_claim(struct gateway__budget *budget, struct gateway__claim *claim,
                           size_t bytes, enum gateway__pool_kind kind, uint64_t now_ms) {
    if (claim->pool != NULL)
        return claim->is_granted;
    *claim = (struct gateway__claim){.entry.client = claim->entry.client,
                                     .pool = &budget->pools[kind],
                                     .bytes = bytes,
                                     .claimed_at_ms = now_ms};
    admission_queue_add(&claim->pool->waiting, &claim->entry);
    grant(budget, claim->pool, now_ms);
    return claim->is_granted;
}

void gateway__budget_resize(struct gateway__budget *budget, struct gateway__claim *claim,
                            size_t bytes) {
    if (!claim->is_granted)
        return;
    admission_take(budget->admission, claim->pool->class, claim->entry.client, bytes);
    admission_give_back(budget->admission, claim->pool->class, claim->entry.client, claim->bytes);
    claim->bytes = bytes;
}

void gateway__budget_release(struct gateway__budget *budget, struct gateway__claim *claim) {
    struct gateway__pool *pool = claim->pool;
    if (pool == NULL)
        return;
    gateway__budget_resize(budget, claim, 0);
    if (claim->is_granted)
        TAILQ_REMOVE(&pool->granted, claim, link);
    else
        admission_queue_remove(&pool->waiting, &claim->entry);
    *claim = (struct gateway__claim){.entry.client = claim->entry.client};
}

/* One eviction settles the shortages so far. Those who still lack memory note another. */
static struct gateway__claim *find_stalled(const struct admission *admission,
                                           struct gateway__pool *pool, uint64_t now_ms) {
    struct gateway__claim *claim;
    uint64_t shortages = admission_shortages(admission, pool->class);
    bool is_short = has_waiting(pool) || shortages != pool->seen_shortages;
    pool->seen_shortages = shortages;
    if (!is_short)
        return NULL;
    TAILQ_FOREACH (claim, &pool->granted, link)
        if (claim->blocked_at_ms != 0 && claim->blocked_at_ms + GATEWAY__STALL_MS <= now_ms)
            return claim;
    return NULL;
}

struct gateway__claim *gateway__budget_find_stalled(struct gateway__budget *budget,
                                                    uint64_t now_ms) {
    (void)gateway__budget_run(budget, now_ms); /* the last eviction may have been enough */
    struct gateway__claim *claim = NULL;
    for (size_t i = 0; i < GATEWAY__POOLS && claim == NULL; i++)
        claim = find_stalled(budget->admission, &budget->pools[i], now_ms);
    return claim;
}
