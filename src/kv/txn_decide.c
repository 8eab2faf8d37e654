/* The first pass over a transaction: its compares choose the branches. */
#include "base/plant.h"
#include "kv/txn_plan.h"

struct comparing {
    struct kv_plan *plan;
    const struct kv_compare *compare;
    bool holds;
};

static int order_of(const struct kv_item *item, const struct kv_compare *compare) {
    switch (compare->target) {
    case KV_COMPARE_VERSION: return kv__order_numbers(item->version, compare->number);
    case KV_COMPARE_CREATE: return kv__order_numbers(item->create_revision, compare->number);
    case KV_COMPARE_MOD: return kv__order_numbers(item->mod_revision, compare->number);
    case KV_COMPARE_LEASE: return kv__order_numbers(item->lease, compare->number);
    case KV_COMPARE_VALUE: return bytes_compare(item->value, compare->value);
    }
    return 0;
}

static bool holds(const struct kv_item *item, const struct kv_compare *compare) {
    int order = order_of(item, compare);
    switch (compare->relation) {
    case KV_EQUAL: return order == 0;
    case KV_GREATER: return order > 0;
    case KV_LESS: return order < 0;
    case KV_NOT_EQUAL: return order != 0;
    }
    return false;
}

static enum status compare_key(void *context, const struct kv_item *item) {
    struct comparing *comparing = context;
    const struct kv_cost cost = {.keys = 1, .read_bytes = item->key.len + item->value.len};
    comparing->plan->progress.has_keys = true;
    comparing->holds = kv__plan_charge(comparing->plan, cost) && holds(item, comparing->compare);
    return comparing->holds ? STATUS_OK : STATUS_STALE;
}

static enum status evaluate(struct kv_plan *plan, const struct kv_compare *compare,
                            bool *ret_holds) {
    static const struct kv_item nothing;
    struct comparing comparing = {.plan = plan, .compare = compare, .holds = true};
    bool is_of_value = compare->target == KV_COMPARE_VALUE;
    bool is_late = PLANTED(late_compares) && plan->changes->count > 0;
    struct kv_walk walk = {
        .span = compare->span,
        .revision = plan->m->meta.revision + is_late,
        .wants_values = is_of_value,
    };
    enum status status = kv__plan_walk(plan, &walk, compare_key, &comparing);
    if (status == STATUS_OK)
        *ret_holds =
            plan->progress.has_keys ? comparing.holds : !is_of_value && holds(&nothing, compare);
    return status;
}

enum status kv__txn_decide(struct kv_plan *plan, struct kv_node *node) {
    struct kv_node_progress *progress = &plan->progress;
    const struct kv_txn *txn = &node->op->txn;
    node->is_success = true;
    if (node->op->kind != KV_OP_TXN || progress->compares == txn->compare_count)
        return STATUS_OK;
    enum status status = evaluate(plan, &txn->compares[progress->compares], &node->is_success);
    if (status != STATUS_OK || !node->is_success)
        return status;
    progress->compares++;
    progress->has_keys = false;
    return STATUS_BUSY;
}
