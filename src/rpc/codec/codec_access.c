/* GetAccessResponse, as bytes. */
#include "rpc/codec/codec_cluster.h"

#include "base/arena.h"
#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

static const int32_t gaps[ACCESS_GAPS] = {
    [ACCESS_BEGAN] = phalanx_v1_ACCESS_GAP_BEGAN,
    [ACCESS_MEMBERS] = phalanx_v1_ACCESS_GAP_MEMBERS,
    [ACCESS_ANONYMOUS] = phalanx_v1_ACCESS_GAP_ANONYMOUS,
    [ACCESS_FULL] = phalanx_v1_ACCESS_GAP_FULL,
};

static void map_row(struct rpc__map *m, phalanx_v1_LastRead *message, struct access_row *row) {
    RPC__MAP_BYTES(LastRead, user, row->user);
    RPC__MAP_BYTES(LastRead, key, row->key);
    RPC__MAP(LastRead, prefix, row->is_prefix);
    RPC__MAP_BYTES(LastRead, first, row->first);
    RPC__MAP_BYTES(LastRead, end, row->end);
    RPC__MAP(LastRead, at_ms, row->at_ms);
    RPC__MAP_BYTES(LastRead, address, row->address);
    rpc__map_require(m, row->key.len <= KEY_BYTES_MAX, "key: at most 480 bytes");
}

static void map_record(struct rpc__map *m, phalanx_v1_GetAccessResponse *message,
                       struct access_record *record) {
    RPC__MAP(GetAccessResponse, member, record->member);
    RPC__MAP(GetAccessResponse, complete_since_ms, record->coverage.complete_since_ms);
    RPC__MAP_ENUM(GetAccessResponse, gap, record->coverage.gap, gaps);
    RPC__MAP(GetAccessResponse, crashed_at_ms, record->coverage.crashed_at_ms);
    RPC__MAP_ARRAY(GetAccessResponse, reads, record->row_count, record->rows);
    for (size_t i = 0; i < record->row_count; i++)
        map_row(m, RPC__MAP_ITEM(GetAccessResponse, reads, i), &record->rows[i]);
}

grpc_slice rpc__access_encode(const struct access_record *record) {
    struct rpc__map m;
    map_record(&m, RPC__MAP_NEW(&m, GetAccessResponse), (struct access_record *)record);
    return rpc__map_encode(&m);
}

bool rpc__access_decode(struct bytes body, struct arena *memory, struct access_record *ret_record) {
    struct rpc__map m;
    struct access_record record = {};
    map_record(&m, RPC__MAP_PARSE(&m, GetAccessResponse, body), &record);
    struct access_row *rows =
        rpc__allocated(arena_take_zeroed(memory, record.row_count + 1, sizeof *rows));
    for (size_t i = 0; i < record.row_count; i++) {
        rows[i] = record.rows[i];
        rows[i].user = arena_copy(memory, rows[i].user);
        rows[i].key = arena_copy(memory, rows[i].key);
        rows[i].first = arena_copy(memory, rows[i].first);
        rows[i].end = arena_copy(memory, rows[i].end);
        rows[i].address = arena_copy(memory, rows[i].address);
    }
    record.rows = rows;
    *ret_record = record;
    return rpc__map_finish(&m) == nullptr;
}
