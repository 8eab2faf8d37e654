/* Encodes the server's responses for gRPC to send.
 *
 * Messages are built in a block on the stack. A short response is also encoded there and copied
 * out, so that it allocates only its slice. A response that may be long is encoded in a separate
 * arena, which the slice owns. */
#include "rpc/codec/codec.h"
#include "rpc/codec/codec_kv.h"

#include "phalanx/v1/cluster.upb.h"
#include "phalanx/v1/kv.upb.h"

/* The block fits any message with a value of up to SHORT_VALUE_BYTES_MAX, and its encoding. */
#define BLOCK_BYTES 2048
#define SHORT_VALUE_BYTES_MAX ((size_t)512)

phalanx_v1_KeyValue *rpc__item_make(const struct kv_item *from, upb_Arena *arena) {
    phalanx_v1_KeyValue *item = rpc__allocated(phalanx_v1_KeyValue_new(arena));
    rpc__map_item(&(struct rpc__map){.arena = arena}, item, (struct kv_item *)from);
    return item;
}

static bool is_short(enum kv_operation operation, const struct kv_response *response) {
    return operation != KV_SCAN && operation != KV_ORIGINS &&
           response->item.value.len <= SHORT_VALUE_BYTES_MAX;
}

grpc_slice rpc__response_encode(enum kv_operation operation, const struct kv_response *response) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    bool is_in_block = is_short(operation, response);
    upb_Arena *bytes = is_in_block ? arena : upb_Arena_New();
    CHECK(bytes != NULL);
    size_t size = 0;
    char *data = NULL;
    struct rpc__map m = {.arena = arena};
    rpc__map_kv_response(&m, (struct bytes){0}, operation, (struct kv_response *)response);
    CHECK(upb_Encode(m.root, m.layout, 0, bytes, &data, &size) == kUpb_EncodeStatus_Ok);
    grpc_slice slice = is_in_block ? grpc_slice_from_copied_buffer(data, size)
                                   : rpc__slice_of_arena(bytes, data, size);
    upb_Arena_Free(arena);
    return slice;
}

grpc_slice rpc__chunk_encode(struct bytes chunk) {
    struct rpc__map m;
    phalanx_v1_SaveSnapshotResponse *message = RPC__MAP_NEW(&m, SaveSnapshotResponse);
    RPC__SET(SaveSnapshotResponse, chunk, rpc__view_of(chunk));
    return rpc__map_encode_in_place(&m);
}
