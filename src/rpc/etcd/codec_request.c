/* Requests that the state machine answers. A put, a delete and a transaction are all transactions
 * to the state machine. */
#include "etcd_data/codec_txn.h"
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

#define PARSE(message, body, arena) \
    etcdserverpb_##message##_parse_ex((const char *)(body).data, (body).len, NULL, PARSE_OPTIONS, \
                                      arena)

static const struct rpc__error ok = {GRPC_STATUS_OK, NULL};
static const struct rpc__error too_large = {GRPC_STATUS_INVALID_ARGUMENT,
                                            "etcdserver: request is too large"};

static struct rpc__error broken(enum kv_problem problem) {
    return rpc__etcd_error_of(NULL, STATUS_INVALID, problem, NULL);
}

/* ---- KV -------------------------------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode_range(struct rpc__decoding *d) {
    const etcdserverpb_RangeRequest *from = PARSE(RangeRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_range range = etcd_range_of(from);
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
    d->request->reads_past = kv_txn_reads_past(txn);
    return ok;
}

static struct rpc__error take_op(struct rpc__decoding *d, const struct kv_op *op) {
    return rpc__etcd_take_txn(d, &(struct kv_txn){.success = op, .success_count = 1});
}

struct rpc__error rpc__etcd_decode_put(struct rpc__decoding *d) {
    const etcdserverpb_PutRequest *from = PARSE(PutRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_op put = {.kind = KV_OP_PUT, .put = etcd_put_of(from)};
    put.put.is_alone = true;
    return take_op(d, &put);
}

struct rpc__error rpc__etcd_decode_delete(struct rpc__decoding *d) {
    const etcdserverpb_DeleteRangeRequest *from = PARSE(DeleteRangeRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    return take_op(d, &(struct kv_op){.kind = KV_OP_DELETE, .delete = etcd_delete_of(from)});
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

/* Transactions are at even depths, their operations at odd ones. Each field takes one of
 * `left`, until that is 0. False: it is malformed. */
static bool count_fields(struct bytes message, unsigned depth, size_t *left) {
    enum { SUCCESS = 2, FAILURE = 3, REQUEST_TXN = 4 };
    struct wire_reader r = wire_reader_of(message);
    struct rpc__field field;
    while (*left > 0 && rpc__field_next(&r, &field) && --*left > 0) {
        bool is_nested = depth % 2 == 0 ? field.number == SUCCESS || field.number == FAILURE
                                        : field.number == REQUEST_TXN;
        if (is_nested && (depth > 4 * NESTED_MAX || !count_fields(field.content, depth + 1, left)))
            return false;
    }
    return !r.has_failed;
}

struct rpc__error rpc__etcd_decode_txn(struct rpc__decoding *d) {
    size_t left = d->limits->txn_fields_max + 1;
    if (d->body.len >= 2 * left && !count_fields(d->body, 0, &left))
        return rpc__etcd_malformed;
    if (left == 0)
        return broken(KV_PROBLEM_TOO_MANY_OPS);
    const etcdserverpb_TxnRequest *from = PARSE(TxnRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct kv_txn txn = etcd_txn_of(from, d->arena);
    const etcdserverpb_RequestOp *const *success = etcdserverpb_TxnRequest_success(from, NULL);
    const etcdserverpb_RequestOp *const *failure = etcdserverpb_TxnRequest_failure(from, NULL);
    /* Unlike in etcd, compares alone are linearizable: the client has not asked for less. */
    d->request->is_stale = txn.success_count + txn.failure_count > 0 &&
                           is_serializable(success, txn.success_count) &&
                           is_serializable(failure, txn.failure_count);
    return rpc__etcd_take_txn(d, &txn);
}

struct rpc__error rpc__etcd_decode_compact(struct rpc__decoding *d) {
    const etcdserverpb_CompactionRequest *from = PARSE(CompactionRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    d->request->operation = KV_COMPACT;
    d->request->revision = etcdserverpb_CompactionRequest_revision(from);
    d->request->is_physical = etcdserverpb_CompactionRequest_physical(from);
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
