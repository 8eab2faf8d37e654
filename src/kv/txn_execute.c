/* The last pass over a transaction: its reads and writes. Nothing is refused any more. */
#include "base/plant.h"
#include "kv/lease.h"
#include "kv/txn_plan.h"

/* The store's revision as the next operation sees it. */
static int64_t revision_now(const struct kv_plan *plan) {
    return plan->changes->count > 0 ? plan->changes->revision : plan->m->meta.revision;
}

/* ---- Reads --------------------------------------------------------------------------------- */

/* Copies the item, because its borrowed bytes do not survive a flush. */
static enum status keep_item(struct kv_plan *plan, const struct kv_item *item) {
    struct kv_items *kept = &plan->progress.kept;
    if (kept->count == kept->capacity)
        kept->items = arena_grow(plan->memory, kept->items, sizeof *item, &kept->capacity);
    if (!kept->items)
        return STATUS_NO_MEMORY;
    struct kv_item *copy = &kept->items[kept->count++];
    *copy = *item;
    copy->key = arena_copy(plan->memory, item->key);
    copy->value = arena_copy(plan->memory, item->value);
    bool is_copied = copy->key.len == item->key.len && copy->value.len == item->value.len;
    return is_copied ? STATUS_OK : STATUS_NO_MEMORY;
}

static enum status read_slice(struct kv_plan *plan, const struct kv_range *range,
                              struct kv_result *ret_result) {
    struct kv_node_progress *progress = &plan->progress;
    struct kv_reading reading;
    kv__reading_begin(&reading, plan->m, range, revision_now(plan));
    reading.count = progress->count;
    reading.items_max -= progress->kept.count;
    reading.walk.wants_values &= reading.items_max > 0;
    kv__plan_narrow(plan, &reading.walk);
    enum status status = kv__reading_walk(&reading);
    for (size_t i = 0; i < reading.items.count && status == STATUS_OK; i++)
        status = keep_item(plan, &reading.items.items[i]);
    if (status == STATUS_OK)
        status = kv__bookmark_next(&plan->from, reading.walk.next);
    progress->count = reading.count;
    reading.items = progress->kept;
    return status == STATUS_OK ? kv__reading_end(&reading, ret_result) : status;
}

static enum status read_range(struct kv_plan *plan, struct kv_range range,
                              struct kv_result *ret_result) {
    if (plan->skips_reads)
        return STATUS_OK;
    if (plan->m->read_range)
        return plan->m->read_range(plan->m, &range, ret_result);
    if (plan->m->pause_at_work != 0)
        return read_slice(plan, &range, ret_result);
    return kv__range_read(plan->m, &range, revision_now(plan), ret_result);
}

static enum status read_previous(struct kv_plan *plan, struct kv_span span,
                                 struct kv_result *result) {
    struct kv_result read = {0};
    enum status status = read_range(plan, (struct kv_range){.span = span}, &read);
    result->items = read.items;
    result->item_count = read.item_count;
    plan->progress.has_read = status == STATUS_OK;
    return status;
}

/* ---- Writes -------------------------------------------------------------------------------- */

static enum status put_key(struct kv_plan *plan, const struct kv_put *put,
                           struct kv_result *result) {
    const struct kv_span span = {.key = put->key};
    enum status status = put->wants_previous ? read_previous(plan, span, result) : STATUS_OK;
    return status == STATUS_OK ? kv__change_put(plan->m, plan->changes, put) : status;
}

static enum status list_key(void *context, const struct kv_item *item) {
    return kv__keys_add(context, item->key);
}

static enum status delete_slice(struct kv_plan *plan, struct kv_span span,
                                struct kv_result *result) {
    struct kv_keys keys = {.memory = &plan->m->scratch};
    struct kv_walk walk = {.span = span, .revision = revision_now(plan)};
    kv__plan_narrow(plan, &walk);
    enum status status = kv__range_each(plan->m, &walk, list_key, &keys);
    for (size_t i = 0; i < keys.count && status == STATUS_OK; i++) {
        bool was_there;
        status = kv__change_delete_key(plan->m, plan->changes, keys.keys[i], &was_there);
    }
    result->count += (int64_t)keys.count;
    return status == STATUS_OK ? kv__bookmark_next(&plan->from, walk.next) : status;
}

static enum status delete_keys(struct kv_plan *plan, const struct kv_delete *request,
                               struct kv_result *result) {
    bool must_read = request->wants_previous && !plan->progress.has_read;
    enum status status = must_read ? read_previous(plan, request->span, result) : STATUS_OK;
    return status == STATUS_OK ? delete_slice(plan, request->span, result) : status;
}

/* ---- Operations ---------------------------------------------------------------------------- */

static enum status enter_branch(struct kv_plan *plan, struct kv_node *node) {
    const struct kv_txn *txn = &node->op->txn;
    if (PLANTED(late_compares) && kv__txn_decide(plan, node) == STATUS_BUSY)
        return STATUS_BUSY;
    node->result->is_success = node->is_success;
    node->result->results += node->is_success ? 0 : txn->success_count;
    node->result->result_count = node->is_success ? txn->success_count : txn->failure_count;
    return STATUS_OK;
}

static enum status operate(struct kv_plan *plan, struct kv_node *node) {
    const struct kv_op *op = node->op;
    switch (op->kind) {
    case KV_OP_RANGE: return read_range(plan, op->range, node->result);
    case KV_OP_PUT: return put_key(plan, &op->put, node->result);
    case KV_OP_DELETE: return delete_keys(plan, &op->delete, node->result);
    case KV_OP_TXN: return enter_branch(plan, node);
    }
    return STATUS_CORRUPT;
}

/* The result of a transaction has the revision after its last operation. */
enum status kv__txn_execute(struct kv_plan *plan, struct kv_node *node) {
    enum status status = operate(plan, node);
    for (const struct kv_node *outer = node; outer; outer = outer->parent)
        outer->result->revision = revision_now(plan);
    return status;
}
