#include "rpc/client/codec_client.h"

#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/cluster.upb.h"
#include "phalanx/v1/kv.upb.h"

#include <stdalign.h>
#include <stdlib.h>

/* Fits a request or a response with a short value, so that most messages need no allocation. */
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

enum status rpc__encode_kv_request(const struct kv_request *request, grpc_slice *ret_body) {
    alignas(max_align_t) char block[BLOCK_BYTES];
    struct rpc__map m = {.arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global)};
    if (m.arena == NULL)
        return STATUS_NO_MEMORY;
    rpc__map_kv_request(&m, (struct bytes){0}, (struct kv_request *)request);
    *ret_body = rpc__map_encode(&m);
    return STATUS_OK;
}

enum status rpc__decode_kv_response(struct rpc__memory *memory, struct bytes body,
                                    enum kv_operation operation, struct kv_response *ret_response) {
    struct rpc__map m = {.is_decoding = true, .arena = rpc__allocated(rpc__memory_start(memory))};
    *ret_response = (struct kv_response){0};
    rpc__map_kv_response(&m, body, operation, ret_response);
    return m.problem == NULL ? STATUS_OK : STATUS_CORRUPT;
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
    struct rpc__map m;
    phalanx_v1_WatchRequest *message = RPC__MAP_NEW(&m, WatchRequest);
    RPC__SET(WatchRequest, key, rpc__view_of(request->key));
    RPC__SET(WatchRequest, prefix, request->is_prefix);
    RPC__SET(WatchRequest, from_revision, request->from);
    return rpc__map_encode(&m);
}

static struct kv_event event_of(const phalanx_v1_Change *message) {
    struct rpc__map *m = &(struct rpc__map){.is_decoding = true};
    struct kv_event event = {.is_delete = RPC__GET(Change, deleted)};
    if (RPC__GET(Change, has_item))
        rpc__map_item(m, (phalanx_v1_KeyValue *)RPC__GET(Change, item), &event.item);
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
