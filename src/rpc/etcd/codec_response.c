/* Responses of the state machine. */
#include "rpc/codec/codec_map.h"
#include "rpc/etcd/codec_parts.h"

#include "base/wire.h"
#include "etcd/header.upb.h"
#include "etcd/kv.upb.h"
#include "etcd/lease.upb.h"
#include "etcd/maintenance.upb.h"
#include "etcd/mvccpb.upb.h"

/* Nested transactions take two levels each. */
#define ENCODE_OPTIONS UPB_ENCODE_MAXDEPTH(512)

/* A message without much in it is built, and encoded, in a block on the stack. */
#define BLOCK_BYTES 2048
#define SHORT_BYTES_MAX ((size_t)512)

#define NEW(message, e) \
    ((etcdserverpb_##message *)rpc__allocated(etcdserverpb_##message##_new((e)->arena)))
#define SERIALIZE(message, e, from) \
    etcdserverpb_##message##_serialize_ex(from, ENCODE_OPTIONS, (e)->bytes, &(e)->size)

/* ---- Headers --------------------------------------------------------------------------------- */

etcdserverpb_ResponseHeader *rpc__etcd_make_header(const struct rpc__encoding *e) {
    etcdserverpb_ResponseHeader *header = NEW(ResponseHeader, e);
    etcdserverpb_ResponseHeader_set_cluster_id(header, e->member->cluster_id);
    etcdserverpb_ResponseHeader_set_member_id(header, e->member->id);
    etcdserverpb_ResponseHeader_set_revision(header, e->response->revision);
    etcdserverpb_ResponseHeader_set_raft_term(header, e->response->term);
    return header;
}

/* Of an answer inside of a transaction's. Clients of etcd read it without looking whether there is
 * one. That of a nested transaction is empty. */
static etcdserverpb_ResponseHeader *make_inner_header(const struct rpc__encoding *e,
                                                      int64_t revision) {
    etcdserverpb_ResponseHeader *header = NEW(ResponseHeader, e);
    etcdserverpb_ResponseHeader_set_revision(header, revision);
    return header;
}

/* ---- Results --------------------------------------------------------------------------------- */

mvccpb_KeyValue *rpc__etcd_item_make(const struct kv_item *from, upb_Arena *arena) {
    mvccpb_KeyValue *item = mvccpb_KeyValue_new(arena);
    CHECK(item != NULL);
    mvccpb_KeyValue_set_key(item, rpc__view_of(from->key));
    mvccpb_KeyValue_set_create_revision(item, from->create_revision);
    mvccpb_KeyValue_set_mod_revision(item, from->mod_revision);
    mvccpb_KeyValue_set_version(item, from->version);
    mvccpb_KeyValue_set_value(item, rpc__view_of(from->value));
    mvccpb_KeyValue_set_lease(item, from->lease);
    return item;
}

static void fill_items(const struct rpc__encoding *e, const struct kv_result *from,
                       mvccpb_KeyValue **items) {
    CHECK(items != NULL);
    for (size_t i = 0; i < from->item_count; i++)
        items[i] = rpc__etcd_item_make(&from->items[i], e->arena);
}

static etcdserverpb_RangeResponse *make_range(const struct rpc__encoding *e,
                                              const struct kv_result *from,
                                              etcdserverpb_ResponseHeader *header) {
    etcdserverpb_RangeResponse *range = NEW(RangeResponse, e);
    etcdserverpb_RangeResponse_set_header(range, header);
    fill_items(e, from, etcdserverpb_RangeResponse_resize_kvs(range, from->item_count, e->arena));
    etcdserverpb_RangeResponse_set_more(range, from->has_more);
    etcdserverpb_RangeResponse_set_count(range, from->count);
    return range;
}

static etcdserverpb_PutResponse *make_put(const struct rpc__encoding *e,
                                          const struct kv_result *from,
                                          etcdserverpb_ResponseHeader *header) {
    etcdserverpb_PutResponse *put = NEW(PutResponse, e);
    etcdserverpb_PutResponse_set_header(put, header);
    if (from->item_count > 0)
        etcdserverpb_PutResponse_set_prev_kv(put, rpc__etcd_item_make(&from->items[0], e->arena));
    return put;
}

static etcdserverpb_DeleteRangeResponse *make_delete(const struct rpc__encoding *e,
                                                     const struct kv_result *from,
                                                     etcdserverpb_ResponseHeader *header) {
    etcdserverpb_DeleteRangeResponse *delete = NEW(DeleteRangeResponse, e);
    etcdserverpb_DeleteRangeResponse_set_header(delete, header);
    etcdserverpb_DeleteRangeResponse_set_deleted(delete, from->count);
    fill_items(e, from,
               etcdserverpb_DeleteRangeResponse_resize_prev_kvs(delete, from->item_count,
                                                                e->arena));
    return delete;
}

static etcdserverpb_TxnResponse *make_txn(const struct rpc__encoding *e,
                                          const struct kv_result *from,
                                          etcdserverpb_ResponseHeader *header);

static etcdserverpb_ResponseOp *make_op(const struct rpc__encoding *e,
                                        const struct kv_result *from) {
    etcdserverpb_ResponseOp *op = NEW(ResponseOp, e);
    etcdserverpb_ResponseHeader *header =
        make_inner_header(e, from->kind == KV_OP_TXN ? 0 : from->revision);
    switch (from->kind) {
    case KV_OP_RANGE:
        etcdserverpb_ResponseOp_set_response_range(op, make_range(e, from, header));
        break;
    case KV_OP_PUT: etcdserverpb_ResponseOp_set_response_put(op, make_put(e, from, header)); break;
    case KV_OP_DELETE:
        etcdserverpb_ResponseOp_set_response_delete_range(op, make_delete(e, from, header));
        break;
    case KV_OP_TXN: etcdserverpb_ResponseOp_set_response_txn(op, make_txn(e, from, header)); break;
    }
    return op;
}

static etcdserverpb_TxnResponse *make_txn(const struct rpc__encoding *e,
                                          const struct kv_result *from,
                                          etcdserverpb_ResponseHeader *header) {
    etcdserverpb_TxnResponse *txn = NEW(TxnResponse, e);
    etcdserverpb_TxnResponse_set_header(txn, header);
    etcdserverpb_TxnResponse_set_succeeded(txn, from->is_success);
    etcdserverpb_ResponseOp **ops =
        etcdserverpb_TxnResponse_resize_responses(txn, from->result_count, e->arena);
    CHECK(ops != NULL);
    for (size_t i = 0; i < from->result_count; i++)
        ops[i] = make_op(e, &from->results[i]);
    return txn;
}

/* ---- KV -------------------------------------------------------------------------------------- */

char *rpc__etcd_encode_range(struct rpc__encoding *e) {
    return SERIALIZE(RangeResponse, e,
                     make_range(e, &e->response->result, rpc__etcd_make_header(e)));
}

/* The result of the one operation of a transaction. */
static const struct kv_result *only_result(const struct rpc__encoding *e) {
    CHECK(e->response->result.result_count == 1);
    return &e->response->result.results[0];
}

char *rpc__etcd_encode_put(struct rpc__encoding *e) {
    return SERIALIZE(PutResponse, e, make_put(e, only_result(e), rpc__etcd_make_header(e)));
}

char *rpc__etcd_encode_delete(struct rpc__encoding *e) {
    return SERIALIZE(DeleteRangeResponse, e,
                     make_delete(e, only_result(e), rpc__etcd_make_header(e)));
}

char *rpc__etcd_encode_txn(struct rpc__encoding *e) {
    return SERIALIZE(TxnResponse, e, make_txn(e, &e->response->result, rpc__etcd_make_header(e)));
}

/* Any response whose only field is the header. */
char *rpc__etcd_encode_header(struct rpc__encoding *e) {
    etcdserverpb_CompactionResponse *compact = NEW(CompactionResponse, e);
    etcdserverpb_CompactionResponse_set_header(compact, rpc__etcd_make_header(e));
    return SERIALIZE(CompactionResponse, e, compact);
}

/* ---- Lease ----------------------------------------------------------------------------------- */

char *rpc__etcd_encode_grant(struct rpc__encoding *e) {
    etcdserverpb_LeaseGrantResponse *grant = NEW(LeaseGrantResponse, e);
    etcdserverpb_LeaseGrantResponse_set_header(grant, rpc__etcd_make_header(e));
    etcdserverpb_LeaseGrantResponse_set_ID(grant, e->response->lease);
    etcdserverpb_LeaseGrantResponse_set_TTL(grant, e->response->granted_ttl_s);
    return SERIALIZE(LeaseGrantResponse, e, grant);
}

char *rpc__etcd_encode_keep_alive(struct rpc__encoding *e) {
    etcdserverpb_LeaseKeepAliveResponse *renewed = NEW(LeaseKeepAliveResponse, e);
    etcdserverpb_LeaseKeepAliveResponse_set_header(renewed, rpc__etcd_make_header(e));
    etcdserverpb_LeaseKeepAliveResponse_set_ID(renewed, e->response->lease);
    /* The same question gets -1 from TimeToLive. */
    etcdserverpb_LeaseKeepAliveResponse_set_TTL(renewed,
                                                e->response->ttl_s > 0 ? e->response->ttl_s : 0);
    return SERIALIZE(LeaseKeepAliveResponse, e, renewed);
}

char *rpc__etcd_encode_time_to_live(struct rpc__encoding *e) {
    const struct kv_response *response = e->response;
    etcdserverpb_LeaseTimeToLiveResponse *lease = NEW(LeaseTimeToLiveResponse, e);
    etcdserverpb_LeaseTimeToLiveResponse_set_header(lease, rpc__etcd_make_header(e));
    etcdserverpb_LeaseTimeToLiveResponse_set_ID(lease, response->lease);
    etcdserverpb_LeaseTimeToLiveResponse_set_TTL(lease, response->ttl_s);
    etcdserverpb_LeaseTimeToLiveResponse_set_grantedTTL(lease, response->granted_ttl_s);
    upb_StringView *keys =
        etcdserverpb_LeaseTimeToLiveResponse_resize_keys(lease, response->item_count, e->arena);
    CHECK(keys != NULL);
    for (size_t i = 0; i < response->item_count; i++)
        keys[i] = rpc__view_of(response->items[i].key);
    return SERIALIZE(LeaseTimeToLiveResponse, e, lease);
}

char *rpc__etcd_encode_leases(struct rpc__encoding *e) {
    const struct kv_response *response = e->response;
    etcdserverpb_LeaseLeasesResponse *list = NEW(LeaseLeasesResponse, e);
    etcdserverpb_LeaseLeasesResponse_set_header(list, rpc__etcd_make_header(e));
    etcdserverpb_LeaseStatus **leases =
        etcdserverpb_LeaseLeasesResponse_resize_leases(list, response->lease_count, e->arena);
    CHECK(leases != NULL);
    for (size_t i = 0; i < response->lease_count; i++) {
        leases[i] = NEW(LeaseStatus, e);
        etcdserverpb_LeaseStatus_set_ID(leases[i], response->leases[i]);
    }
    return SERIALIZE(LeaseLeasesResponse, e, list);
}

/* ---- Maintenance ----------------------------------------------------------------------------- */

char *rpc__etcd_encode_alarms(struct rpc__encoding *e) {
    const struct kv_response *response = e->response;
    etcdserverpb_AlarmResponse *list = NEW(AlarmResponse, e);
    etcdserverpb_AlarmResponse_set_header(list, rpc__etcd_make_header(e));
    for (size_t i = 0; i < response->alarm_count; i++) {
        etcdserverpb_AlarmMember *alarm = etcdserverpb_AlarmResponse_add_alarms(list, e->arena);
        CHECK(alarm != NULL);
        etcdserverpb_AlarmMember_set_memberID(alarm, response->alarms[i].member);
        etcdserverpb_AlarmMember_set_alarm(alarm, (int32_t)response->alarms[i].kind);
    }
    return SERIALIZE(AlarmResponse, e, list);
}

char *rpc__etcd_encode_hash(struct rpc__encoding *e) {
    const struct kv_response *response = e->response;
    etcdserverpb_HashKVResponse *hash = NEW(HashKVResponse, e);
    etcdserverpb_HashKVResponse_set_header(hash, rpc__etcd_make_header(e));
    /* JSON would leave out the 0 of an empty store, and scripts read the field. */
    etcdserverpb_HashKVResponse_set_hash(hash, response->hash != 0 ? response->hash : 1);
    etcdserverpb_HashKVResponse_set_hash_revision(hash, response->hash_revision);
    etcdserverpb_HashKVResponse_set_compact_revision(hash, response->compact_revision > 0
                                                               ? response->compact_revision
                                                               : -1);
    return SERIALIZE(HashKVResponse, e, hash);
}

/* ---- All ------------------------------------------------------------------------------------- */

/* Whether the items, nested ones included, have few bytes. */
static bool is_short(const struct kv_result *result, size_t *bytes) {
    for (size_t i = 0; i < result->item_count && *bytes <= SHORT_BYTES_MAX; i++)
        *bytes += sizeof result->items[i] + result->items[i].key.len + result->items[i].value.len;
    for (size_t i = 0; i < result->result_count && *bytes <= SHORT_BYTES_MAX; i++) {
        *bytes += sizeof result->results[i];
        (void)is_short(&result->results[i], bytes);
    }
    return *bytes <= SHORT_BYTES_MAX;
}

grpc_slice rpc__etcd_encode(const struct rpc__method *method, const struct rpc__etcd_member *member,
                            const struct kv_response *response) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    size_t bytes = 0;
    bool is_in_block = is_short(&response->result, &bytes);
    struct rpc__encoding e = {.member = member, .response = response};
    e.arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    e.bytes = is_in_block ? e.arena : upb_Arena_New();
    CHECK(e.bytes != NULL);
    char *data = rpc__etcd_codec_of(method)->encode(&e);
    CHECK(data != NULL);
    grpc_slice slice = is_in_block ? grpc_slice_from_copied_buffer(data, e.size)
                                   : rpc__slice_of_arena(e.bytes, data, e.size);
    upb_Arena_Free(e.arena);
    return slice;
}

/* ---- Of another node ------------------------------------------------------------------------- */

/* The header is the first field of every answer: number 1, with a length. */
#define HEADER_TAG 0x0a

static struct bytes change_header(struct bytes from, raft_id member_id, int64_t least_revision,
                                  upb_Arena *arena) {
    size_t size = 0;
    etcdserverpb_ResponseHeader *header = RPC__PARSE(etcdserverpb_ResponseHeader, from, arena);
    if (header == NULL)
        return from;
    etcdserverpb_ResponseHeader_set_member_id(header, member_id);
    if (etcdserverpb_ResponseHeader_revision(header) < least_revision)
        etcdserverpb_ResponseHeader_set_revision(header, least_revision);
    const char *data = etcdserverpb_ResponseHeader_serialize(header, arena, &size);
    CHECK(data != NULL);
    return bytes_of(data, size);
}

static void put_answer(struct wire_writer *w, struct bytes header, struct bytes rest) {
    wire_put_u8(w, HEADER_TAG);
    wire_put_bytes(w, header);
    wire_put(w, rest.data, rest.len);
}

grpc_slice rpc__etcd_readdress(struct bytes answer, raft_id member_id, int64_t least_revision) {
    struct wire_reader r = wire_reader_of(answer);
    bool has_header = answer.len > 0 && wire_get_u8(&r) == HEADER_TAG;
    struct bytes header = has_header ? wire_get_bytes(&r) : (struct bytes){0};
    if (!has_header || r.has_failed)
        return grpc_slice_from_copied_buffer((const char *)answer.data, answer.len);
    upb_Arena *arena = upb_Arena_New();
    struct bytes rest = bytes_of(r.data, r.len);
    struct wire_writer w = wire_counter();
    header = change_header(header, member_id, least_revision, arena);
    put_answer(&w, header, rest);
    grpc_slice slice = grpc_slice_malloc(w.len);
    w = wire_writer_of(GRPC_SLICE_START_PTR(slice), w.len);
    put_answer(&w, header, rest);
    upb_Arena_Free(arena);
    return slice;
}
