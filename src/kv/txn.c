#include "kv/txn.h"

#include "base/plant.h"
#include "kv/change.h"
#include "kv/lease.h"
#include "kv/range.h"

/* The transaction at hand. All compares, and all checks that depend on the state, see the state
 * before it; only then do the operations begin. */
struct run {
    struct kv_machine *m;
    struct kv_changes changes;
    enum kv_problem problem;
    bool *branches; /* for each transaction, nested ones included: whether its compares hold */
    size_t branch_count;
    size_t next; /* the next transaction of `branches` to carry out */
    size_t puts; /* checked so far */
    size_t keys; /* that it has compared, and may read or delete, so far */
    size_t cost; /* of the next key */
};

static size_t count_txns(const struct kv_txn *txn) {
    size_t count = 1;
    for (size_t i = 0; i < txn->success_count; i++)
        if (txn->success[i].kind == KV_OP_TXN)
            count += count_txns(&txn->success[i].txn);
    for (size_t i = 0; i < txn->failure_count; i++)
        if (txn->failure[i].kind == KV_OP_TXN)
            count += count_txns(&txn->failure[i].txn);
    return count;
}

/* The operations of the branch that is taken. */
struct list {
    const struct kv_op *ops;
    size_t count;
};

static struct list list_of(const struct kv_txn *txn, bool is_success) {
    return is_success ? (struct list){txn->success, txn->success_count}
                      : (struct list){txn->failure, txn->failure_count};
}

/* ---- Compares ------------------------------------------------------------------------------ */

struct comparing {
    struct run *run;
    const struct kv_compare *compare;
    bool has_keys;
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

/* Each node carries out the transaction, at each start anew until it is flushed. A transaction that
 * needs more time or memory than a node has would end them all for good. */
static bool is_too_much(struct run *run, size_t keys) {
    run->keys += keys;
    if (run->keys > KV_TXN_KEYS_MAX)
        run->problem = KV_PROBLEM_TOO_MANY_KEYS;
    return run->keys > KV_TXN_KEYS_MAX;
}

static enum status compare_key(void *context, const struct kv_item *item) {
    struct comparing *comparing = context;
    if (is_too_much(comparing->run, 1))
        return STATUS_STALE;
    comparing->has_keys = true;
    comparing->holds = holds(item, comparing->compare);
    return comparing->holds ? STATUS_OK : STATUS_STALE;
}

static enum status evaluate(struct run *run, const struct kv_compare *compare, bool *ret_holds) {
    static const struct kv_item nothing;
    struct comparing comparing = {.run = run, .compare = compare};
    bool is_of_value = compare->target == KV_COMPARE_VALUE;
    bool is_late = PLANTED(late_compares) && run->changes.count > 0;
    struct kv_walk walk = {
        .span = compare->span,
        .revision = run->m->meta.revision + is_late,
        .wants_values = is_of_value,
    };
    enum status status = kv__range_each(run->m, &walk, compare_key, &comparing);
    *ret_holds = comparing.has_keys ? comparing.holds : !is_of_value && holds(&nothing, compare);
    return status;
}

static enum status compare_all(struct run *run, const struct kv_txn *txn, bool *ret_is_success) {
    enum status status = STATUS_OK;
    *ret_is_success = true;
    for (size_t i = 0; i < txn->compare_count && status == STATUS_OK && *ret_is_success; i++)
        status = evaluate(run, &txn->compares[i], ret_is_success);
    return status;
}

/* Decide for this transaction and those in the branch that it takes. */
static enum status decide(struct run *run, const struct kv_txn *txn) {
    bool *is_success = &run->branches[run->branch_count++];
    enum status status = compare_all(run, txn, is_success);
    struct list list = list_of(txn, *is_success);
    for (size_t i = 0; i < list.count && status == STATUS_OK; i++)
        if (list.ops[i].kind == KV_OP_TXN)
            status = decide(run, &list.ops[i].txn);
    return status;
}

/* ---- Checks -------------------------------------------------------------------------------- */

static enum status check_lease(struct run *run, const struct kv_put *put) {
    struct kv_lease lease;
    enum status status = put->lease != 0 ? kv__lease_find(run->m, put->lease, &lease) : STATUS_OK;
    if (status != STATUS_NOT_FOUND)
        return status;
    run->problem = KV_PROBLEM_LEASE_NOT_FOUND;
    return STATUS_OK;
}

static enum status check_key(struct run *run, const struct kv_put *put) {
    struct kv_slot slot;
    if (!put->keeps_value && !put->keeps_lease)
        return STATUS_OK;
    enum status status = kv__key_find(run->m, KV_TABLE_KEY, put->key, &slot);
    if (status == STATUS_OK && !slot.is_found)
        run->problem = KV_PROBLEM_KEY_NOT_FOUND;
    return status;
}

/* A put by itself looks for its lease first, one in a transaction for its key. */
static enum status check_put(struct run *run, const struct kv_put *put) {
    bool fits = true;
    enum status status = put->is_alone ? check_lease(run, put) : check_key(run, put);
    if (status == STATUS_OK && run->problem == KV_PROBLEM_NONE)
        status = put->is_alone ? check_key(run, put) : check_lease(run, put);
    if (status == STATUS_OK && run->problem == KV_PROBLEM_NONE)
        status = kv__change_fits(run->m, put->key, &fits);
    if (!fits)
        run->problem = KV_PROBLEM_LONG_KEYS;
    return status;
}

/* Other than in a range by itself, a negative revision counts as an old one. But etcd has -1 for
 * the compacted revision while there is none. */
static void check_range(struct run *run, const struct kv_range *range) {
    int64_t oldest = run->m->meta.compact_revision > 0 ? run->m->meta.compact_revision : -1;
    run->problem = kv__range_problem(run->m, range->revision);
    if (range->revision < 0 && range->revision < oldest)
        run->problem = KV_PROBLEM_COMPACTED;
}

static enum status count_key(void *context, const struct kv_item *item) {
    struct run *run = context;
    (void)item;
    return is_too_much(run, run->cost) ? STATUS_STALE : STATUS_OK;
}

static enum status check_keys(struct run *run, const struct kv_range *range, size_t cost) {
    int64_t newest = run->m->meta.revision;
    int64_t revision = range->revision > 0 ? range->revision : newest;
    struct kv_walk walk = {
        .span = range->span,
        .revision = revision,
        .is_old = kv__walk_is_old(run->m, revision, newest),
    };
    run->cost = cost;
    if (range->span.end.len == 0 || is_too_much(run, run->puts))
        return STATUS_OK;
    return kv__range_each(run->m, &walk, count_key, run);
}

static enum status check_delete(struct run *run, const struct kv_delete *delete) {
    struct kv_range range = {.span = delete->span};
    return check_keys(run, &range, KV_DELETE_COST);
}

/* In the order of the operations. */
static enum status check(struct run *run, const struct kv_txn *txn) {
    struct list list = list_of(txn, run->branches[run->next++]);
    enum status status = STATUS_OK;
    for (size_t i = 0; i < list.count && status == STATUS_OK; i++) {
        const struct kv_op *op = &list.ops[i];
        if (op->kind == KV_OP_TXN)
            status = check(run, &op->txn);
        else if (op->kind == KV_OP_PUT)
            status = check_put(run, &op->put);
        else if (op->kind == KV_OP_RANGE)
            check_range(run, &op->range);
        else if (op->kind == KV_OP_DELETE)
            status = check_delete(run, &op->delete);
        run->puts += op->kind == KV_OP_PUT;
        if (op->kind == KV_OP_RANGE && run->problem == KV_PROBLEM_NONE)
            status = check_keys(run, &op->range, 1);
        if (run->problem != KV_PROBLEM_NONE)
            return status;
    }
    return status;
}

/* ---- Operations ---------------------------------------------------------------------------- */

/* The store's revision as the next operation sees it. */
static int64_t revision_now(const struct run *run) {
    return run->changes.count > 0 ? run->changes.revision : run->m->meta.revision;
}

static enum status read_previous(struct run *run, struct bytes key, struct kv_result *result) {
    struct kv_range range = {.span.key = key};
    struct kv_result read;
    enum status status = kv__range_read(run->m, &range, revision_now(run), &read);
    if (status != STATUS_OK)
        return status;
    result->items = read.items;
    result->item_count = read.item_count;
    return STATUS_OK;
}

static enum status put(struct run *run, const struct kv_put *put, struct kv_result *result) {
    enum status status = put->wants_previous ? read_previous(run, put->key, result) : STATUS_OK;
    if (status == STATUS_OK)
        status = kv__change_put(run->m, &run->changes, put);
    result->revision = revision_now(run);
    return status;
}

static enum status delete_keys(struct run *run, const struct kv_delete *request,
                               struct kv_result *result) {
    struct kv_range range = {.span = request->span, .is_keys_only = !request->wants_previous};
    struct kv_result read;
    enum status status = kv__range_read(run->m, &range, revision_now(run), &read);
    for (size_t i = 0; status == STATUS_OK && i < read.item_count; i++) {
        bool was_there = false;
        status = kv__change_delete_key(run->m, &run->changes, read.items[i].key, &was_there);
    }
    if (status != STATUS_OK)
        return status;
    result->revision = revision_now(run);
    result->count = (int64_t)read.item_count;
    if (request->wants_previous) {
        result->items = read.items;
        result->item_count = read.item_count;
    }
    return STATUS_OK;
}

static enum status carry_out(struct run *run, const struct kv_txn *txn,
                             struct kv_result *ret_result);

static enum status operate(struct run *run, const struct kv_op *op, struct kv_result *ret_result) {
    *ret_result = (struct kv_result){.kind = op->kind};
    switch (op->kind) {
    case KV_OP_RANGE: return kv__range_read(run->m, &op->range, revision_now(run), ret_result);
    case KV_OP_PUT: return put(run, &op->put, ret_result);
    case KV_OP_DELETE: return delete_keys(run, &op->delete, ret_result);
    case KV_OP_TXN: return carry_out(run, &op->txn, ret_result);
    }
    return STATUS_CORRUPT;
}

static enum status carry_out(struct run *run, const struct kv_txn *txn,
                             struct kv_result *ret_result) {
    bool is_success = run->branches[run->next++];
    if (PLANTED(late_compares))
        (void)compare_all(run, txn, &is_success);
    struct list list = list_of(txn, is_success);
    struct kv_result *results =
        arena_take_zeroed(&run->m->results, list.count + 1, sizeof *results);
    enum status status = results ? STATUS_OK : STATUS_NO_MEMORY;
    for (size_t i = 0; i < list.count && status == STATUS_OK; i++)
        status = operate(run, &list.ops[i], &results[i]);
    *ret_result = (struct kv_result){
        .kind = KV_OP_TXN,
        .revision = revision_now(run),
        .is_success = is_success,
        .results = results,
        .result_count = list.count,
    };
    return status;
}

/* ---- Public -------------------------------------------------------------------------------- */

static enum status prepare(struct run *run, const struct kv_txn *txn) {
    run->branches = arena_take(&run->m->scratch, count_txns(txn) * sizeof *run->branches);
    enum status status = run->branches ? decide(run, txn) : STATUS_NO_MEMORY;
    if (status == STATUS_OK && run->problem == KV_PROBLEM_NONE)
        status = check(run, txn);
    run->next = 0;
    return status;
}

enum status kv__txn_run(struct kv_machine *m, struct bytes bytes,
                        struct kv_response *ret_response) {
    struct run run = {.m = m, .changes = kv__changes_begin(m)};
    struct kv_txn txn;
    struct kv_response response = {.status = STATUS_OK};
    enum status status = kv__txn_decode(bytes, &m->scratch, &txn);
    if (status == STATUS_CORRUPT) { /* no reason for all nodes to stop */
        *ret_response = (struct kv_response){.status = STATUS_INVALID,
                                             .is_not_applied = true,
                                             .detail = "txn: not a transaction"};
        return STATUS_OK;
    }
    if (status == STATUS_OK)
        status = prepare(&run, &txn);
    if (PLANTED(half_txn) && run.problem != KV_PROBLEM_NONE && txn.success_count > 0)
        txn.success_count = 1;
    if (status == STATUS_OK && (run.problem == KV_PROBLEM_NONE || PLANTED(half_txn)))
        status = carry_out(&run, &txn, &response.result);
    if (status != STATUS_OK)
        return status;
    if (run.problem != KV_PROBLEM_NONE)
        response = kv__problem_response(run.problem);
    kv__changes_end(m, &run.changes);
    *ret_response = response;
    return STATUS_OK;
}
