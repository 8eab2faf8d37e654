#include "kv/txn_plan.h"

#include "kv/txn.h"

/* ---- Building ------------------------------------------------------------------------------ */

static size_t count_nodes(const struct kv_op *op) {
    size_t count = 1;
    if (op->kind != KV_OP_TXN)
        return count;
    for (size_t i = 0; i < op->txn.success_count; i++)
        count += count_nodes(&op->txn.success[i]);
    for (size_t i = 0; i < op->txn.failure_count; i++)
        count += count_nodes(&op->txn.failure[i]);
    return count;
}

/* False: no memory. The results of a transaction's failure list follow those of its success
 * list. */
static bool add_node(struct kv_plan *plan, struct kv_node added) {
    struct kv_node *node = &plan->nodes[plan->node_count++];
    *node = added;
    *node->result = (struct kv_result){.kind = node->op->kind};
    if (node->op->kind != KV_OP_TXN)
        return true;
    const struct kv_txn *txn = &node->op->txn;
    size_t count = txn->success_count + txn->failure_count;
    struct kv_result *results = arena_take(plan->memory, (count + 1) * sizeof *results);
    bool is_added = results != NULL;
    node->result->results = results;
    for (size_t i = 0; i < count && is_added; i++) {
        struct kv_node child = {.result = &results[i],
                                .parent = node,
                                .is_on_success = i < txn->success_count};
        child.op = child.is_on_success ? &txn->success[i] : &txn->failure[i - txn->success_count];
        is_added = add_node(plan, child);
    }
    return is_added;
}

enum status kv__plan_new(struct kv_machine *m, struct bytes txn, struct arena *memory,
                         struct kv_plan **ret_plan) {
    struct kv_plan *plan = arena_take(memory, sizeof *plan);
    if (!plan)
        return STATUS_NO_MEMORY;
    *plan = (struct kv_plan){.m = m, .memory = memory, .root.kind = KV_OP_TXN};
    enum status status = kv__txn_decode(txn, memory, &plan->root.txn);
    if (status != STATUS_OK)
        return status;
    plan->may_be_large = kv_txn_may_be_large(&plan->root.txn);
    plan->nodes = arena_take(memory, count_nodes(&plan->root) * sizeof *plan->nodes);
    if (!plan->nodes ||
        !add_node(plan, (struct kv_node){.op = &plan->root, .result = &plan->result}))
        return STATUS_NO_MEMORY;
    *ret_plan = plan;
    return STATUS_OK;
}

void kv__plan_close(struct kv_plan *plan) {
    arena_close(&plan->from.memory);
}

/* ---- Progress ------------------------------------------------------------------------------ */

bool kv__node_reach(struct kv_node *node) {
    const struct kv_node *parent = node->parent;
    node->is_taken = !parent || (parent->is_taken && parent->is_success == node->is_on_success);
    return node->is_taken;
}

void kv__plan_save(const struct kv_plan *plan, struct wire_writer *w) {
    wire_put_u32(w, (uint32_t)plan->next);
    for (size_t i = 0; i < plan->node_count; i++)
        wire_put_u8(w, plan->nodes[i].is_success);
}

void kv__plan_restore(struct kv_plan *plan, struct wire_reader *r) {
    plan->pass = KV_PASS_EXECUTE;
    plan->skips_reads = true;
    plan->next = wire_get_u32(r);
    r->has_failed |= plan->next >= plan->node_count;
    for (size_t i = 0; i < plan->node_count; i++) {
        plan->nodes[i].is_success = wire_get_u8(r) != 0;
        kv__node_reach(&plan->nodes[i]);
    }
}

void kv__plan_narrow(const struct kv_plan *plan, struct kv_walk *walk) {
    walk->work_max = kv__slice_of_step(plan->m);
    if (plan->from.key.len > 0)
        walk->span.key = plan->from.key;
}

enum status kv__plan_walk(struct kv_plan *plan, struct kv_walk *walk, kv_item_visit *visit,
                          void *context) {
    kv__plan_narrow(plan, walk);
    enum status status = kv__range_each(plan->m, walk, visit, context);
    return status == STATUS_OK ? kv__bookmark_next(&plan->from, walk->next) : status;
}

/* ---- The budget ---------------------------------------------------------------------------- */

bool kv__plan_charge(struct kv_plan *plan, struct kv_cost cost) {
    struct kv_cost *total = &plan->cost;
    total->keys += cost.keys;
    total->returned_bytes += cost.returned_bytes;
    total->read_bytes += cost.read_bytes;
    total->written_bytes += cost.written_bytes;
    plan->skips_reads = total->returned_bytes > KV_BUDGET_RETURNED_BYTES;
    bool has_too_many_bytes = plan->skips_reads || total->read_bytes > KV_BUDGET_READ_BYTES ||
                              total->written_bytes > KV_BUDGET_WRITTEN_BYTES;
    if (total->keys > KV_BUDGET_KEYS || (plan->has_budget && has_too_many_bytes))
        plan->problem = KV_PROBLEM_TOO_MANY_KEYS;
    return plan->problem == KV_PROBLEM_NONE;
}
