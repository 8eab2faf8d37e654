/* The messages of TakeBackup. */
#include "rpc/codec/codec_cluster.h"

#include "rpc/codec/codec_map.h"

#include "phalanx/v1/cluster.upb.h"

grpc_slice rpc__ticket_encode(uint64_t ticket) {
    struct rpc__map m;
    phalanx_v1_TakeBackupRequest_set_ticket(RPC__MAP_NEW(&m, TakeBackupRequest), ticket);
    return rpc__map_encode(&m);
}

bool rpc__ticket_decode(struct bytes body, uint64_t *ret_ticket) {
    struct rpc__map m;
    *ret_ticket = phalanx_v1_TakeBackupRequest_ticket(RPC__MAP_PARSE(&m, TakeBackupRequest, body));
    return rpc__map_finish(&m) == NULL;
}

static void map_taking(struct rpc__map *m, phalanx_v1_TakeBackupResponse *message,
                       struct node_backup_taking *taking) {
    RPC__MAP(TakeBackupResponse, ticket, taking->ticket);
    RPC__MAP(TakeBackupResponse, is_done, taking->is_done);
    RPC__MAP(TakeBackupResponse, revision, taking->revision);
    RPC__MAP(TakeBackupResponse, bytes, taking->bytes);
    RPC__MAP_TEXT(TakeBackupResponse, problem, taking->problem);
}

grpc_slice rpc__taking_encode(const struct node_backup_taking *taking) {
    struct rpc__map m;
    map_taking(&m, RPC__MAP_NEW(&m, TakeBackupResponse), (struct node_backup_taking *)taking);
    return rpc__map_encode(&m);
}

bool rpc__taking_decode(struct bytes body, struct node_backup_taking *ret_taking) {
    struct rpc__map m;
    map_taking(&m, RPC__MAP_PARSE(&m, TakeBackupResponse, body), ret_taking);
    return rpc__map_finish(&m) == NULL;
}
