#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/kv.upb.h"

#include <stdlib.h>

/* Parses or creates the outermost message, and maps it. */
#define MAP_ROOT(type, map, value) \
    (m->is_decoding ? (rpc__map_parsed(m, RPC__PARSE(phalanx_v1_##type, body, m->arena), \
                                       "the body is not a valid " #type) \
                           ? map(m, m->root, value) \
                           : (void)0) \
                    : map(m, \
                          rpc__map_set_root(m, &phalanx_v1_##type##_msginit, \
                                            phalanx_v1_##type##_new(m->arena)), \
                          value))

/* ---- Requests ------------------------------------------------------------------------------ */

/* Indexed by `is_stale`. An unknown or unset consistency counts as the strictest. */
static const int32_t consistencies[] = {phalanx_v1_CONSISTENCY_UNSPECIFIED,
                                        phalanx_v1_CONSISTENCY_STALE};

static void map_id(struct rpc__map *m, phalanx_v1_RequestId *message, struct kv_request *request) {
    if (m->is_decoding)
        request->has_request_id = true;
    RPC__MAP(RequestId, client_id, request->client_id);
    RPC__MAP(RequestId, sequence, request->sequence);
}

static void map_put(struct rpc__map *m, phalanx_v1_PutRequest *message,
                    struct kv_request *request) {
    RPC__MAP_BYTES(PutRequest, key, request->key);
    RPC__MAP_BYTES(PutRequest, value, request->value);
    RPC__MAP_OPTIONAL(PutRequest, prev_revision, request->prev_revision,
                      request->has_prev_revision);
    if (m->is_decoding || request->has_request_id)
        RPC__MAP_CHILD(PutRequest, request_id, map_id, request);
}

static void map_delete(struct rpc__map *m, phalanx_v1_DeleteRequest *message,
                       struct kv_request *request) {
    RPC__MAP_BYTES(DeleteRequest, key, request->key);
    RPC__MAP_OPTIONAL(DeleteRequest, prev_revision, request->prev_revision,
                      request->has_prev_revision);
    if (m->is_decoding || request->has_request_id)
        RPC__MAP_CHILD(DeleteRequest, request_id, map_id, request);
}

static void map_get(struct rpc__map *m, phalanx_v1_GetRequest *message,
                    struct kv_request *request) {
    RPC__MAP_BYTES(GetRequest, key, request->key);
    RPC__MAP_ENUM(GetRequest, consistency, request->is_stale, consistencies);
}

static void map_scan(struct rpc__map *m, phalanx_v1_ScanRequest *message,
                     struct kv_request *request) {
    RPC__MAP_BYTES(ScanRequest, start, request->key);
    RPC__MAP_BYTES(ScanRequest, end, request->end);
    RPC__MAP(ScanRequest, limit, request->limit);
    RPC__MAP_ENUM(ScanRequest, consistency, request->is_stale, consistencies);
    RPC__MAP_BYTES(ScanRequest, prefix, request->prefix);
    RPC__MAP_BYTES(ScanRequest, delimiter, request->delimiter);
    RPC__MAP(ScanRequest, keys_only, request->is_keys_only);
}

static void map_change(struct rpc__map *m, phalanx_v1_KeyChange *message,
                       struct kv_key_change *change) {
    RPC__MAP_BYTES(KeyChange, key, change->key);
    RPC__MAP(KeyChange, revision, change->revision);
}

static void map_changes(struct rpc__map *m, phalanx_v1_GetOriginsRequest *message,
                        struct kv_request *request) {
    RPC__MAP_COUNT(GetOriginsRequest, changes, request->change_count, SIZE_MAX);
    if (m->is_decoding && (request->change_count == 0 || request->change_count > KV_ORIGINS_MAX))
        return; /* kv_request_check() refuses too many */
    if (m->is_decoding)
        request->changes = rpc__allocated(calloc(request->change_count, sizeof *request->changes));
    for (size_t i = 0; i < request->change_count; i++)
        map_change(m, RPC__MAP_ITEM(GetOriginsRequest, changes, i),
                   (struct kv_key_change *)&request->changes[i]);
}

static void map_time(struct rpc__map *m, phalanx_v1_FindRevisionRequest *message,
                     struct kv_request *request) {
    RPC__MAP(FindRevisionRequest, time_ms, request->wall_at_ms);
    RPC__MAP_ENUM(FindRevisionRequest, consistency, request->is_stale, consistencies);
}

void rpc__map_kv_request(struct rpc__map *m, struct bytes body, struct kv_request *request) {
    switch ((int)request->operation) {
    case KV_PUT: MAP_ROOT(PutRequest, map_put, request); break;
    case KV_DELETE: MAP_ROOT(DeleteRequest, map_delete, request); break;
    case KV_GET: MAP_ROOT(GetRequest, map_get, request); break;
    case KV_SCAN: MAP_ROOT(ScanRequest, map_scan, request); break;
    case KV_ORIGINS: MAP_ROOT(GetOriginsRequest, map_changes, request); break;
    case KV_REVISION_AT: MAP_ROOT(FindRevisionRequest, map_time, request); break;
    default: CHECK(!"an operation of KVService");
    }
}

/* ---- Responses ----------------------------------------------------------------------------- */

static void map_written(struct rpc__map *m, phalanx_v1_PutResponse *message,
                        struct kv_response *response) {
    RPC__MAP(PutResponse, revision, response->revision);
}

static void map_deleted(struct rpc__map *m, phalanx_v1_DeleteResponse *message,
                        struct kv_response *response) {
    RPC__MAP(DeleteResponse, deleted, response->is_found);
    RPC__MAP(DeleteResponse, revision, response->revision);
}

static void map_value(struct rpc__map *m, phalanx_v1_GetResponse *message,
                      struct kv_response *response) {
    RPC__MAP(GetResponse, found, response->is_found);
    if (!m->is_decoding && !response->is_found)
        return;
    RPC__MAP_BYTES(GetResponse, value, response->item.value);
    RPC__MAP(GetResponse, mod_revision, response->item.mod_revision);
    RPC__MAP(GetResponse, create_revision, response->item.create_revision);
    RPC__MAP(GetResponse, version, response->item.version);
}

void rpc__map_item(struct rpc__map *m, phalanx_v1_KeyValue *message, struct kv_item *item) {
    RPC__MAP_BYTES(KeyValue, key, item->key);
    RPC__MAP_BYTES(KeyValue, value, item->value);
    RPC__MAP(KeyValue, mod_revision, item->mod_revision);
    RPC__MAP(KeyValue, create_revision, item->create_revision);
    RPC__MAP(KeyValue, version, item->version);
}

/* A decoded page always has the sizes of its values, even if the server has sent the values. */
static void map_scanned(struct rpc__map *m, phalanx_v1_KeyValue *message,
                        struct kv_response *response, size_t index) {
    struct kv_item *item = (struct kv_item *)&response->items[index];
    int64_t *sizes = (int64_t *)response->value_sizes;
    rpc__map_item(m, message, item);
    RPC__MAP(KeyValue, lease, item->lease);
    if (m->is_decoding && item->value.len > 0)
        sizes[index] = (int64_t)item->value.len;
    else if (sizes != NULL)
        RPC__MAP(KeyValue, value_size, sizes[index]);
}

static void map_folders(struct rpc__map *m, phalanx_v1_ScanResponse *message,
                        struct kv_response *response) {
    RPC__MAP_ARRAY(ScanResponse, folders, response->folder_count, response->folders);
    struct bytes *folders = (struct bytes *)response->folders;
    for (size_t i = 0; i < response->folder_count; i++) {
        if (m->is_decoding)
            folders[i] = rpc__bytes_of(phalanx_v1_ScanResponse_folders(message, NULL)[i]);
        else
            CHECK(phalanx_v1_ScanResponse_add_folders(message, rpc__view_of(folders[i]), m->arena));
    }
}

static void map_page(struct rpc__map *m, phalanx_v1_ScanResponse *message,
                     struct kv_response *response) {
    RPC__MAP_ARRAY(ScanResponse, items, response->item_count, response->items);
    RPC__MAP_ARRAY(ScanResponse, items, response->item_count, response->value_sizes);
    for (size_t i = 0; i < response->item_count; i++)
        map_scanned(m, RPC__MAP_ITEM(ScanResponse, items, i), response, i);
    map_folders(m, message, response);
    RPC__MAP(ScanResponse, more, response->has_more);
    RPC__MAP_BYTES(ScanResponse, next, response->next);
    RPC__MAP(ScanResponse, revision, response->revision);
}

/* An unknown origin is an empty message. A later version's cause counts as a request. */
void rpc__map_origin(struct rpc__map *m, phalanx_v1_Origin *message, struct kv_origin *origin) {
    static const int32_t causes[] = {[KV_CAUSE_REQUEST] = phalanx_v1_CAUSE_REQUEST,
                                     [KV_CAUSE_LEASE_REVOKED] = phalanx_v1_CAUSE_LEASE_REVOKED,
                                     [KV_CAUSE_LEASE_EXPIRED] = phalanx_v1_CAUSE_LEASE_EXPIRED};
    if (!m->is_decoding && origin->at_ms == 0)
        return;
    RPC__MAP(Origin, time_ms, origin->at_ms);
    RPC__MAP_BYTES(Origin, user, origin->user);
    RPC__MAP_BYTES(Origin, message, origin->message);
    RPC__MAP_ENUM(Origin, cause, origin->cause, causes);
    char *address = rpc__allocated(upb_Arena_Malloc(m->arena, IP_TEXT_BYTES));
    if (!m->is_decoding)
        RPC__SET(Origin, address, upb_StringView_FromString(ip_text(&origin->address, address)));
    else if (rpc__take_text(RPC__GET(Origin, address), address, IP_TEXT_BYTES))
        origin->address = ip_parse(address);
}

static void map_origins(struct rpc__map *m, phalanx_v1_GetOriginsResponse *message,
                        struct kv_response *response) {
    RPC__MAP_ARRAY(GetOriginsResponse, origins, response->origin_count, response->origins);
    for (size_t i = 0; i < response->origin_count; i++)
        rpc__map_origin(m, RPC__MAP_ITEM(GetOriginsResponse, origins, i),
                        (struct kv_origin *)&response->origins[i]);
}

static void map_moment(struct rpc__map *m, phalanx_v1_FindRevisionResponse *message,
                       struct kv_moment *moment) {
    static const int32_t kinds[] = {[KV_MOMENT_UNKNOWN] = phalanx_v1_MOMENT_UNSPECIFIED,
                                    [KV_MOMENT_FOUND] = phalanx_v1_MOMENT_FOUND,
                                    [KV_MOMENT_COMPACTED] = phalanx_v1_MOMENT_COMPACTED,
                                    [KV_MOMENT_AMBIGUOUS] = phalanx_v1_MOMENT_AMBIGUOUS};
    RPC__MAP_ENUM(FindRevisionResponse, moment, moment->kind, kinds);
    RPC__MAP(FindRevisionResponse, revision, moment->revision);
    RPC__MAP(FindRevisionResponse, time_ms, moment->at_ms);
    RPC__MAP(FindRevisionResponse, last_revision, moment->last_revision);
    RPC__MAP(FindRevisionResponse, newest, moment->is_newest);
    RPC__MAP(FindRevisionResponse, deleted, moment->is_delete);
}

void rpc__map_kv_response(struct rpc__map *m, struct bytes body, enum kv_operation operation,
                          struct kv_response *response) {
    switch ((int)operation) {
    case KV_PUT: MAP_ROOT(PutResponse, map_written, response); break;
    case KV_DELETE: MAP_ROOT(DeleteResponse, map_deleted, response); break;
    case KV_GET: MAP_ROOT(GetResponse, map_value, response); break;
    case KV_SCAN: MAP_ROOT(ScanResponse, map_page, response); break;
    case KV_ORIGINS: MAP_ROOT(GetOriginsResponse, map_origins, response); break;
    case KV_REVISION_AT: MAP_ROOT(FindRevisionResponse, map_moment, &response->moment); break;
    default: CHECK(!"an operation of KVService");
    }
}
