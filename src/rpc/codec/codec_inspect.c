#include "rpc/codec/codec_inspect.h"

#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/inspect.upb.h"
#include "phalanx/v1/kv.upb.h"

/* ---- Requests -------------------------------------------------------------------------------- */

const char *rpc__inspection_method(enum kv_inspection_kind kind) {
    if (kind == KV_INSPECT_CHANGES)
        return RPC__LIST_CHANGES;
    return kind == KV_INSPECT_USAGE ? RPC__GET_USAGE : RPC__LIST_LOCKS;
}

static void map_place(struct rpc__map *m, phalanx_v1_HistoryPlace *message,
                      struct kv_history_place *place) {
    RPC__MAP(HistoryPlace, revision, place->revision);
    RPC__MAP(HistoryPlace, position, place->position);
}

/* A request as it is on the wire. */
struct query {
    struct kv_inspection *inspection;
    uint32_t limit;
    int32_t consistency;
    bool is_one_key;
};

static void map_prefix_query(struct rpc__map *m, phalanx_v1_InspectRequest *message,
                             struct query *query) {
    RPC__MAP_BYTES(InspectRequest, prefix, query->inspection->prefix);
    RPC__MAP(InspectRequest, limit, query->limit);
    RPC__MAP(InspectRequest, consistency, query->consistency);
    RPC__MAP(InspectRequest, only_key, query->is_one_key);
}

static void map_changes_query(struct rpc__map *m, phalanx_v1_ListChangesRequest *message,
                              struct query *query) {
    RPC__MAP_BYTES(ListChangesRequest, path, query->inspection->prefix);
    RPC__MAP(ListChangesRequest, limit, query->limit);
    RPC__MAP(ListChangesRequest, consistency, query->consistency);
    RPC__MAP_CHILD(ListChangesRequest, start, map_place, &query->inspection->start);
    RPC__MAP(ListChangesRequest, after_revision, query->inspection->after_revision);
    RPC__MAP(ListChangesRequest, with_values, query->inspection->wants_values);
}

grpc_slice rpc__inspection_encode(const struct kv_request *request) {
    struct rpc__map m;
    struct query query = {(struct kv_inspection *)request->inspection,
                          (uint32_t)request->inspection->limit,
                          request->is_stale ? phalanx_v1_CONSISTENCY_STALE : 0,
                          .is_one_key = request->range.span.end.len == 0};
    if (request->inspection->kind == KV_INSPECT_CHANGES)
        map_changes_query(&m, RPC__MAP_NEW(&m, ListChangesRequest), &query);
    else
        map_prefix_query(&m, RPC__MAP_NEW(&m, InspectRequest), &query);
    return rpc__map_encode(&m);
}

const char *rpc__inspection_decode(struct bytes body, struct kv_inspection *inspection,
                                   struct kv_request *ret_request) {
    struct rpc__map m;
    struct query query = {.inspection = inspection};
    if (inspection->kind == KV_INSPECT_CHANGES)
        map_changes_query(&m, RPC__MAP_PARSE(&m, ListChangesRequest, body), &query);
    else
        map_prefix_query(&m, RPC__MAP_PARSE(&m, InspectRequest, body), &query);
    inspection->prefix = rpc__view_in_body(body, rpc__view_of(inspection->prefix));
    inspection->limit = query.limit;
    bool is_stale = query.consistency == phalanx_v1_CONSISTENCY_STALE;
    rpc__map_require(&m, inspection->prefix.len <= KEY_BYTES_MAX, "prefix: at most 480 bytes");
    if (inspection->kind == KV_INSPECT_CHANGES)
        rpc__map_require(&m, inspection->limit <= KV_INSPECTION_CHANGES_MAX,
                         "limit: at most 10000");
    else
        rpc__map_require(&m, inspection->limit <= KV_INSPECTION_LIMIT_MAX, "limit: at most 1000");
    if (m.problem == NULL)
        *ret_request = kv_inspection_request(inspection, is_stale);
    if (m.problem == NULL && query.is_one_key && inspection->kind == KV_INSPECT_USAGE &&
        inspection->prefix.len > 0)
        ret_request->range.span = (struct kv_span){.key = inspection->prefix};
    return rpc__map_finish(&m);
}

/* ---- Responses ------------------------------------------------------------------------------- */

static void map_usage(struct rpc__map *m, phalanx_v1_Usage *message, struct kv_usage *usage) {
    RPC__MAP_BYTES(Usage, name, usage->name);
    RPC__MAP(Usage, name_is_cut, usage->is_name_cut);
    RPC__MAP(Usage, keys, usage->keys);
    RPC__MAP(Usage, live_bytes, usage->live_bytes);
    RPC__MAP(Usage, deleted_keys, usage->deleted_keys);
    RPC__MAP(Usage, old_versions, usage->old_versions);
    RPC__MAP(Usage, history_bytes, usage->history_bytes);
}

static void map_usages(struct rpc__map *m, phalanx_v1_GetUsageResponse *message,
                       struct kv_inspected *inspected) {
    struct kv_usage_report *usage = &inspected->usage;
    RPC__MAP(GetUsageResponse, revision, inspected->revision);
    RPC__MAP(GetUsageResponse, unlisted_count, usage->unlisted_count);
    RPC__MAP_CHILD(GetUsageResponse, total, map_usage, &usage->total);
    RPC__MAP_CHILD(GetUsageResponse, unlisted, map_usage, &usage->unlisted);
    RPC__MAP_CHILD(GetUsageResponse, direct, map_usage, &usage->direct);
    RPC__MAP_ARRAY(GetUsageResponse, folders, usage->folder_count, usage->folders);
    for (size_t i = 0; i < usage->folder_count; i++)
        map_usage(m, RPC__MAP_ITEM(GetUsageResponse, folders, i), &usage->folders[i]);
    RPC__MAP_ARRAY(GetUsageResponse, keys, usage->key_count, usage->keys);
    for (size_t i = 0; i < usage->key_count; i++)
        map_usage(m, RPC__MAP_ITEM(GetUsageResponse, keys, i), &usage->keys[i]);
}

static void map_contender(struct rpc__map *m, phalanx_v1_Contender *message,
                          struct kv_contender *contender) {
    RPC__MAP_BYTES(Contender, key, contender->key);
    RPC__MAP_BYTES(Contender, value, contender->value);
    RPC__MAP(Contender, revision, contender->revision);
    RPC__MAP(Contender, queued_at_ms, contender->author.at_ms);
    RPC__MAP_BYTES(Contender, user, contender->author.user);
    RPC__MAP_BYTES(Contender, address, contender->author.address);
    RPC__MAP(Contender, lease, contender->lease.id);
    RPC__MAP(Contender, granted_ttl_s, contender->lease.granted_s);
    RPC__MAP(Contender, remaining_ttl_s, contender->lease.remaining_s);
}

static void map_lock(struct rpc__map *m, phalanx_v1_Lock *message, struct kv_lock *lock) {
    RPC__MAP_BYTES(Lock, name, lock->name);
    RPC__MAP(Lock, waiter_count, lock->waiter_count);
    RPC__MAP(Lock, held_since_ms, lock->held_at_ms);
    RPC__MAP(Lock, held_longer, lock->is_held_longer);
    RPC__MAP_ARRAY(Lock, queue, lock->queue_count, lock->queue);
    for (size_t i = 0; i < lock->queue_count; i++)
        map_contender(m, RPC__MAP_ITEM(Lock, queue, i), &lock->queue[i]);
    rpc__map_require(m, lock->queue_count > 0, "a lock has no holder");
}

static void map_locks(struct rpc__map *m, phalanx_v1_ListLocksResponse *message,
                      struct kv_inspected *inspected) {
    RPC__MAP(ListLocksResponse, revision, inspected->revision);
    RPC__MAP(ListLocksResponse, more, inspected->has_more);
    RPC__MAP_ARRAY(ListLocksResponse, locks, inspected->lock_count, inspected->locks);
    for (size_t i = 0; i < inspected->lock_count; i++)
        map_lock(m, RPC__MAP_ITEM(ListLocksResponse, locks, i), &inspected->locks[i]);
}

static void map_change(struct rpc__map *m, phalanx_v1_ListedChange *message,
                       struct kv_listed_change *change) {
    static const int32_t kinds[] = {[KV_CHANGE_UPDATE] = phalanx_v1_CHANGE_KIND_UPDATE,
                                    [KV_CHANGE_CREATE] = phalanx_v1_CHANGE_KIND_CREATE,
                                    [KV_CHANGE_DELETE] = phalanx_v1_CHANGE_KIND_DELETE};
    RPC__MAP(ListedChange, revision, change->revision);
    RPC__MAP_ENUM(ListedChange, kind, change->kind, kinds);
    RPC__MAP_BYTES(ListedChange, key, change->key);
    RPC__MAP_BYTES(ListedChange, value, change->value);
    RPC__MAP_BYTES(ListedChange, previous_value, change->previous_value);
    RPC__MAP(ListedChange, hidden, change->is_hidden);
    RPC__MAP_CHILD(ListedChange, origin, rpc__map_origin, &change->origin);
}

static void map_changes(struct rpc__map *m, phalanx_v1_ListChangesResponse *message,
                        struct kv_inspected *inspected) {
    RPC__MAP(ListChangesResponse, revision, inspected->revision);
    RPC__MAP(ListChangesResponse, more, inspected->has_more);
    RPC__MAP_CHILD(ListChangesResponse, next, map_place, &inspected->next);
    RPC__MAP(ListChangesResponse, compacted_revision, inspected->compacted_revision);
    RPC__MAP_ARRAY(ListChangesResponse, changes, inspected->change_count, inspected->changes);
    for (size_t i = 0; i < inspected->change_count; i++)
        map_change(m, RPC__MAP_ITEM(ListChangesResponse, changes, i), &inspected->changes[i]);
}

grpc_slice rpc__inspected_encode(enum kv_inspection_kind kind,
                                 const struct kv_inspected *inspected) {
    struct rpc__map m;
    struct kv_inspected copy = *inspected;
    if (kind == KV_INSPECT_USAGE)
        map_usages(&m, RPC__MAP_NEW(&m, GetUsageResponse), &copy);
    else if (kind == KV_INSPECT_CHANGES)
        map_changes(&m, RPC__MAP_NEW(&m, ListChangesResponse), &copy);
    else
        map_locks(&m, RPC__MAP_NEW(&m, ListLocksResponse), &copy);
    return rpc__map_encode(&m);
}

bool rpc__inspected_decode(enum kv_inspection_kind kind, struct bytes body, upb_Arena *arena,
                           struct kv_inspected *ret_inspected) {
    struct rpc__map m = {.is_decoding = true, .arena = arena};
    *ret_inspected = (struct kv_inspected){0};
    if (arena == NULL)
        return false;
    void *root = NULL;
    if (kind == KV_INSPECT_USAGE) {
        if ((root = RPC__PARSE(phalanx_v1_GetUsageResponse, body, arena)) != NULL)
            map_usages(&m, root, ret_inspected);
    } else if (kind == KV_INSPECT_CHANGES) {
        if ((root = RPC__PARSE(phalanx_v1_ListChangesResponse, body, arena)) != NULL)
            map_changes(&m, root, ret_inspected);
    } else if ((root = RPC__PARSE(phalanx_v1_ListLocksResponse, body, arena)) != NULL) {
        map_locks(&m, root, ret_inspected);
    }
    return root != NULL && m.problem == NULL;
}
