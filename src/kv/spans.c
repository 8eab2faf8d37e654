/* Which keys a request is about. */
#include "kv/command.h"
#include "kv/range.h"
#include "kv/scan.h"
#include "kv/txn.h"
#include "kv/unapplied.h"

struct visitor {
    kv_span_visit *visit;
    void *context;
    bool is_write;  /* visit what is changed, else what is read */
    bool reads_old; /* filled in: a revision is named, which may not be here yet */
};

static void visit_key(const struct visitor *v, struct bytes key) {
    struct kv_span span = {.key = key};
    v->visit(v->context, &span);
}

static void visit_range(struct visitor *v, const struct kv_range *range) {
    if (v->is_write)
        return;
    v->visit(v->context, &range->span);
    v->reads_old = v->reads_old || range->revision != 0;
}

static void visit_txn(struct visitor *v, const struct kv_txn *txn);

/* A read transaction has no puts and no deletes. */
static void visit_ops(struct visitor *v, const struct kv_op *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        switch (ops[i].kind) {
        case KV_OP_RANGE: visit_range(v, &ops[i].range); break;
        case KV_OP_PUT: visit_key(v, ops[i].put.key); break;
        case KV_OP_DELETE: v->visit(v->context, &ops[i].delete.span); break;
        case KV_OP_TXN: visit_txn(v, &ops[i].txn); break;
        }
}

static void visit_txn(struct visitor *v, const struct kv_txn *txn) {
    for (size_t i = 0; i < txn->compare_count && !v->is_write; i++)
        v->visit(v->context, &txn->compares[i].span);
    visit_ops(v, txn->success, txn->success_count);
    visit_ops(v, txn->failure, txn->failure_count);
}

static bool visit_encoded(struct visitor *v, struct bytes bytes) {
    struct arena arena = {0};
    struct kv_txn txn;
    bool is_decoded = kv__txn_decode(bytes, &arena, &txn) == STATUS_OK;
    if (is_decoded)
        visit_txn(v, &txn);
    arena_close(&arena);
    return is_decoded && !v->reads_old;
}

static void visit_scan(const struct visitor *v, const struct kv_request *request) {
    uint8_t memory[KEY_BYTES_MAX];
    const struct kv_span span = kv__scan_span(request, memory);
    v->visit(v->context, &span);
}

bool kv_request_spans(const struct kv_request *request, kv_span_visit *visit, void *context) {
    struct visitor v = {.visit = visit,
                        .context = context,
                        .is_write = kv_request_is_write(request)};
    switch (request->operation) {
    case KV_PUT:
    case KV_DELETE:
    case KV_GET: visit_key(&v, request->key); return true;
    case KV_TXN:
    case KV_READ_TXN: return visit_encoded(&v, request->txn);
    case KV_SCAN: visit_scan(&v, request); return true;
    case KV_RANGE: visit_range(&v, &request->range); return !v.reads_old;
    case KV_COMPACT:
    case KV_SWEEP:
    case KV_LEASE_CHECKPOINT:
    case KV_LEASE_GRANT: return true;
    case KV_LEASE_REVOKE:
    case KV_ALARM:
    case KV_AUTH_CHANGE:
    case KV_SETTING:
    case KV_LEASE_RENEW:
    case KV_LEASE_READ:
    case KV_LEASE_LIST:
    case KV_ALARM_LIST:
    case KV_HASH:
    case KV_AUTH_READ:
    case KV_INSPECT:
    case KV_ORIGINS:
    case KV_REVISION_AT:
    case KV_PERMIT: return false;
    }
    return false;
}

bool kv_command_spans(struct bytes payload, kv_span_visit *visit, void *context) {
    struct kv_command command;
    return kv__command_decode(payload, &command) == STATUS_OK &&
           kv_request_spans(&command.request, visit, context);
}

/* ---- The keys of a revocation ---------------------------------------------------------------- */

/* About a millisecond. While an entry is paused, the search also passes keys that were deleted. */
#define LEASE_SEARCH_WORK (2560 * KV_KEY_WORK)

struct kv_lease_change kv_command_lease_change(struct bytes payload) {
    struct kv_command command;
    if (kv__command_decode(payload, &command) != STATUS_OK)
        return (struct kv_lease_change){0};
    const struct kv_request *request = &command.request;
    return (struct kv_lease_change){.granted =
                                        request->operation == KV_LEASE_GRANT ? request->lease : 0,
                                    .revoked =
                                        request->operation == KV_LEASE_REVOKE ? request->lease : 0};
}

struct lease_search {
    kv_lease_match *matches;
    const void *context;
    bool is_possible;
};

static enum status search_item(void *context, const struct kv_item *item) {
    struct lease_search *search = context;
    search->is_possible = item->lease != 0 && search->matches(search->context, item->lease);
    return search->is_possible ? STATUS_STALE : STATUS_OK;
}

bool kv_machine_span_may_have_lease(struct kv_machine *m, const struct kv_span *span,
                                    kv_lease_match *matches, const void *context) {
    struct lease_search search = {.matches = matches, .context = context};
    struct kv_walk walk = {.span = *span,
                           .revision = m->meta.revision,
                           .work_max = LEASE_SEARCH_WORK};
    return kv__range_each(m, &walk, search_item, &search) != STATUS_OK || search.is_possible ||
           walk.next.len > 0;
}
