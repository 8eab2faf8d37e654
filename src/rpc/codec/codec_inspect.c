#include "rpc/codec/codec_inspect.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/inspect.upb.h"
#include "phalanx/v1/kv.upb.h"

/* ---- Requests -------------------------------------------------------------------------------- */

grpc_slice rpc__inspection_encode(const struct kv_request *request) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_InspectRequest *to = phalanx_v1_InspectRequest_new(arena);
    size_t size = 0;
    CHECK(to != NULL);
    phalanx_v1_InspectRequest_set_prefix(to, rpc__view_of(request->inspection->prefix));
    phalanx_v1_InspectRequest_set_limit(to, (uint32_t)request->inspection->limit);
    if (request->is_stale)
        phalanx_v1_InspectRequest_set_consistency(to, phalanx_v1_CONSISTENCY_STALE);
    const char *data = phalanx_v1_InspectRequest_serialize(to, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

const char *rpc__inspection_decode(struct bytes body, struct kv_inspection *inspection,
                                   struct kv_request *ret_request) {
    upb_Arena *arena = upb_Arena_New();
    const phalanx_v1_InspectRequest *from = RPC__PARSE(phalanx_v1_InspectRequest, body, arena);
    bool is_stale = false;
    if (from != NULL) {
        upb_StringView prefix = phalanx_v1_InspectRequest_prefix(from);
        inspection->prefix = rpc__bytes_in_body(body, prefix.data, prefix.size);
        inspection->limit = phalanx_v1_InspectRequest_limit(from);
        is_stale = phalanx_v1_InspectRequest_consistency(from) == phalanx_v1_CONSISTENCY_STALE;
    }
    upb_Arena_Free(arena);
    if (from == NULL)
        return "the body is not an InspectRequest";
    if (inspection->prefix.len > KEY_BYTES_MAX)
        return "prefix: at most 480 bytes";
    if (inspection->limit > KV_INSPECTION_LIMIT_MAX)
        return "limit: at most 1000";
    *ret_request = kv_inspection_request(inspection, is_stale);
    return NULL;
}

/* ---- Encoding responses ---------------------------------------------------------------------- */

static void put_usage(phalanx_v1_Usage *to, const struct kv_usage *from) {
    CHECK(to != NULL);
    phalanx_v1_Usage_set_name(to, rpc__view_of(from->name));
    phalanx_v1_Usage_set_name_is_cut(to, from->is_name_cut);
    phalanx_v1_Usage_set_keys(to, from->keys);
    phalanx_v1_Usage_set_live_bytes(to, from->live_bytes);
    phalanx_v1_Usage_set_deleted_keys(to, from->deleted_keys);
    phalanx_v1_Usage_set_old_versions(to, from->old_versions);
    phalanx_v1_Usage_set_history_bytes(to, from->history_bytes);
}

static char *encode_usage(const struct kv_inspected *from, upb_Arena *arena, size_t *ret_size) {
    const struct kv_usage_report *usage = &from->usage;
    phalanx_v1_GetUsageResponse *to = phalanx_v1_GetUsageResponse_new(arena);
    CHECK(to != NULL);
    phalanx_v1_GetUsageResponse_set_revision(to, from->revision);
    phalanx_v1_GetUsageResponse_set_unlisted_count(to, usage->unlisted_count);
    put_usage(phalanx_v1_GetUsageResponse_mutable_total(to, arena), &usage->total);
    put_usage(phalanx_v1_GetUsageResponse_mutable_unlisted(to, arena), &usage->unlisted);
    put_usage(phalanx_v1_GetUsageResponse_mutable_direct(to, arena), &usage->direct);
    for (size_t i = 0; i < usage->folder_count; i++)
        put_usage(phalanx_v1_GetUsageResponse_add_folders(to, arena), &usage->folders[i]);
    for (size_t i = 0; i < usage->key_count; i++)
        put_usage(phalanx_v1_GetUsageResponse_add_keys(to, arena), &usage->keys[i]);
    return phalanx_v1_GetUsageResponse_serialize(to, arena, ret_size);
}

static void put_contender(phalanx_v1_Contender *to, const struct kv_contender *from) {
    CHECK(to != NULL);
    phalanx_v1_Contender_set_key(to, rpc__view_of(from->key));
    phalanx_v1_Contender_set_value(to, rpc__view_of(from->value));
    phalanx_v1_Contender_set_revision(to, from->revision);
    phalanx_v1_Contender_set_queued_at_ms(to, from->author.at_ms);
    phalanx_v1_Contender_set_user(to, rpc__view_of(from->author.user));
    phalanx_v1_Contender_set_address(to, rpc__view_of(from->author.address));
    phalanx_v1_Contender_set_lease(to, from->lease.id);
    phalanx_v1_Contender_set_granted_ttl_s(to, from->lease.granted_s);
    phalanx_v1_Contender_set_remaining_ttl_s(to, from->lease.remaining_s);
}

static void put_lock(phalanx_v1_Lock *to, const struct kv_lock *from, upb_Arena *arena) {
    CHECK(to != NULL);
    phalanx_v1_Lock_set_name(to, rpc__view_of(from->name));
    phalanx_v1_Lock_set_waiter_count(to, from->waiter_count);
    phalanx_v1_Lock_set_held_since_ms(to, from->held_at_ms);
    phalanx_v1_Lock_set_held_longer(to, from->is_held_longer);
    for (size_t i = 0; i < from->queue_count; i++)
        put_contender(phalanx_v1_Lock_add_queue(to, arena), &from->queue[i]);
}

static char *encode_locks(const struct kv_inspected *from, upb_Arena *arena, size_t *ret_size) {
    phalanx_v1_ListLocksResponse *to = phalanx_v1_ListLocksResponse_new(arena);
    CHECK(to != NULL);
    phalanx_v1_ListLocksResponse_set_revision(to, from->revision);
    phalanx_v1_ListLocksResponse_set_more(to, from->has_more);
    for (size_t i = 0; i < from->lock_count; i++)
        put_lock(phalanx_v1_ListLocksResponse_add_locks(to, arena), &from->locks[i], arena);
    return phalanx_v1_ListLocksResponse_serialize(to, arena, ret_size);
}

grpc_slice rpc__inspected_encode(enum kv_inspection_kind kind,
                                 const struct kv_inspected *inspected) {
    upb_Arena *arena = upb_Arena_New();
    size_t size = 0;
    const char *data =
        (kind == KV_INSPECT_USAGE ? encode_usage : encode_locks)(inspected, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

/* ---- Decoding responses ---------------------------------------------------------------------- */

static void *array_new(upb_Arena *arena, size_t count, size_t size) {
    void *array = upb_Arena_Malloc(arena, (count + 1) * size);
    CHECK(array != NULL);
    return array;
}

static struct kv_usage usage_of(const phalanx_v1_Usage *from) {
    if (from == NULL)
        return (struct kv_usage){0};
    return (struct kv_usage){
        .name = rpc__bytes_of(phalanx_v1_Usage_name(from)),
        .is_name_cut = phalanx_v1_Usage_name_is_cut(from),
        .keys = phalanx_v1_Usage_keys(from),
        .live_bytes = phalanx_v1_Usage_live_bytes(from),
        .deleted_keys = phalanx_v1_Usage_deleted_keys(from),
        .old_versions = phalanx_v1_Usage_old_versions(from),
        .history_bytes = phalanx_v1_Usage_history_bytes(from),
    };
}

static struct kv_usage *usages_of(const phalanx_v1_Usage *const *from, size_t count,
                                  upb_Arena *arena) {
    struct kv_usage *rows = array_new(arena, count, sizeof *rows);
    for (size_t i = 0; i < count; i++)
        rows[i] = usage_of(from[i]);
    return rows;
}

static bool decode_usage(struct bytes body, upb_Arena *arena, struct kv_inspected *to) {
    const phalanx_v1_GetUsageResponse *from = RPC__PARSE(phalanx_v1_GetUsageResponse, body, arena);
    struct kv_usage_report *usage = &to->usage;
    if (from == NULL)
        return false;
    to->revision = phalanx_v1_GetUsageResponse_revision(from);
    usage->total = usage_of(phalanx_v1_GetUsageResponse_total(from));
    usage->unlisted = usage_of(phalanx_v1_GetUsageResponse_unlisted(from));
    usage->direct = usage_of(phalanx_v1_GetUsageResponse_direct(from));
    usage->unlisted_count = phalanx_v1_GetUsageResponse_unlisted_count(from);
    const phalanx_v1_Usage *const *rows =
        phalanx_v1_GetUsageResponse_folders(from, &usage->folder_count);
    usage->folders = usages_of(rows, usage->folder_count, arena);
    rows = phalanx_v1_GetUsageResponse_keys(from, &usage->key_count);
    usage->keys = usages_of(rows, usage->key_count, arena);
    return true;
}

static struct kv_contender contender_of(const phalanx_v1_Contender *from) {
    return (struct kv_contender){
        .key = rpc__bytes_of(phalanx_v1_Contender_key(from)),
        .value = rpc__bytes_of(phalanx_v1_Contender_value(from)),
        .revision = phalanx_v1_Contender_revision(from),
        .author = {.at_ms = phalanx_v1_Contender_queued_at_ms(from),
                   .user = rpc__bytes_of(phalanx_v1_Contender_user(from)),
                   .address = rpc__bytes_of(phalanx_v1_Contender_address(from))},
        .lease = {.id = phalanx_v1_Contender_lease(from),
                  .granted_s = phalanx_v1_Contender_granted_ttl_s(from),
                  .remaining_s = phalanx_v1_Contender_remaining_ttl_s(from)},
    };
}

static struct kv_lock lock_of(const phalanx_v1_Lock *from, upb_Arena *arena) {
    struct kv_lock lock = {.name = rpc__bytes_of(phalanx_v1_Lock_name(from)),
                           .held_at_ms = phalanx_v1_Lock_held_since_ms(from),
                           .is_held_longer = phalanx_v1_Lock_held_longer(from),
                           .waiter_count = phalanx_v1_Lock_waiter_count(from)};
    const phalanx_v1_Contender *const *queue = phalanx_v1_Lock_queue(from, &lock.queue_count);
    lock.queue = array_new(arena, lock.queue_count, sizeof *lock.queue);
    for (size_t i = 0; i < lock.queue_count; i++)
        lock.queue[i] = contender_of(queue[i]);
    return lock;
}

static bool decode_locks(struct bytes body, upb_Arena *arena, struct kv_inspected *to) {
    const phalanx_v1_ListLocksResponse *from =
        RPC__PARSE(phalanx_v1_ListLocksResponse, body, arena);
    if (from == NULL)
        return false;
    to->revision = phalanx_v1_ListLocksResponse_revision(from);
    to->has_more = phalanx_v1_ListLocksResponse_more(from);
    const phalanx_v1_Lock *const *locks = phalanx_v1_ListLocksResponse_locks(from, &to->lock_count);
    to->locks = array_new(arena, to->lock_count, sizeof *to->locks);
    for (size_t i = 0; i < to->lock_count; i++) {
        to->locks[i] = lock_of(locks[i], arena);
        if (to->locks[i].queue_count == 0) /* every lock has a holder */
            return false;
    }
    return true;
}

bool rpc__inspected_decode(enum kv_inspection_kind kind, struct bytes body, upb_Arena *arena,
                           struct kv_inspected *ret_inspected) {
    *ret_inspected = (struct kv_inspected){0};
    return arena != NULL &&
           (kind == KV_INSPECT_USAGE ? decode_usage : decode_locks)(body, arena, ret_inspected);
}
