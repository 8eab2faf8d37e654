#include "kv/first_pages.h"

#include "kv/permission.h"
#include "kv/range.h"
#include "kv/txn.h"

static bool has_only_plain_ranges(const struct kv_txn *txn) {
    for (const struct kv_op *op = txn->success; op < txn->success + txn->success_count; op++)
        if (op->kind != KV_OP_RANGE || op->range.is_count_only ||
            !kv_range_is_in_key_order(&op->range) || kv_range_has_filter(&op->range))
            return false;
    return txn->compare_count == 0 && txn->failure_count == 0;
}

/* A problem other than a denial goes into `response`, and ends the transaction. */
static enum status read_page(struct kv_machine *m, const struct kv_request *txn,
                             struct kv_range range, struct kv_response *response,
                             struct kv_result *ret_page) {
    const struct kv_request request = {.operation = KV_RANGE,
                                       .caller = txn->caller,
                                       .range = range};
    struct kv_response refusal = {};
    enum status status = kv__permission_check(m, &request, &refusal);
    if (status != STATUS_OK)
        return status;
    if (refusal.problem == KV_PROBLEM_PERMISSION_DENIED) {
        *ret_page = (struct kv_result){.kind = KV_OP_RANGE, .count = -1};
        return STATUS_OK;
    }
    enum kv_problem problem =
        refusal.problem != KV_PROBLEM_NONE ? refusal.problem : kv__range_problem(m, range.revision);
    if (problem != KV_PROBLEM_NONE) {
        *response = kv__problem_response(problem);
        return STATUS_OK;
    }
    range.limit = (int64_t)least(txn->page_bytes, SCAN_ITEMS_MAX); /* no key is empty */
    return m->read_range ? m->read_range(m, &range, ret_page)
                         : kv__range_read(m, &range, m->meta.revision, ret_page);
}

static enum status read_pages(struct kv_machine *m, const struct kv_request *request,
                              const struct kv_txn *txn, struct kv_response *response) {
    const struct kv_request login = {.operation = KV_PERMIT,
                                     .caller = request->caller,
                                     .auth.right = KV_RIGHT_LOGIN};
    struct kv_result *pages = arena_take_zeroed(&m->results, txn->success_count + 1, sizeof *pages);
    enum status status = pages ? kv__permission_check(m, &login, response) : STATUS_NO_MEMORY;
    for (size_t i = 0;
         i < txn->success_count && status == STATUS_OK && response->problem == KV_PROBLEM_NONE; i++)
        status = read_page(m, request, txn->success[i].range, response, &pages[i]);
    if (status == STATUS_OK && response->problem == KV_PROBLEM_NONE)
        response->result = (struct kv_result){.kind = KV_OP_TXN,
                                              .revision = m->meta.revision,
                                              .is_success = true,
                                              .results = pages,
                                              .result_count = txn->success_count};
    return status;
}

bool kv__first_pages_read(struct kv_machine *m, const struct kv_request *request,
                          struct kv_response *response) {
    struct kv_txn txn;
    if (request->operation != KV_READ_TXN || request->page_bytes == 0 ||
        kv__txn_decode(request->txn, &m->results, &txn) != STATUS_OK ||
        !has_only_plain_ranges(&txn))
        return false;
    enum status status = read_pages(m, request, &txn, response);
    if (status != STATUS_OK)
        response->status = status;
    return true;
}
