/* Estimates the work or the response of a write, by a bounded scan of its current keys. */
#include "kv/budget.h"
#include "kv/lease.h"
#include "kv/range.h"
#include "kv/txn.h"
#include "kv/unapplied.h"

/* Records that a put or a delete reads and writes for one key. */
#define CHANGE_RECORDS 8

/* What the encoding adds to a returned key and value, including the header of a response. */
#define ITEM_BYTES 128

struct estimate {
    struct kv_machine *m;
    size_t change_work;  /* excludes the work of finding the keys */
    bool is_of_response; /* only the keys that are returned are visited, for `response_bytes` */
    size_t response_bytes;
    struct kv_range range; /* the one that `keys` walks; its limit counts down */
    struct kv_walk keys;
};

static enum status add_change(void *context, struct bytes key) {
    struct estimate *estimate = context;
    estimate->change_work += CHANGE_RECORDS * (KV_RECORD_WORK + key.len);
    return STATUS_OK;
}

static enum status add_delete(void *context, const struct kv_item *item) {
    return add_change(context, item->key);
}

static enum status add_nothing(void *context, const struct kv_item *item) {
    (void)context;
    (void)item;
    return STATUS_OK;
}

static enum status add_returned(void *context, const struct kv_item *item) {
    struct estimate *estimate = context;
    size_t value_bytes = estimate->range.is_keys_only ? 0 : estimate->keys.value_bytes;
    estimate->response_bytes += ITEM_BYTES + item->key.len + value_bytes;
    return estimate->range.limit > 0 && --estimate->range.limit == 0 ? STATUS_STALE : STATUS_OK;
}

static enum status walk(struct estimate *estimate, struct kv_range range, kv_item_visit *visit) {
    struct kv_machine *m = estimate->m;
    if (range.revision > m->meta.revision) /* the revision may exist when the write is applied */
        range.revision = 0;
    int64_t revision = kv__range_revision(m, &range);
    estimate->range = range;
    estimate->keys =
        (struct kv_walk){.span = range.span,
                         .revision = revision,
                         .is_old = kv__walk_is_old(m, revision, m->meta.revision),
                         .wants_values = !range.is_count_only && !estimate->is_of_response};
    if (kv__range_problem(m, range.revision) != KV_PROBLEM_NONE ||
        (estimate->is_of_response && range.is_count_only))
        return STATUS_OK;
    return kv__range_each(m, &estimate->keys, estimate->is_of_response ? add_returned : visit,
                          estimate);
}

static struct kv_range range_of(struct kv_span span, bool wants_values) {
    return (struct kv_range){.span = span, .is_count_only = !wants_values};
}

static enum status add_put(struct estimate *estimate, const struct kv_put *put) {
    estimate->change_work += put->value.len;
    enum status status = add_change(estimate, put->key);
    if (put->keeps_value || put->wants_previous)
        status = walk(estimate, range_of((struct kv_span){.key = put->key}, true), add_nothing);
    return status;
}

static enum status add_txn(struct estimate *estimate, const struct kv_txn *txn);

static enum status add_op(struct estimate *estimate, const struct kv_op *op) {
    switch (op->kind) {
    case KV_OP_RANGE: return walk(estimate, op->range, add_nothing);
    case KV_OP_PUT: return add_put(estimate, &op->put);
    case KV_OP_DELETE:
        return walk(estimate, range_of(op->delete.span, op->delete.wants_previous), add_delete);
    case KV_OP_TXN: return add_txn(estimate, &op->txn);
    }
    return STATUS_CORRUPT;
}

/* Both branches count, as the compares may have another result when the transaction is applied. */
static enum status add_txn(struct estimate *estimate, const struct kv_txn *txn) {
    enum status status = STATUS_OK;
    size_t compare_count = estimate->is_of_response ? 0 : txn->compare_count;
    for (size_t i = 0; i < compare_count && status == STATUS_OK; i++) {
        const struct kv_compare *compare = &txn->compares[i];
        status = walk(estimate, range_of(compare->span, compare->target == KV_COMPARE_VALUE),
                      add_nothing);
    }
    for (size_t i = 0; i < txn->success_count && status == STATUS_OK; i++)
        status = add_op(estimate, &txn->success[i]);
    for (size_t i = 0; i < txn->failure_count && status == STATUS_OK; i++)
        status = add_op(estimate, &txn->failure[i]);
    return status;
}

static enum status add_request(struct estimate *estimate, const struct kv_request *request) {
    struct kv_machine *m = estimate->m;
    if (request->operation == KV_LEASE_REVOKE)
        return kv__lease_each_key(m, request->lease, &(struct kv_place){0}, add_change, estimate);
    struct kv_txn txn;
    enum status status = kv__txn_decode(request->txn, &m->scratch, &txn);
    return status == STATUS_OK ? add_txn(estimate, &txn) : status;
}

size_t kv_machine_estimate(struct kv_machine *m, const struct kv_request *request) {
    struct estimate estimate = {.m = m};
    uint64_t work_before = m->view.work;
    CHECK(kv_request_may_be_large(request));
    arena_clear(&m->scratch);
    m->view.stop_at_work = work_before + (m->step_work > 0 ? m->step_work : KV_STEP_WORK);
    enum status status = add_request(&estimate, request);
    m->view.stop_at_work = 0;
    return status == STATUS_OK ? m->view.work - work_before + estimate.change_work : KV_WORK_LARGE;
}

size_t kv_machine_estimate_response(struct kv_machine *m, const struct kv_request *request,
                                    size_t work_max) {
    struct estimate estimate = {.m = m, .is_of_response = true};
    arena_clear(&m->scratch);
    m->view.stop_at_work = m->view.work + work_max;
    enum status status = add_request(&estimate, request);
    m->view.stop_at_work = 0;
    return least(status == STATUS_OK ? estimate.response_bytes : SIZE_MAX,
                 KV_BUDGET_RETURNED_BYTES);
}

static void count_range(void *count, const struct kv_span *span) {
    *(size_t *)count += span->end.len > 0;
}

/* Any range may cover all keys of the unapplied entries. KV_READ_TXN makes every span visited. */
size_t kv_request_unseen_work(const struct kv_request *request, size_t entry_count,
                              size_t payload_bytes, size_t work) {
    const struct kv_request read = {.operation = KV_READ_TXN, .txn = request->txn};
    size_t range_count = 0;
    if (request->operation == KV_TXN && entry_count > 0)
        (void)!kv_request_spans(&read, count_range, &range_count); /* false for old revisions */
    return range_count * (entry_count * KV_RECORD_WORK + payload_bytes + work / CHANGE_RECORDS);
}
