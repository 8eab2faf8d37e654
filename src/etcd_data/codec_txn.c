#include "etcd_data/codec_txn.h"

#include "etcd_data/codec.h"

/* Marks an empty operation, which kv_txn_check() rejects. */
#define NO_OP ((enum kv_op_kind)(KV_OP_TXN + 1))

struct kv_range etcd_range_of(const etcdserverpb_RangeRequest *from) {
    return (struct kv_range){
        .span = {etcd__bytes_of(etcdserverpb_RangeRequest_key(from)),
                 etcd__bytes_of(etcdserverpb_RangeRequest_range_end(from))},
        .revision = etcdserverpb_RangeRequest_revision(from),
        .limit = etcdserverpb_RangeRequest_limit(from),
        .order = (enum kv_sort_order)etcdserverpb_RangeRequest_sort_order(from),
        .target = (enum kv_sort_target)etcdserverpb_RangeRequest_sort_target(from),
        .min_mod_revision = etcdserverpb_RangeRequest_min_mod_revision(from),
        .max_mod_revision = etcdserverpb_RangeRequest_max_mod_revision(from),
        .min_create_revision = etcdserverpb_RangeRequest_min_create_revision(from),
        .max_create_revision = etcdserverpb_RangeRequest_max_create_revision(from),
        .is_keys_only = etcdserverpb_RangeRequest_keys_only(from),
        .is_count_only = etcdserverpb_RangeRequest_count_only(from),
    };
}

struct kv_put etcd_put_of(const etcdserverpb_PutRequest *from) {
    return (struct kv_put){
        .key = etcd__bytes_of(etcdserverpb_PutRequest_key(from)),
        .value = etcd__bytes_of(etcdserverpb_PutRequest_value(from)),
        .lease = etcdserverpb_PutRequest_lease(from),
        .wants_previous = etcdserverpb_PutRequest_prev_kv(from),
        .keeps_value = etcdserverpb_PutRequest_ignore_value(from),
        .keeps_lease = etcdserverpb_PutRequest_ignore_lease(from),
    };
}

struct kv_delete etcd_delete_of(const etcdserverpb_DeleteRangeRequest *from) {
    return (struct kv_delete){
        .span = {etcd__bytes_of(etcdserverpb_DeleteRangeRequest_key(from)),
                 etcd__bytes_of(etcdserverpb_DeleteRangeRequest_range_end(from))},
        .wants_previous = etcdserverpb_DeleteRangeRequest_prev_kv(from),
    };
}

/* Returns 0 if the comparison's value is of a different kind than its target. */
static int64_t number_of(const etcdserverpb_Compare *from, enum kv_compare_target target) {
    switch (target) {
    case KV_COMPARE_VERSION: return etcdserverpb_Compare_version(from);
    case KV_COMPARE_CREATE: return etcdserverpb_Compare_create_revision(from);
    case KV_COMPARE_MOD: return etcdserverpb_Compare_mod_revision(from);
    case KV_COMPARE_LEASE: return etcdserverpb_Compare_lease(from);
    case KV_COMPARE_VALUE: break;
    }
    return 0;
}

/* In etcd, an unknown relation always holds, and an unknown target compares as equal. A value
 * comparison of a missing key still fails. */
static struct kv_compare to_compare(const etcdserverpb_Compare *from) {
    int32_t target = etcdserverpb_Compare_target(from);
    int32_t relation = etcdserverpb_Compare_result(from);
    bool is_known = target >= KV_COMPARE_VERSION && target <= KV_COMPARE_LEASE;
    bool has_relation = relation >= KV_EQUAL && relation <= KV_NOT_EQUAL;
    struct kv_compare compare = {
        .span = {etcd__bytes_of(etcdserverpb_Compare_key(from)),
                 etcd__bytes_of(etcdserverpb_Compare_range_end(from))},
        .target = KV_COMPARE_VERSION,
        .relation = !has_relation || relation == KV_EQUAL ? KV_GREATER : KV_LESS,
        .number = target == KV_COMPARE_VALUE ? 0 : -1,
    };
    if (!is_known || !has_relation)
        return compare;
    compare.target = (enum kv_compare_target)target;
    compare.relation = (enum kv_relation)relation;
    compare.number = number_of(from, compare.target);
    if (compare.target == KV_COMPARE_VALUE)
        compare.value = etcd__bytes_of(etcdserverpb_Compare_value(from));
    return compare;
}

static struct kv_op to_op(const etcdserverpb_RequestOp *from, upb_Arena *arena) {
    switch (etcdserverpb_RequestOp_request_case(from)) {
    case etcdserverpb_RequestOp_request_request_range:
        return (struct kv_op){.kind = KV_OP_RANGE,
                              .range = etcd_range_of(etcdserverpb_RequestOp_request_range(from))};
    case etcdserverpb_RequestOp_request_request_put:
        return (struct kv_op){.kind = KV_OP_PUT,
                              .put = etcd_put_of(etcdserverpb_RequestOp_request_put(from))};
    case etcdserverpb_RequestOp_request_request_delete_range:
        return (struct kv_op){.kind = KV_OP_DELETE,
                              .delete = etcd_delete_of(
                                  etcdserverpb_RequestOp_request_delete_range(from))};
    case etcdserverpb_RequestOp_request_request_txn:
        return (struct kv_op){.kind = KV_OP_TXN,
                              .txn = etcd_txn_of(etcdserverpb_RequestOp_request_txn(from), arena)};
    case etcdserverpb_RequestOp_request_NOT_SET: break;
    }
    return (struct kv_op){.kind = NO_OP};
}

static const struct kv_op *to_ops(const etcdserverpb_RequestOp *const *from, size_t count,
                                  upb_Arena *arena) {
    struct kv_op *ops = etcd__array(arena, count, sizeof *ops);
    for (size_t i = 0; i < count; i++)
        ops[i] = to_op(from[i], arena);
    return ops;
}

struct kv_txn etcd_txn_of(const etcdserverpb_TxnRequest *from, upb_Arena *arena) {
    struct kv_txn txn;
    const etcdserverpb_Compare *const *compares =
        etcdserverpb_TxnRequest_compare(from, &txn.compare_count);
    struct kv_compare *taken = etcd__array(arena, txn.compare_count, sizeof *taken);
    for (size_t i = 0; i < txn.compare_count; i++)
        taken[i] = to_compare(compares[i]);
    txn.compares = taken;
    const etcdserverpb_RequestOp *const *ops =
        etcdserverpb_TxnRequest_success(from, &txn.success_count);
    txn.success = to_ops(ops, txn.success_count, arena);
    ops = etcdserverpb_TxnRequest_failure(from, &txn.failure_count);
    txn.failure = to_ops(ops, txn.failure_count, arena);
    return txn;
}
