#include "rpc/codec/codec.h"

#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_origin.h"
#include "rpc/codec/codec_upb.h"
#include "version.h"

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

/* ---- Status -------------------------------------------------------------------------------- */

static void fill_node(phalanx_v1_StatusResponse *to, const struct node_status *from) {
    phalanx_v1_StatusResponse_set_node_id(to, upb_StringView_FromString(from->name));
    phalanx_v1_StatusResponse_set_identity(to, from->identity);
    phalanx_v1_StatusResponse_set_cluster_id(to, from->cluster_id);
    phalanx_v1_StatusResponse_set_version(to, upb_StringView_FromString(PHALANX_VERSION));
    phalanx_v1_StatusResponse_set_commit(to, upb_StringView_FromString(PHALANX_COMMIT));
    phalanx_v1_StatusResponse_set_role(to, rpc__role_number(from->role));
    phalanx_v1_StatusResponse_set_term(to, from->term);
    phalanx_v1_StatusResponse_set_leader_id(to, upb_StringView_FromString(from->leader_name));
    phalanx_v1_StatusResponse_set_leader_address(to,
                                                 upb_StringView_FromString(from->leader_address));
    phalanx_v1_StatusResponse_set_uptime_ms(to, from->uptime_ms);
    phalanx_v1_StatusResponse_set_waiting_for(to, upb_StringView_FromString(from->waiting));
    phalanx_v1_StatusResponse_set_peer_problem(to, upb_StringView_FromString(from->peer_problem));
    phalanx_v1_StatusResponse_set_voter_count(to, from->voter_count);
    phalanx_v1_StatusResponse_set_learner_count(to, from->learner_count);
}

static void fill_state(phalanx_v1_StatusResponse *to, const struct node_status *from) {
    phalanx_v1_StatusResponse_set_first_index(to, from->first_index);
    phalanx_v1_StatusResponse_set_last_index(to, from->last_index);
    phalanx_v1_StatusResponse_set_commit_index(to, from->commit_index);
    phalanx_v1_StatusResponse_set_applied_index(to, from->applied_index);
    phalanx_v1_StatusResponse_set_flushed_index(to, from->flushed_index);
    phalanx_v1_StatusResponse_set_revision(to, from->revision);
    phalanx_v1_StatusResponse_set_compact_revision(to, from->compact_revision);
    phalanx_v1_StatusResponse_set_version_count(to, from->version_count);
    phalanx_v1_StatusResponse_set_lease_count(to, from->lease_count);
    phalanx_v1_StatusResponse_set_key_count(to, from->key_count);
    phalanx_v1_StatusResponse_set_key_value_bytes(to, from->key_value_bytes);
    phalanx_v1_StatusResponse_set_state_hash(to, from->state_hash);
    phalanx_v1_StatusResponse_set_session_count(to, from->session_count);
    phalanx_v1_StatusResponse_set_log_file_bytes(to, from->log_file_bytes);
    phalanx_v1_StatusResponse_set_state_file_bytes(to, from->state_file_bytes);
    phalanx_v1_StatusResponse_set_state_used_bytes(to, from->state_used_bytes);
    phalanx_v1_StatusResponse_set_unflushed_bytes(to, from->unflushed_bytes);
    phalanx_v1_StatusResponse_set_quota_bytes(to, from->state_bytes_max);
    phalanx_v1_StatusResponse_set_disk_is_full(to, from->disk_is_full);
    phalanx_v1_StatusResponse_set_has_space_alarm(to,
                                                  from->has_space_alarm || from->is_cluster_full);
    phalanx_v1_StatusResponse_set_has_corrupt_alarm(to, from->has_corrupt_alarm);
    phalanx_v1_StatusResponse_set_damaged_records(to, from->damaged_records);
}

static void fill_watches(phalanx_v1_StatusResponse *to, const struct node_watches *from) {
    phalanx_v1_StatusResponse_set_watch_streams(to, from->streams);
    phalanx_v1_StatusResponse_set_watchers(to, from->watchers);
    phalanx_v1_StatusResponse_set_watchers_behind(to, from->behind);
    phalanx_v1_StatusResponse_set_watch_events_total(to, from->events_total);
}

size_t rpc__status_encode(const struct node_status *status, uint8_t data[RPC__STATUS_BYTES_MAX]) {
    upb_Arena *arena = upb_Arena_New();
    phalanx_v1_StatusResponse *message = phalanx_v1_StatusResponse_new(arena);
    CHECK(message != NULL);
    fill_node(message, status);
    fill_state(message, status);
    fill_watches(message, &status->watches);
    size_t len = 0;
    const char *encoded = phalanx_v1_StatusResponse_serialize(message, arena, &len);
    CHECK(encoded != NULL && len <= RPC__STATUS_BYTES_MAX);
    memcpy(data, encoded, len);
    upb_Arena_Free(arena);
    return len;
}
