/* Requests that the state machine answers. A put, a delete and a transaction are all transactions
 * to the state machine. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"
#include "rpc/codec/fields.h"
#include "rpc/etcd/codec_parts.h"

#include "etcd/kv.upb.h"
#include "etcd/lease.upb.h"
#include "etcd/maintenance.upb.h"

#include <stdlib.h>
#include <sys/random.h>

/* Transactions may be nested so deeply, and take two levels each. */
#define NESTED_MAX 128
#define PARSE_OPTIONS (kUpb_DecodeOption_AliasString | UPB_DECODE_MAXDEPTH(2 * NESTED_MAX + 8))

/* Enough for a put; only larger requests make us allocate. */
#define BLOCK_BYTES 1024

/* An operation without content, which the check refuses. */
#define NO_OP ((enum kv_op_kind)(KV_OP_TXN + 1))

#define PARSE(message, body, arena) \
    etcdserverpb_##message##_parse_ex((const char *)(body).data, (body).len, NULL, PARSE_OPTIONS, \
                                      arena)

static const struct rpc__error ok = {GRPC_STATUS_OK, NULL};
static const struct rpc__error too_large = {GRPC_STATUS_INVALID_ARGUMENT,
                                            "etcdserver: request is too large"};

static void *take(upb_Arena *arena, size_t count, size_t size) {
    void *memory = upb_Arena_Malloc(arena, (count + 1) * size);
    CHECK(memory != NULL);
    return memory;
}

static struct rpc__error broken(enum kv_problem problem) {
    return rpc__etcd_error_of(NULL, STATUS_INVALID, problem, NULL);
}

/* ---- Operations ------------------------------------------------------------------------------ */

static struct kv_range to_range(const etcdserverpb_RangeRequest *from) {
    return (struct kv_range){
        .span = {rpc__bytes_of(etcdserverpb_RangeRequest_key(from)),
                 rpc__bytes_of(etcdserverpb_RangeRequest_range_end(from))},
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

static struct kv_put to_put(const etcdserverpb_PutRequest *from) {
    return (struct kv_put){
        .key = rpc__bytes_of(etcdserverpb_PutRequest_key(from)),
        .value = rpc__bytes_of(etcdserverpb_PutRequest_value(from)),
        .lease = etcdserverpb_PutRequest_lease(from),
        .wants_previous = etcdserverpb_PutRequest_prev_kv(from),
        .keeps_value = etcdserverpb_PutRequest_ignore_value(from),
        .keeps_lease = etcdserverpb_PutRequest_ignore_lease(from),
    };
}

static struct kv_delete to_delete(const etcdserverpb_DeleteRangeRequest *from) {
    return (struct kv_delete){
        .span = {rpc__bytes_of(etcdserverpb_DeleteRangeRequest_key(from)),
                 rpc__bytes_of(etcdserverpb_DeleteRangeRequest_range_end(from))},
        .wants_previous = etcdserverpb_DeleteRangeRequest_prev_kv(from),
    };
}

/* A value of another kind than the target counts as none. */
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

/* etcd takes an unknown relation for one that holds, and an unknown target for an equal one. But a
 * key that is missing has no value that a relation could hold for. */
static struct kv_compare to_compare(const etcdserverpb_Compare *from) {
    int32_t target = etcdserverpb_Compare_target(from);
    int32_t relation = etcdserverpb_Compare_result(from);
    bool is_known = target >= KV_COMPARE_VERSION && target <= KV_COMPARE_LEASE;
    bool has_relation = relation >= KV_EQUAL && relation <= KV_NOT_EQUAL;
    struct kv_compare compare = {
        .span = {rpc__bytes_of(etcdserverpb_Compare_key(from)),
                 rpc__bytes_of(etcdserverpb_Compare_range_end(from))},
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
        compare.value = rpc__bytes_of(etcdserverpb_Compare_value(from));
    return compare;
}

static struct kv_txn to_txn(const etcdserverpb_TxnRequest *from, upb_Arena *arena);

static struct kv_op to_op(const etcdserverpb_RequestOp *from, upb_Arena *arena) {
    switch (etcdserverpb_RequestOp_request_case(from)) {
    case etcdserverpb_RequestOp_request_request_range:
        return (struct kv_op){.kind = KV_OP_RANGE,
                              .range = to_range(etcdserverpb_RequestOp_request_range(from))};
    case etcdserverpb_RequestOp_request_request_put:
        return (struct kv_op){.kind = KV_OP_PUT,
                              .put = to_put(etcdserverpb_RequestOp_request_put(from))};
    case etcdserverpb_RequestOp_request_request_delete_range:
        return (struct kv_op){.kind = KV_OP_DELETE,
                              .delete =
                                  to_delete(etcdserverpb_RequestOp_request_delete_range(from))};
    case etcdserverpb_RequestOp_request_request_txn:
        return (struct kv_op){.kind = KV_OP_TXN,
                              .txn = to_txn(etcdserverpb_RequestOp_request_txn(from), arena)};
    case etcdserverpb_RequestOp_request_NOT_SET: break;
    }
    return (struct kv_op){.kind = NO_OP};
}

static const struct kv_op *to_ops(const etcdserverpb_RequestOp *const *from, size_t count,
                                  upb_Arena *arena) {
    struct kv_op *ops = take(arena, count, sizeof *ops);
    for (size_t i = 0; i < count; i++)
        ops[i] = to_op(from[i], arena);
    return ops;
}

static struct kv_txn to_txn(const etcdserverpb_TxnRequest *from, upb_Arena *arena) {
    struct kv_txn txn;
    const etcdserverpb_Compare *const *compares =
        etcdserverpb_TxnRequest_compare(from, &txn.compare_count);
    struct kv_compare *taken = take(arena, txn.compare_count, sizeof *taken);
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

/* ---- KV -------------------------------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode_range(struct rpc__decoding *d) {
    const etcdserverpb_RangeRequest *from = PARSE(RangeRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_range range = to_range(from);
    enum kv_problem problem = kv_range_check(&range);
    if (problem != KV_PROBLEM_NONE)
        return broken(problem);
    range.span.key =
        rpc__bytes_in_body(d->body, (const char *)range.span.key.data, range.span.key.len);
    range.span.end =
        rpc__bytes_in_body(d->body, (const char *)range.span.end.data, range.span.end.len);
    d->request->operation = KV_RANGE;
    d->request->range = range;
    d->request->is_stale = etcdserverpb_RangeRequest_serializable(from);
    return ok;
}

/* The request for a checked transaction, which its memory holds. */
struct rpc__error rpc__etcd_take_txn(struct rpc__decoding *d, const struct kv_txn *txn) {
    enum kv_problem problem;
    if (kv_txn_check(txn, d->limits->txn_ops_max, &problem) != STATUS_OK)
        return rpc__etcd_error_of(NULL, STATUS_NO_MEMORY, KV_PROBLEM_NONE, NULL);
    if (problem != KV_PROBLEM_NONE)
        return broken(problem);
    size_t size = kv_txn_size(txn);
    if (size > d->limits->request_bytes_max)
        return too_large;
    d->memory = malloc(size);
    CHECK(d->memory != NULL);
    kv_txn_encode(txn, d->memory, size);
    d->request->operation = kv_txn_has_writes(txn) ? KV_TXN : KV_READ_TXN;
    d->request->txn = bytes_of(d->memory, size);
    d->request->is_freeing = !kv_txn_has_puts(txn);
    d->request->may_be_large = kv_txn_may_be_large(txn);
    return ok;
}

static struct rpc__error take_op(struct rpc__decoding *d, const struct kv_op *op) {
    return rpc__etcd_take_txn(d, &(struct kv_txn){.success = op, .success_count = 1});
}

struct rpc__error rpc__etcd_decode_put(struct rpc__decoding *d) {
    const etcdserverpb_PutRequest *from = PARSE(PutRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_op put = {.kind = KV_OP_PUT, .put = to_put(from)};
    put.put.is_alone = true;
    return take_op(d, &put);
}

struct rpc__error rpc__etcd_decode_delete(struct rpc__decoding *d) {
    const etcdserverpb_DeleteRangeRequest *from = PARSE(DeleteRangeRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    return take_op(d, &(struct kv_op){.kind = KV_OP_DELETE, .delete = to_delete(from)});
}

/* Whether all that it does is to read the asked member's own state. */
static bool is_serializable(const etcdserverpb_RequestOp *const *ops, size_t count) {
    for (size_t i = 0; i < count; i++) {
        const etcdserverpb_RangeRequest *range = etcdserverpb_RequestOp_request_range(ops[i]);
        if (range == NULL || !etcdserverpb_RangeRequest_serializable(range))
            return false;
    }
    return true;
}

/* Fields of a transaction, its operations and all nested ones. Parsed, they take up to 40 MiB. */
#define TXN_FIELDS_MAX ((size_t)256 * 1024)

/* Transactions are at even depths, their operations at odd ones. False: it is malformed. */
static bool count_fields(struct bytes message, unsigned depth, size_t *count) {
    enum { SUCCESS = 2, FAILURE = 3, REQUEST_TXN = 4 };
    struct wire_reader r = wire_reader_of(message);
    struct rpc__field field;
    while (rpc__field_next(&r, &field) && ++*count <= TXN_FIELDS_MAX) {
        bool is_nested = depth % 2 == 0 ? field.number == SUCCESS || field.number == FAILURE
                                        : field.number == REQUEST_TXN;
        if (is_nested && (depth > 4 * NESTED_MAX || !count_fields(field.content, depth + 1, count)))
            return false;
    }
    return !r.has_failed;
}

struct rpc__error rpc__etcd_decode_txn(struct rpc__decoding *d) {
    size_t count = 0;
    if (d->body.len > 2 * TXN_FIELDS_MAX && !count_fields(d->body, 0, &count))
        return rpc__etcd_malformed;
    if (count > TXN_FIELDS_MAX)
        return broken(KV_PROBLEM_TOO_MANY_OPS);
    const etcdserverpb_TxnRequest *from = PARSE(TxnRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_txn txn = to_txn(from, d->arena);
    const etcdserverpb_RequestOp *const *success = etcdserverpb_TxnRequest_success(from, NULL);
    const etcdserverpb_RequestOp *const *failure = etcdserverpb_TxnRequest_failure(from, NULL);
    d->request->is_stale =
        is_serializable(success, txn.success_count) && is_serializable(failure, txn.failure_count);
    return rpc__etcd_take_txn(d, &txn);
}

struct rpc__error rpc__etcd_decode_compact(struct rpc__decoding *d) {
    const etcdserverpb_CompactionRequest *from = PARSE(CompactionRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_COMPACT;
    d->request->revision = etcdserverpb_CompactionRequest_revision(from);
    return ok;
}

/* ---- Lease ----------------------------------------------------------------------------------- */

/* Positive, and nobody else's: the numbers are chosen from so many that none comes twice. */
static int64_t choose_lease(void) {
    uint64_t random = 0;
    while (random == 0) {
        CHECK(getrandom(&random, sizeof random, 0) == sizeof random);
        random &= INT64_MAX;
    }
    return (int64_t)random;
}

struct rpc__error rpc__etcd_decode_grant(struct rpc__decoding *d) {
    const etcdserverpb_LeaseGrantRequest *from = PARSE(LeaseGrantRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    int64_t id = etcdserverpb_LeaseGrantRequest_ID(from);
    d->request->operation = KV_LEASE_GRANT;
    d->request->lease = id != 0 ? id : choose_lease();
    d->request->ttl_s = etcdserverpb_LeaseGrantRequest_TTL(from);
    return ok;
}

struct rpc__error rpc__etcd_decode_revoke(struct rpc__decoding *d) {
    const etcdserverpb_LeaseRevokeRequest *from = PARSE(LeaseRevokeRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_LEASE_REVOKE;
    d->request->lease = etcdserverpb_LeaseRevokeRequest_ID(from);
    return ok;
}

struct rpc__error rpc__etcd_decode_keep_alive(struct rpc__decoding *d) {
    const etcdserverpb_LeaseKeepAliveRequest *from =
        PARSE(LeaseKeepAliveRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_LEASE_RENEW;
    d->request->lease = etcdserverpb_LeaseKeepAliveRequest_ID(from);
    return ok;
}

struct rpc__error rpc__etcd_decode_time_to_live(struct rpc__decoding *d) {
    const etcdserverpb_LeaseTimeToLiveRequest *from =
        PARSE(LeaseTimeToLiveRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_LEASE_READ;
    d->request->lease = etcdserverpb_LeaseTimeToLiveRequest_ID(from);
    d->request->wants_keys = etcdserverpb_LeaseTimeToLiveRequest_keys(from);
    return ok;
}

struct rpc__error rpc__etcd_decode_leases(struct rpc__decoding *d) {
    if (PARSE(LeaseLeasesRequest, d->body, d->arena) == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_LEASE_LIST;
    return ok;
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode_alarm(struct rpc__decoding *d) {
    const etcdserverpb_AlarmRequest *from = PARSE(AlarmRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    int32_t action = etcdserverpb_AlarmRequest_action(from);
    int32_t kind = etcdserverpb_AlarmRequest_alarm(from);
    bool is_change = action == etcdserverpb_AlarmRequest_ACTIVATE ||
                     action == etcdserverpb_AlarmRequest_DEACTIVATE;
    if (kind < KV_ALARM_ANY || kind > KV_ALARM_CORRUPT)
        return rpc__etcd_malformed;
    d->request->operation = is_change ? KV_ALARM : KV_ALARM_LIST;
    d->request->raises_alarm = action == etcdserverpb_AlarmRequest_ACTIVATE;
    d->request->alarm.kind = (enum kv_alarm_kind)kind;
    d->request->alarm.member = etcdserverpb_AlarmRequest_memberID(from);
    return ok;
}

struct rpc__error rpc__etcd_decode_hash(struct rpc__decoding *d) {
    const etcdserverpb_HashKVRequest *from = PARSE(HashKVRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_HASH;
    d->request->range.span = (struct kv_span){.key = kv_smallest_key(), .end = kv_smallest_key()};
    d->request->range.revision = etcdserverpb_HashKVRequest_revision(from);
    d->request->is_stale = true; /* the question is what this member has */
    return ok;
}

/* ---- All ------------------------------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode(const struct rpc__method *method,
                                   const struct rpc__etcd_limits *limits, struct bytes body,
                                   struct kv_request *ret_request, void **ret_memory) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    struct kv_request request = {0};
    struct rpc__decoding d = {.limits = limits, .body = body, .request = &request};
    d.arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    struct rpc__error error = rpc__etcd_codec_of(method)->decode(&d);
    upb_Arena_Free(d.arena);
    if (error.code != GRPC_STATUS_OK)
        return rpc__etcd_error_for(method, error);
    *ret_request = request;
    *ret_memory = d.memory;
    return ok;
}
