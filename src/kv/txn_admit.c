/* The second pass over a transaction: the rules that depend on the state, and the budget. */
#include "kv/lease.h"
#include "kv/txn_plan.h"

/* The work of comparing a key with a span (KV_STEP_WORK). */
#define COMPARE_WORK 8

/* ---- Rules --------------------------------------------------------------------------------- */

static enum status check_lease(struct kv_plan *plan, const struct kv_put *put) {
    struct kv_lease lease;
    enum status status = put->lease != 0 ? kv__lease_find(plan->m, put->lease, &lease) : STATUS_OK;
    if (status != STATUS_NOT_FOUND)
        return status;
    plan->problem = KV_PROBLEM_LEASE_NOT_FOUND;
    return STATUS_OK;
}

static enum status check_key(struct kv_plan *plan, const struct kv_put *put) {
    struct kv_slot slot;
    if (!put->keeps_value && !put->keeps_lease)
        return STATUS_OK;
    enum status status = kv__key_find(plan->m, KV_TABLE_KEY, put->key, &slot);
    if (status == STATUS_OK && !slot.is_found)
        plan->problem = KV_PROBLEM_KEY_NOT_FOUND;
    return status;
}

/* As in etcd, a plain put checks its lease first, and a put in a transaction its key. */
static enum status check_put(struct kv_plan *plan, const struct kv_put *put) {
    bool fits = true;
    enum status status = put->is_alone ? check_lease(plan, put) : check_key(plan, put);
    if (status == STATUS_OK && plan->problem == KV_PROBLEM_NONE)
        status = put->is_alone ? check_key(plan, put) : check_lease(plan, put);
    if (status == STATUS_OK && plan->problem == KV_PROBLEM_NONE)
        status = kv__change_fits(plan->m, put->key, &fits);
    if (!fits)
        plan->problem = KV_PROBLEM_LONG_KEYS;
    return status;
}

/* In a transaction, unlike in a plain range, a negative revision counts as compacted. The exception
 * is -1 before the first compaction, which etcd uses as its compacted revision. */
static void check_range(struct kv_plan *plan, const struct kv_range *range) {
    int64_t oldest = plan->m->meta.compact_revision > 0 ? plan->m->meta.compact_revision : -1;
    plan->problem = kv__range_problem(plan->m, range->revision);
    if (range->revision < 0 && range->revision < oldest)
        plan->problem = KV_PROBLEM_COMPACTED;
}

/* ---- The cost of a range --------------------------------------------------------------------- */

struct measuring {
    struct kv_plan *plan;
    const struct kv_range *range;
    struct kv_walk walk;
    size_t keys_each; /* how many keys each visited key is charged as */
};

static size_t item_bytes(const struct kv_range *range, struct bytes key, size_t value_bytes) {
    bool has_value = !range->is_keys_only || range->target == KV_SORT_BY_VALUE;
    return range->is_count_only ? 0 : key.len + (has_value ? value_bytes : 0);
}

static enum status measure_key(void *context, const struct kv_item *item) {
    struct measuring *measuring = context;
    const struct kv_range *range = measuring->range;
    struct kv_node_progress *progress = &measuring->plan->progress;
    struct kv_cost cost = {.keys = measuring->keys_each, .read_bytes = item->key.len};
    size_t bytes = item_bytes(range, item->key, measuring->walk.value_bytes);
    if (kv__range_passes(range, item)) {
        progress->first_bytes += progress->items++ <= (uint64_t)range->limit ? bytes : 0;
        progress->bytes += bytes;
        if (bytes > progress->largest_bytes)
            progress->largest_bytes = bytes;
    } else {
        cost.read_bytes += bytes;
    }
    return kv__plan_charge(measuring->plan, cost) ? STATUS_OK : STATUS_STALE;
}

/* A range that neither sorts nor filters collects one item more than its limit. After a delete
 * these may be any of those that were measured. */
static uint64_t collected_bytes(const struct kv_plan *plan, const struct kv_range *range) {
    const struct kv_node_progress *progress = &plan->progress;
    if (range->limit <= 0 || kv__needed_order(range) != KV_SORT_NONE || kv_range_has_filter(range))
        return progress->bytes;
    uint64_t items = least(progress->items, (uint64_t)range->limit + 1);
    return plan->has_deletes ? least(progress->bytes, items * progress->largest_bytes)
                             : progress->first_bytes;
}

/* What a read collects beyond its limit takes no memory, so it counts as read. */
static uint64_t discarded_bytes(const struct kv_plan *plan, const struct kv_range *range) {
    if (!plan->is_read || range->limit <= 0)
        return 0;
    uint64_t items = least(plan->progress.items, (uint64_t)range->limit);
    uint64_t collected = collected_bytes(plan, range);
    return collected - least(collected, items * plan->progress.largest_bytes);
}

/* A range also sees what the transaction has put before it. */
static uint64_t own_bytes(struct kv_plan *plan, const struct kv_range *range) {
    uint64_t bytes = 0;
    for (const struct kv_node *put = plan->last_put; put; put = put->earlier_put)
        if (kv_span_contains(&range->span, put->op->put.key))
            bytes += item_bytes(range, put->op->put.key, put->value_bytes);
    plan->m->view.work += COMPARE_WORK * plan->put_count;
    return bytes;
}

static enum status measure(struct kv_plan *plan, const struct kv_range *range, size_t keys_each) {
    int64_t newest = plan->m->meta.revision;
    int64_t revision = range->revision > 0 ? range->revision : newest;
    bool is_span = range->span.end.len > 0;
    if (!plan->may_be_large || plan->problem != KV_PROBLEM_NONE)
        return STATUS_OK;
    struct measuring measuring = {
        .plan = plan,
        .range = range,
        .walk = {.span = range->span,
                 .revision = revision,
                 .is_old = kv__walk_is_old(plan->m, revision, newest)},
        .keys_each = is_span ? keys_each : 0,
    };
    enum status status = kv__plan_walk(plan, &measuring.walk, measure_key, &measuring);
    struct kv_cost cost = {.read_bytes = revision < newest ? measuring.walk.history_bytes : 0};
    if (status == STATUS_OK) {
        cost.keys = is_span ? plan->put_count : 0;
        uint64_t discarded = discarded_bytes(plan, range);
        cost.returned_bytes = collected_bytes(plan, range) - discarded + own_bytes(plan, range);
        cost.read_bytes += discarded;
    }
    kv__plan_charge(plan, cost);
    return status;
}

/* ---- Operations ---------------------------------------------------------------------------- */

static enum status measure_put(struct kv_plan *plan, struct kv_node *node) {
    const struct kv_put *put = &node->op->put;
    size_t old_bytes = 0;
    if (put->keeps_value || put->wants_previous) {
        struct kv_slot slot;
        enum status status = kv__key_find(plan->m, KV_TABLE_KEY, put->key, &slot);
        if (status != STATUS_OK)
            return status;
        old_bytes = slot.entry.value_bytes;
    }
    node->value_bytes = put->keeps_value ? old_bytes : put->value.len;
    node->earlier_put = plan->last_put;
    plan->last_put = node;
    plan->put_count++;
    const struct kv_cost cost = {.written_bytes = put->key.len + node->value_bytes,
                                 .returned_bytes =
                                     put->wants_previous ? put->key.len + old_bytes : 0};
    kv__plan_charge(plan, cost);
    return STATUS_OK;
}

static enum status admit_put(struct kv_plan *plan, struct kv_node *node) {
    enum status status = check_put(plan, &node->op->put);
    if (status != STATUS_OK || !plan->may_be_large || plan->problem != KV_PROBLEM_NONE)
        return status;
    return measure_put(plan, node);
}

static enum status admit_delete(struct kv_plan *plan, const struct kv_delete *request) {
    const struct kv_range range = {.span = request->span,
                                   .is_count_only = !request->wants_previous};
    plan->has_deletes = true;
    if (!plan->has_budget)
        return measure(plan, &range, KV_UNBUDGETED_DELETE_KEYS);
    return request->wants_previous ? measure(plan, &range, 1) : STATUS_OK;
}

/* The first range of a read-only transaction is exempt from the budget, like a plain range. */
static enum status admit_range(struct kv_plan *plan, const struct kv_range *range) {
    bool is_free = plan->is_read && range->span.end.len > 0 && !plan->has_free_range;
    plan->has_free_range |= is_free;
    check_range(plan, range);
    return is_free ? STATUS_OK : measure(plan, range, 1);
}

enum status kv__txn_admit(struct kv_plan *plan, struct kv_node *node) {
    const struct kv_op *op = node->op;
    switch (op->kind) {
    case KV_OP_RANGE: return admit_range(plan, &op->range);
    case KV_OP_PUT: return admit_put(plan, node);
    case KV_OP_DELETE: return admit_delete(plan, &op->delete);
    case KV_OP_TXN: return STATUS_OK;
    }
    return STATUS_CORRUPT;
}
