#include "rpc/codec/codec.h"

#include "rpc/codec/codec_origin.h"
#include "rpc/codec/codec_upb.h"

#include "phalanx/v1/cluster.upb.h"
#include "phalanx/v1/kv.upb.h"

/* Room for any request's own fields; only a client that sends unknown ones makes us allocate. */
#define BLOCK_BYTES 1024

static struct bytes to_bytes(struct bytes body, upb_StringView view) {
    return rpc__bytes_in_body(body, view.data, view.size);
}

/* ---- Requests ------------------------------------------------------------------------------ */

static void take_request_id(const phalanx_v1_RequestId *id, struct kv_request *request) {
    if (id == NULL)
        return;
    request->has_request_id = true;
    request->client_id = phalanx_v1_RequestId_client_id(id);
    request->sequence = phalanx_v1_RequestId_sequence(id);
}

/* An unknown consistency counts as the strictest, as the protocol's unset value does. */
static bool is_stale(int32_t consistency) {
    return consistency == phalanx_v1_CONSISTENCY_STALE;
}

static bool decode_put(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_PutRequest *put = RPC__PARSE(phalanx_v1_PutRequest, body, arena);
    if (put == NULL)
        return false;
    request->key = to_bytes(body, phalanx_v1_PutRequest_key(put));
    request->value = to_bytes(body, phalanx_v1_PutRequest_value(put));
    request->has_prev_revision = phalanx_v1_PutRequest_has_prev_revision(put);
    request->prev_revision = phalanx_v1_PutRequest_prev_revision(put);
    take_request_id(phalanx_v1_PutRequest_request_id(put), request);
    return true;
}

static bool decode_delete(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_DeleteRequest *delete = RPC__PARSE(phalanx_v1_DeleteRequest, body, arena);
    if (delete == NULL)
        return false;
    request->key = to_bytes(body, phalanx_v1_DeleteRequest_key(delete));
    request->has_prev_revision = phalanx_v1_DeleteRequest_has_prev_revision(delete);
    request->prev_revision = phalanx_v1_DeleteRequest_prev_revision(delete);
    take_request_id(phalanx_v1_DeleteRequest_request_id(delete), request);
    return true;
}

static bool decode_get(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_GetRequest *get = RPC__PARSE(phalanx_v1_GetRequest, body, arena);
    if (get == NULL)
        return false;
    request->key = to_bytes(body, phalanx_v1_GetRequest_key(get));
    request->is_stale = is_stale(phalanx_v1_GetRequest_consistency(get));
    return true;
}

static bool decode_scan(struct bytes body, upb_Arena *arena, struct kv_request *request) {
    const phalanx_v1_ScanRequest *scan = RPC__PARSE(phalanx_v1_ScanRequest, body, arena);
    if (scan == NULL)
        return false;
    request->key = to_bytes(body, phalanx_v1_ScanRequest_start(scan));
    request->end = to_bytes(body, phalanx_v1_ScanRequest_end(scan));
    request->limit = phalanx_v1_ScanRequest_limit(scan);
    request->is_stale = is_stale(phalanx_v1_ScanRequest_consistency(scan));
    return true;
}

typedef bool decoder(struct bytes body, upb_Arena *arena, struct kv_request *request);

static decoder *const decoders[] = {
    [KV_PUT] = decode_put,
    [KV_DELETE] = decode_delete,
    [KV_GET] = decode_get,
    [KV_SCAN] = decode_scan,
    [KV_ORIGINS] = rpc__origins_request_decode,
    [KV_REVISION_AT] = rpc__moment_request_decode,
};

bool rpc__decode_request(enum kv_operation operation, struct bytes body,
                         struct kv_request *ret_request) {
    _Alignas(max_align_t) char block[BLOCK_BYTES];
    *ret_request = (struct kv_request){.operation = operation};
    upb_Arena *arena = upb_Arena_Init(block, sizeof block, &upb_alloc_global);
    bool is_ok = decoders[operation](body, arena, ret_request);
    upb_Arena_Free(arena); /* the strings lie in `body` */
    return is_ok;
}

bool rpc__decode_empty(struct bytes body) {
    upb_Arena *arena = upb_Arena_New();
    bool is_ok = RPC__PARSE(phalanx_v1_StatusRequest, body, arena) != NULL;
    upb_Arena_Free(arena);
    return is_ok;
}
