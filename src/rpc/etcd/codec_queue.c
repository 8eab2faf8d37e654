/* The services Lock and Election: queues of keys, `name/` and a lease. The key that was created
 * first holds the lock, or leads. */
#include "rpc/etcd/codec_queue.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"
#include "rpc/etcd/codec_parts.h"

#include "etcd/election.upb.h"
#include "etcd/header.upb.h"
#include "etcd/lock.upb.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct rpc__error no_leader_key = {GRPC_STATUS_UNKNOWN,
                                                "\"leader\" field must be provided"};

/* ---- Requests of one step -------------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode_unlock(struct rpc__decoding *d) {
    const v3lockpb_UnlockRequest *from = RPC__PARSE(v3lockpb_UnlockRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    const struct kv_op delete = {.kind = KV_OP_DELETE,
                                 .delete.span.key =
                                     rpc__bytes_of(v3lockpb_UnlockRequest_key(from))};
    return rpc__etcd_take_txn(d, &(struct kv_txn){.success = &delete, .success_count = 1});
}

/* Do it if the key is still the one that its leader got. */
static struct rpc__error take_leaders(struct rpc__decoding *d, const v3electionpb_LeaderKey *leader,
                                      const struct kv_op *op) {
    const struct kv_compare is_leader = {.span.key =
                                             rpc__bytes_of(v3electionpb_LeaderKey_key(leader)),
                                         .target = KV_COMPARE_CREATE,
                                         .number = v3electionpb_LeaderKey_rev(leader)};
    return rpc__etcd_take_txn(d, &(struct kv_txn){.compares = &is_leader,
                                                  .compare_count = 1,
                                                  .success = op,
                                                  .success_count = 1});
}

struct rpc__error rpc__etcd_decode_proclaim(struct rpc__decoding *d) {
    const v3electionpb_ProclaimRequest *from =
        RPC__PARSE(v3electionpb_ProclaimRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    const v3electionpb_LeaderKey *leader = v3electionpb_ProclaimRequest_leader(from);
    if (leader == NULL)
        return no_leader_key;
    const struct kv_op put = {.kind = KV_OP_PUT,
                              .put = {.key = rpc__bytes_of(v3electionpb_LeaderKey_key(leader)),
                                      .value =
                                          rpc__bytes_of(v3electionpb_ProclaimRequest_value(from)),
                                      .lease = v3electionpb_LeaderKey_lease(leader)}};
    return take_leaders(d, leader, &put);
}

struct rpc__error rpc__etcd_decode_resign(struct rpc__decoding *d) {
    const v3electionpb_ResignRequest *from =
        RPC__PARSE(v3electionpb_ResignRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    const v3electionpb_LeaderKey *leader = v3electionpb_ResignRequest_leader(from);
    if (leader == NULL)
        return no_leader_key;
    const struct kv_op delete = {.kind = KV_OP_DELETE,
                                 .delete.span.key =
                                     rpc__bytes_of(v3electionpb_LeaderKey_key(leader))};
    return take_leaders(d, leader, &delete);
}

struct rpc__error rpc__etcd_decode_leader(struct rpc__decoding *d) {
    const v3electionpb_LeaderRequest *from =
        RPC__PARSE(v3electionpb_LeaderRequest, d->body, d->arena);
    if (from == NULL)
        return rpc__etcd_malformed;
    struct bytes name = rpc__bytes_of(v3electionpb_LeaderRequest_name(from));
    uint8_t *memory = malloc(2 * (name.len + 1));
    CHECK(memory != NULL);
    d->memory = memory;
    d->request->operation = KV_RANGE;
    d->request->range =
        rpc__etcd_queue_first(rpc__etcd_queue_prefix(name, memory), memory + name.len + 1);
    return (struct rpc__error){GRPC_STATUS_OK, NULL};
}

/* ---- Queues ---------------------------------------------------------------------------------- */

struct bytes rpc__etcd_queue_prefix(struct bytes name, uint8_t *memory) {
    if (name.len > 0)
        memcpy(memory, name.data, name.len);
    memory[name.len] = '/';
    return bytes_of(memory, name.len + 1);
}

struct kv_range rpc__etcd_queue_first(struct bytes prefix, uint8_t *memory) {
    return (struct kv_range){.span = kv_prefix_span(prefix, memory),
                             .order = KV_SORT_ASCENDING,
                             .target = KV_SORT_BY_CREATE,
                             .limit = 1};
}

size_t rpc__etcd_queue_lease_text(int64_t lease, char text[RPC__LEASE_TEXT_BYTES]) {
    uint64_t size = lease < 0 ? -(uint64_t)lease : (uint64_t)lease;
    return (size_t)snprintf(text, RPC__LEASE_TEXT_BYTES, "%s%" PRIx64, lease < 0 ? "-" : "", size);
}

bool rpc__etcd_decode_candidate(const struct rpc__method *method, struct bytes body,
                                struct rpc__candidate *ret_candidate) {
    upb_Arena *arena = upb_Arena_New();
    const v3lockpb_LockRequest *lock = NULL;
    const v3electionpb_CampaignRequest *campaign = NULL;
    upb_StringView name = {0}, value = {0};
    if (rpc__etcd_is(method, RPC__ETCD_LOCK) &&
        (lock = RPC__PARSE(v3lockpb_LockRequest, body, arena)) != NULL) {
        name = v3lockpb_LockRequest_name(lock);
        ret_candidate->lease = v3lockpb_LockRequest_lease(lock);
    } else if (rpc__etcd_is(method, RPC__ETCD_CAMPAIGN) &&
               (campaign = RPC__PARSE(v3electionpb_CampaignRequest, body, arena)) != NULL) {
        name = v3electionpb_CampaignRequest_name(campaign);
        value = v3electionpb_CampaignRequest_value(campaign);
        ret_candidate->lease = v3electionpb_CampaignRequest_lease(campaign);
    }
    ret_candidate->name = rpc__bytes_in_body(body, name.data, name.size);
    ret_candidate->value = rpc__bytes_in_body(body, value.data, value.size);
    upb_Arena_Free(arena);
    return lock != NULL || campaign != NULL;
}

/* ---- Answers --------------------------------------------------------------------------------- */

#define SERIALIZE(message, e, from) message##_serialize((from), (e)->arena, &(e)->size)

char *rpc__etcd_encode_lock(struct rpc__encoding *e) {
    v3lockpb_LockResponse *lock = v3lockpb_LockResponse_new(e->arena);
    CHECK(lock != NULL);
    v3lockpb_LockResponse_set_header(lock, rpc__etcd_make_header(e));
    v3lockpb_LockResponse_set_key(lock, rpc__view_of(e->response->item.key));
    return SERIALIZE(v3lockpb_LockResponse, e, lock);
}

/* What comes before the slash and the lease. */
static struct bytes name_of(struct bytes key) {
    while (key.len > 0 && key.data[key.len - 1] != '/')
        key.len--;
    CHECK(key.len > 0);
    return bytes_of(key.data, key.len - 1);
}

char *rpc__etcd_encode_campaign(struct rpc__encoding *e) {
    const struct kv_item *item = &e->response->item;
    v3electionpb_CampaignResponse *campaign = v3electionpb_CampaignResponse_new(e->arena);
    v3electionpb_LeaderKey *leader = v3electionpb_LeaderKey_new(e->arena);
    CHECK(campaign != NULL && leader != NULL);
    v3electionpb_LeaderKey_set_name(leader, rpc__view_of(name_of(item->key)));
    v3electionpb_LeaderKey_set_key(leader, rpc__view_of(item->key));
    v3electionpb_LeaderKey_set_rev(leader, item->create_revision);
    v3electionpb_LeaderKey_set_lease(leader, item->lease);
    v3electionpb_CampaignResponse_set_header(campaign, rpc__etcd_make_header(e));
    v3electionpb_CampaignResponse_set_leader(campaign, leader);
    return SERIALIZE(v3electionpb_CampaignResponse, e, campaign);
}

char *rpc__etcd_encode_leader(struct rpc__encoding *e) {
    v3electionpb_LeaderResponse *leader = v3electionpb_LeaderResponse_new(e->arena);
    CHECK(leader != NULL && e->response->result.item_count > 0);
    v3electionpb_LeaderResponse_set_header(leader, rpc__etcd_make_header(e));
    v3electionpb_LeaderResponse_set_kv(leader, rpc__etcd_item_make(&e->response->result.items[0],
                                                                   e->arena));
    return SERIALIZE(v3electionpb_LeaderResponse, e, leader);
}
