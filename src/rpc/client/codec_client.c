#include "rpc/client/codec_client.h"

#include "rpc/codec/codec.h"
#include "rpc/codec/codec_origin.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"
#include "phalanx/v1/kv.upb.h"

#include <stdalign.h>
#include <stdlib.h>

/* Room for a request or an answer with a short value, so that most need no allocation. */
#define BLOCK_BYTES ((size_t)2048)

struct rpc__memory {
    upb_Arena *arena; /* NULL before the first decoding */
    alignas(max_align_t) char block[BLOCK_BYTES];
};

struct rpc__memory *rpc__memory_new(void) {
    struct rpc__memory *memory = malloc(sizeof *memory);
    if (memory != NULL)
        memory->arena = NULL;
    return memory;
}

void rpc__memory_free(struct rpc__memory *memory) {
    if (memory == NULL)
        return;
    if (memory->arena != NULL)
        upb_Arena_Free(memory->arena);
    free(memory);
}

upb_Arena *rpc__memory_start(struct rpc__memory *memory) {
    if (memory->arena != NULL)
        upb_Arena_Free(memory->arena);
    memory->arena = upb_Arena_Init(memory->block, sizeof memory->block, &upb_alloc_global);
    return memory->arena;
}

/* ---- Encoding ------------------------------------------------------------------------------ */

static phalanx_v1_RequestId *encode_request_id(const struct kv_request *request, upb_Arena *arena) {
    phalanx_v1_RequestId *id = phalanx_v1_RequestId_new(arena);
    if (id == NULL)
        return NULL;
    phalanx_v1_RequestId_set_client_id(id, request->client_id);
    phalanx_v1_RequestId_set_sequence(id, request->sequence);
    return id;
}

static char *encode_put(const struct kv_request *request, upb_Arena *arena, size_t *ret_size) {
    phalanx_v1_PutRequest *put = phalanx_v1_PutRequest_new(arena);
    phalanx_v1_RequestId *id = encode_request_id(request, arena);
    if (put == NULL || id == NULL)
        return NULL;
    phalanx_v1_PutRequest_set_key(put, rpc__view_of(request->key));
    phalanx_v1_PutRequest_set_value(put, rpc__view_of(request->value));
    if (request->has_prev_revision)
        phalanx_v1_PutRequest_set_prev_revision(put, request->prev_revision);
    if (request->has_request_id)
        phalanx_v1_PutRequest_set_request_id(put, id);
    return phalanx_v1_PutRequest_serialize(put, arena, ret_size);
}

static char *encode_delete(const struct kv_request *request, upb_Arena *arena, size_t *ret_size) {
    phalanx_v1_DeleteRequest *delete = phalanx_v1_DeleteRequest_new(arena);
    phalanx_v1_RequestId *id = encode_request_id(request, arena);
    if (delete == NULL || id == NULL)
        return NULL;
    phalanx_v1_DeleteRequest_set_key(delete, rpc__view_of(request->key));
    if (request->has_prev_revision)
        phalanx_v1_DeleteRequest_set_prev_revision(delete, request->prev_revision);
    if (request->has_request_id)
        phalanx_v1_DeleteRequest_set_request_id(delete, id);
    return phalanx_v1_DeleteRequest_serialize(delete, arena, ret_size);
}

/* Linearizable is what an unset field means, so it costs no bytes. */
static int consistency_of(const struct kv_request *request) {
    return request->is_stale ? phalanx_v1_CONSISTENCY_STALE : phalanx_v1_CONSISTENCY_UNSPECIFIED;
}

static char *encode_get(const struct kv_request *request, upb_Arena *arena, size_t *ret_size) {
    phalanx_v1_GetRequest *get = phalanx_v1_GetRequest_new(arena);
    if (get == NULL)
        return NULL;
    phalanx_v1_GetRequest_set_key(get, rpc__view_of(request->key));
    phalanx_v1_GetRequest_set_consistency(get, consistency_of(request));
    return phalanx_v1_GetRequest_serialize(get, arena, ret_size);
}

static char *encode_scan(const struct kv_request *request, upb_Arena *arena, size_t *ret_size) {
    phalanx_v1_ScanRequest *scan = phalanx_v1_ScanRequest_new(arena);
    if (scan == NULL)
        return NULL;
    phalanx_v1_ScanRequest_set_start(scan, rpc__view_of(request->key));
    phalanx_v1_ScanRequest_set_end(scan, rpc__view_of(request->end));
    phalanx_v1_ScanRequest_set_limit(scan, request->limit);
    phalanx_v1_ScanRequest_set_consistency(scan, consistency_of(request));
    return phalanx_v1_ScanRequest_serialize(scan, arena, ret_size);
}

typedef char *encoder(const struct kv_request *request, upb_Arena *arena, size_t *ret_size);

static encoder *const encoders[] = {
    [KV_PUT] = encode_put,
    [KV_DELETE] = encode_delete,
    [KV_GET] = encode_get,
    [KV_SCAN] = encode_scan,
    [KV_ORIGINS] = rpc__origins_request_encode,
    [KV_REVISION_AT] = rpc__moment_request_encode,
};

enum status rpc__encode_kv_request(const struct kv_request *request, grpc_slice *ret_body) {
    alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    if (arena == NULL)
        return STATUS_NO_MEMORY;
    size_t size = 0;
    const char *data = encoders[request->operation](request, arena, &size);
    if (data != NULL)
        *ret_body = grpc_slice_from_copied_buffer(data, size);
    upb_Arena_Free(arena);
    return data == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* ---- Decoding ------------------------------------------------------------------------------ */

static bool decode_put(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_PutResponse *put = RPC__PARSE(phalanx_v1_PutResponse, body, arena);
    if (put == NULL)
        return false;
    *ret_response = (struct kv_response){.revision = phalanx_v1_PutResponse_revision(put)};
    return true;
}

static bool decode_delete(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_DeleteResponse *delete = RPC__PARSE(phalanx_v1_DeleteResponse, body, arena);
    if (delete == NULL)
        return false;
    *ret_response = (struct kv_response){
        .is_found = phalanx_v1_DeleteResponse_deleted(delete),
        .revision = phalanx_v1_DeleteResponse_revision(delete),
    };
    return true;
}

static bool decode_get(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_GetResponse *get = RPC__PARSE(phalanx_v1_GetResponse, body, arena);
    if (get == NULL)
        return false;
    *ret_response = (struct kv_response){
        .is_found = phalanx_v1_GetResponse_found(get),
        .item =
            {
                .value = rpc__bytes_of(phalanx_v1_GetResponse_value(get)),
                .create_revision = phalanx_v1_GetResponse_create_revision(get),
                .mod_revision = phalanx_v1_GetResponse_mod_revision(get),
                .version = phalanx_v1_GetResponse_version(get),
            },
    };
    return true;
}

static struct kv_item item_of(const phalanx_v1_KeyValue *message) {
    return (struct kv_item){
        .key = rpc__bytes_of(phalanx_v1_KeyValue_key(message)),
        .value = rpc__bytes_of(phalanx_v1_KeyValue_value(message)),
        .create_revision = phalanx_v1_KeyValue_create_revision(message),
        .mod_revision = phalanx_v1_KeyValue_mod_revision(message),
        .version = phalanx_v1_KeyValue_version(message),
    };
}

static bool decode_scan(struct bytes body, upb_Arena *arena, struct kv_response *ret_response) {
    const phalanx_v1_ScanResponse *scan = RPC__PARSE(phalanx_v1_ScanResponse, body, arena);
    if (scan == NULL)
        return false;
    size_t count = 0;
    const phalanx_v1_KeyValue *const *messages = phalanx_v1_ScanResponse_items(scan, &count);
    struct kv_item *items = upb_Arena_Malloc(arena, (count + 1) * sizeof *items);
    if (items == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        items[i] = item_of(messages[i]);
    *ret_response = (struct kv_response){
        .has_more = phalanx_v1_ScanResponse_more(scan),
        .revision = phalanx_v1_ScanResponse_revision(scan),
        .items = items,
        .item_count = count,
    };
    return true;
}

typedef bool decoder(struct bytes body, upb_Arena *arena, struct kv_response *ret_response);

static decoder *const decoders[] = {
    [KV_PUT] = decode_put,
    [KV_DELETE] = decode_delete,
    [KV_GET] = decode_get,
    [KV_SCAN] = decode_scan,
    [KV_ORIGINS] = rpc__origins_decode,
    [KV_REVISION_AT] = rpc__moment_decode,
};

enum status rpc__decode_kv_response(struct rpc__memory *memory, struct bytes body,
                                    enum kv_operation operation, struct kv_response *ret_response) {
    upb_Arena *arena = rpc__memory_start(memory);
    if (arena == NULL || !decoders[operation](body, arena, ret_response))
        return STATUS_CORRUPT;
    return STATUS_OK;
}

enum status rpc__decode_chunk(struct rpc__memory *memory, struct bytes body,
                              struct bytes *ret_chunk) {
    upb_Arena *arena = rpc__memory_start(memory);
    const phalanx_v1_SaveSnapshotResponse *message =
        arena == NULL ? NULL : RPC__PARSE(phalanx_v1_SaveSnapshotResponse, body, arena);
    if (message == NULL)
        return STATUS_CORRUPT;
    *ret_chunk = rpc__bytes_of(phalanx_v1_SaveSnapshotResponse_chunk(message));
    return STATUS_OK;
}

/* ---- Watch ----------------------------------------------------------------------------------- */

grpc_slice rpc__encode_watch(const struct rpc_watch_request *request) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_WatchRequest *message = phalanx_v1_WatchRequest_new(arena);
    CHECK(message != NULL);
    phalanx_v1_WatchRequest_set_key(message, rpc__view_of(request->key));
    phalanx_v1_WatchRequest_set_prefix(message, request->is_prefix);
    phalanx_v1_WatchRequest_set_from_revision(message, request->from);
    size_t size = 0;
    char *data = phalanx_v1_WatchRequest_serialize(message, arena, &size);
    return rpc__slice_copied(arena, data, size);
}

static struct kv_event event_of(const phalanx_v1_Change *change) {
    const phalanx_v1_KeyValue *item = phalanx_v1_Change_item(change);
    struct kv_event event = {.is_delete = phalanx_v1_Change_deleted(change)};
    if (item != NULL)
        event.item = item_of(item);
    return event;
}

enum status rpc__decode_changes(struct rpc__memory *memory, struct bytes body,
                                const struct kv_event **ret_events, size_t *ret_count,
                                int64_t *ret_revision) {
    upb_Arena *arena = rpc__memory_start(memory);
    const phalanx_v1_WatchResponse *response =
        arena == NULL ? NULL : RPC__PARSE(phalanx_v1_WatchResponse, body, arena);
    if (response == NULL)
        return STATUS_CORRUPT;
    size_t count = 0;
    const phalanx_v1_Change *const *changes = phalanx_v1_WatchResponse_changes(response, &count);
    struct kv_event *events = upb_Arena_Malloc(arena, (count + 1) * sizeof *events);
    if (events == NULL)
        return STATUS_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        events[i] = event_of(changes[i]);
    *ret_events = events;
    *ret_count = count;
    *ret_revision = phalanx_v1_WatchResponse_revision(response);
    return STATUS_OK;
}
