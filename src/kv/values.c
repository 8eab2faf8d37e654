#include "kv/values.h"

#include "kv/inspect.h"
#include "kv/scan.h"
#include "kv/txn.h"

struct visitor {
    kv_span_visit *visit;
    void *context;
};

static void visit_span(const struct visitor *v, bool has_values, struct kv_span span) {
    if (has_values)
        v->visit(v->context, &span);
}

static void visit_key(const struct visitor *v, bool has_value, struct bytes key) {
    visit_span(v, has_value, (struct kv_span){.key = key});
}

static void visit_range(const struct visitor *v, const struct kv_range *range) {
    const bool uses_values = !range->is_keys_only || range->target == KV_SORT_BY_VALUE;
    visit_span(v, uses_values && !range->is_count_only, range->span);
}

/* ---- Transactions ---------------------------------------------------------------------------- */

static void visit_txn(const struct visitor *v, const struct kv_txn *txn);

static void visit_ops(const struct visitor *v, const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct kv_op *op = &ops[i];
        switch (op->kind) {
        case KV_OP_RANGE: visit_range(v, &op->range); break;
        case KV_OP_PUT: visit_key(v, op->put.wants_previous, op->put.key); break;
        case KV_OP_DELETE: visit_span(v, op->delete.wants_previous, op->delete.span); break;
        case KV_OP_TXN: visit_txn(v, &op->txn); break;
        }
    }
}

/* Both branches count, as they do for permissions. */
static void visit_txn(const struct visitor *v, const struct kv_txn *txn) {
    for (size_t i = 0; i < txn->compare_count; i++)
        visit_span(v, txn->compares[i].target == KV_COMPARE_VALUE, txn->compares[i].span);
    visit_ops(v, txn->success, txn->success_count);
    visit_ops(v, txn->failure, txn->failure_count);
}

/* A range that was denied has no items. */
static void visit_pages(const struct visitor *v, const struct kv_txn *txn,
                        const struct kv_result *pages) {
    for (size_t i = 0; i < txn->success_count; i++)
        if (txn->success[i].kind != KV_OP_RANGE || pages[i].item_count > 0)
            visit_ops(v, &txn->success[i], 1);
}

static void visit_encoded(const struct visitor *v, const struct kv_request *request,
                          const struct kv_response *response) {
    struct arena arena = {};
    struct kv_txn txn;
    if (kv__txn_decode(request->txn, &arena, &txn) != STATUS_OK)
        visit_span(v, true, (struct kv_span){kv_smallest_key(), kv_smallest_key()});
    else if (request->page_bytes > 0 && response != nullptr && txn.compare_count == 0 &&
             response->result.result_count == txn.success_count)
        visit_pages(v, &txn, response->result.results);
    else
        visit_txn(v, &txn);
    arena_close(&arena);
}

/* ---- Requests -------------------------------------------------------------------------------- */

static void visit_inspected(const struct visitor *v, const struct kv_inspected *inspected) {
    for (size_t i = 0; i < inspected->change_count; i++) {
        const struct kv_listed_change *change = &inspected->changes[i];
        visit_key(v, change->value.len + change->previous_value.len > 0, change->key);
    }
    for (size_t i = 0; i < inspected->version_count; i++) {
        const struct kv_item *item = &inspected->versions[i].item;
        visit_key(v, item->value.len > 0, item->key);
    }
    for (size_t i = 0; i < inspected->lock_count; i++) {
        const struct kv_lock *lock = &inspected->locks[i];
        for (size_t k = 0; k < lock->queue_count; k++)
            visit_key(v, lock->queue[k].value.len > 0, lock->queue[k].key);
    }
}

void kv_request_values(const struct kv_request *request, const struct kv_response *response,
                       kv_span_visit *visit, void *context) {
    const struct visitor v = {visit, context};
    uint8_t memory[KEY_BYTES_MAX];
    switch (request->operation) {
    case KV_GET: visit_key(&v, true, request->key); break;
    case KV_SCAN: visit_span(&v, !request->is_keys_only, kv__scan_span(request, memory)); break;
    case KV_RANGE: visit_range(&v, &request->range); break;
    case KV_TXN:
    case KV_READ_TXN: visit_encoded(&v, request, response); break;
    case KV_INSPECT:
        if (response != nullptr && response->inspected != nullptr)
            visit_inspected(&v, response->inspected);
        break;
    case KV_HASH: /* one checksum of the whole store */
    case KV_PUT:
    case KV_DELETE:
    case KV_COMPACT:
    case KV_SWEEP:
    case KV_ALARM:
    case KV_LEASE_GRANT:
    case KV_LEASE_REVOKE:
    case KV_LEASE_CHECKPOINT:
    case KV_AUTH_CHANGE:
    case KV_SETTING:
    case KV_LEASE_RENEW:
    case KV_LEASE_READ:
    case KV_LEASE_LIST:
    case KV_ALARM_LIST:
    case KV_AUTH_READ:
    case KV_PERMIT:
    case KV_ORIGINS:
    case KV_REVISION_AT: break;
    }
}
