/* StatusResponse, as bytes and back. */
#include "rpc/codec/codec_cluster.h"
#include "rpc/codec/codec_map.h"
#include "version.h"

#include "phalanx/v1/cluster.upb.h"

static const int32_t restoring_numbers[] = {
    [NODE_RESTORING_NONE] = phalanx_v1_RESTORING_UNSPECIFIED,
    [NODE_RESTORING_AWAITS_FAILOVER] = phalanx_v1_RESTORING_AWAITS_FAILOVER,
    [NODE_RESTORING_REPLAYS] = phalanx_v1_RESTORING_REPLAYING,
    [NODE_RESTORING_LACKS_SPACE] = phalanx_v1_RESTORING_DISK_FULL,
};

static void map_status(struct rpc__map *m, phalanx_v1_StatusResponse *message,
                       struct node_status *status) {
    RPC__MAP_TEXT(StatusResponse, node_id, status->name);
    RPC__MAP_TEXT(StatusResponse, leader_id, status->leader_name);
    RPC__MAP_TEXT(StatusResponse, leader_address, status->leader_address);
    RPC__MAP_TEXT(StatusResponse, waiting_for, status->waiting);
    RPC__MAP_TEXT(StatusResponse, peer_problem, status->peer_problem);
    RPC__MAP(StatusResponse, identity, status->identity);
    RPC__MAP(StatusResponse, cluster_id, status->cluster_id);
    RPC__MAP_ENUM(StatusResponse, role, status->role, rpc__role_numbers);
    RPC__MAP(StatusResponse, term, status->term);
    RPC__MAP(StatusResponse, first_index, status->first_index);
    RPC__MAP(StatusResponse, last_index, status->last_index);
    RPC__MAP(StatusResponse, commit_index, status->commit_index);
    RPC__MAP(StatusResponse, applied_index, status->applied_index);
    RPC__MAP(StatusResponse, flushed_index, status->flushed_index);
    RPC__MAP(StatusResponse, revision, status->revision);
    RPC__MAP(StatusResponse, compact_revision, status->compact_revision);
    RPC__MAP(StatusResponse, history_ms, status->history_ms);
    RPC__MAP(StatusResponse, version_count, status->version_count);
    RPC__MAP(StatusResponse, lease_count, status->lease_count);
    RPC__MAP(StatusResponse, watch_streams, status->watches.streams);
    RPC__MAP(StatusResponse, watchers, status->watches.watchers);
    RPC__MAP(StatusResponse, watchers_behind, status->watches.behind);
    RPC__MAP(StatusResponse, watch_events_total, status->watches.events_total);
    RPC__MAP(StatusResponse, key_count, status->key_count);
    RPC__MAP(StatusResponse, key_value_bytes, status->key_value_bytes);
    RPC__MAP(StatusResponse, state_hash, status->state_hash);
    RPC__MAP(StatusResponse, session_count, status->session_count);
    RPC__MAP(StatusResponse, log_file_bytes, status->log_file_bytes);
    RPC__MAP(StatusResponse, state_file_bytes, status->state_file_bytes);
    RPC__MAP(StatusResponse, state_used_bytes, status->state_used_bytes);
    RPC__MAP(StatusResponse, unflushed_bytes, status->unflushed_bytes);
    RPC__MAP(StatusResponse, quota_bytes, status->state_bytes_max);
    RPC__MAP(StatusResponse, disk_is_full, status->disk_is_full);
    RPC__MAP(StatusResponse, has_space_alarm, status->has_space_alarm);
    RPC__MAP(StatusResponse, has_corrupt_alarm, status->has_corrupt_alarm);
    RPC__MAP(StatusResponse, damaged_records, status->damaged_records);
    RPC__MAP(StatusResponse, uptime_ms, status->uptime_ms);
    RPC__MAP(StatusResponse, voter_count, status->voter_count);
    RPC__MAP(StatusResponse, learner_count, status->learner_count);
    RPC__MAP(StatusResponse, awaits_promotion, status->awaits_promotion);
    RPC__MAP(StatusResponse, is_sealed, status->lineage.is_sealed);
    RPC__MAP(StatusResponse, is_diverged, status->comparison.is_diverged);
    RPC__MAP(StatusResponse, is_removed, status->lineage.is_removed);
    RPC__MAP_ENUM(StatusResponse, restoring, status->lineage.restoring, restoring_numbers);
    RPC__MAP(StatusResponse, restoring_cluster_id, status->lineage.restoring_id);
}

size_t rpc__status_encode(const struct node_status *status, uint8_t data[RPC__STATUS_BYTES_MAX]) {
    struct rpc__map m;
    phalanx_v1_StatusResponse *message = RPC__MAP_NEW(&m, StatusResponse);
    map_status(&m, message, (struct node_status *)status);
    RPC__SET(StatusResponse, version, upb_StringView_FromString(PHALANX_VERSION));
    RPC__SET(StatusResponse, commit, upb_StringView_FromString(PHALANX_COMMIT));
    if (status->is_cluster_full)
        RPC__SET(StatusResponse, has_space_alarm, true);
    size_t len = 0;
    const char *encoded = phalanx_v1_StatusResponse_serialize(message, m.arena, &len);
    CHECK(encoded != NULL && len <= RPC__STATUS_BYTES_MAX);
    memcpy(data, encoded, len);
    upb_Arena_Free(m.arena);
    return len;
}

enum status rpc__status_decode(struct bytes body, struct node_status *ret_status, char *ret_version,
                               size_t version_size) {
    struct rpc__map m;
    phalanx_v1_StatusResponse *message = RPC__MAP_PARSE(&m, StatusResponse, body);
    struct rpc__map lenient = m;
    *ret_status = (struct node_status){0};
    map_status(&lenient, message, ret_status);
    rpc__map_take_text(&lenient, RPC__GET(StatusResponse, version), ret_version, version_size);
    return rpc__map_finish(&m) == NULL ? STATUS_OK : STATUS_CORRUPT;
}
