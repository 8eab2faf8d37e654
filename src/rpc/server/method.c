#include "rpc/server/internal.h"

#include <stdio.h>

/* Far more than what a request about the cluster can say. */
#define SMALL_BYTES_MAX (64 * KIB)

/* etcd's own bound: the largest request, and what surrounds it. */
#define ETCD_BYTES_MAX (REQUEST_BYTES_MAX + 512 * KIB)

static const struct rpc__method methods[RPC__METHOD_COUNT] = {
    [RPC__PUT] = {"/phalanx.v1.KVService/Put", RPC__BY_REQUEST, true, rpc__kv_on_call, 0},
    [RPC__GET] = {"/phalanx.v1.KVService/Get", RPC__BY_REQUEST, true, rpc__kv_on_call, 0},
    [RPC__DELETE] = {"/phalanx.v1.KVService/Delete", RPC__BY_REQUEST, true, rpc__kv_on_call, 0},
    [RPC__SCAN] = {"/phalanx.v1.KVService/Scan", RPC__BY_REQUEST, true, rpc__kv_on_call, 0},
    [RPC__WATCH] = {"/phalanx.v1.KVService/Watch", RPC__BY_REQUEST, false, rpc__watch_on_call, 0},
    [RPC__PIPELINE] = {"/phalanx.v1.KVService/Pipeline", RPC__FOR_USERS, false,
                       rpc__pipeline_on_call, 0},
    [RPC__ETCD_RANGE] = {"/etcdserverpb.KV/Range", RPC__BY_REQUEST, true, rpc__kv_on_call,
                         ETCD_BYTES_MAX},
    [RPC__ETCD_PUT] = {"/etcdserverpb.KV/Put", RPC__BY_REQUEST, true, rpc__kv_on_call,
                       ETCD_BYTES_MAX},
    [RPC__ETCD_DELETE_RANGE] = {"/etcdserverpb.KV/DeleteRange", RPC__BY_REQUEST, true,
                                rpc__kv_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_TXN] = {"/etcdserverpb.KV/Txn", RPC__BY_REQUEST, true, rpc__kv_on_call,
                       ETCD_BYTES_MAX},
    [RPC__ETCD_COMPACT] = {"/etcdserverpb.KV/Compact", RPC__BY_REQUEST, true, rpc__kv_on_call,
                           ETCD_BYTES_MAX},
    [RPC__ETCD_WATCH] = {"/etcdserverpb.Watch/Watch", RPC__BY_REQUEST, false,
                         rpc__etcd_watch_on_call, 0},
    [RPC__ETCD_LEASE_GRANT] = {"/etcdserverpb.Lease/LeaseGrant", RPC__BY_REQUEST, true,
                               rpc__kv_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_LEASE_REVOKE] = {"/etcdserverpb.Lease/LeaseRevoke", RPC__BY_REQUEST, true,
                                rpc__kv_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_LEASE_KEEP_ALIVE] = {"/etcdserverpb.Lease/LeaseKeepAlive", RPC__BY_REQUEST, false,
                                    rpc__etcd_keep_alive_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_LEASE_TIME_TO_LIVE] = {"/etcdserverpb.Lease/LeaseTimeToLive", RPC__BY_REQUEST, true,
                                      rpc__kv_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_LEASE_LEASES] = {"/etcdserverpb.Lease/LeaseLeases", RPC__BY_REQUEST, true,
                                rpc__kv_on_call, ETCD_BYTES_MAX},
    [RPC__ETCD_MEMBER_LIST] = {"/etcdserverpb.Cluster/MemberList", RPC__FOR_USERS, true,
                               rpc__members_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_MEMBER_ADD] = {"/etcdserverpb.Cluster/MemberAdd", RPC__FOR_ROOT, true,
                              rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_MEMBER_REMOVE] = {"/etcdserverpb.Cluster/MemberRemove", RPC__FOR_ROOT, true,
                                 rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_MEMBER_UPDATE] = {"/etcdserverpb.Cluster/MemberUpdate", RPC__FOR_ROOT, true,
                                 rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_MEMBER_PROMOTE] = {"/etcdserverpb.Cluster/MemberPromote", RPC__FOR_ROOT, true,
                                  rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_MOVE_LEADER] = {"/etcdserverpb.Maintenance/MoveLeader", RPC__FOR_ROOT, true,
                               rpc__etcd_move_leader_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_LOCK] = {"/v3lockpb.Lock/Lock", RPC__BY_REQUEST, true, rpc__etcd_place_on_call,
                        SMALL_BYTES_MAX},
    [RPC__ETCD_UNLOCK] = {"/v3lockpb.Lock/Unlock", RPC__BY_REQUEST, true, rpc__kv_on_call,
                          SMALL_BYTES_MAX},
    [RPC__ETCD_CAMPAIGN] = {"/v3electionpb.Election/Campaign", RPC__BY_REQUEST, true,
                            rpc__etcd_place_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_PROCLAIM] = {"/v3electionpb.Election/Proclaim", RPC__BY_REQUEST, true,
                            rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_LEADER] = {"/v3electionpb.Election/Leader", RPC__BY_REQUEST, true, rpc__kv_on_call,
                          SMALL_BYTES_MAX},
    [RPC__ETCD_OBSERVE] = {"/v3electionpb.Election/Observe", RPC__BY_REQUEST, true,
                           rpc__etcd_observe_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_RESIGN] = {"/v3electionpb.Election/Resign", RPC__BY_REQUEST, true, rpc__kv_on_call,
                          SMALL_BYTES_MAX},
    [RPC__ETCD_ALARM] = {"/etcdserverpb.Maintenance/Alarm", RPC__BY_REQUEST, true, rpc__kv_on_call,
                         SMALL_BYTES_MAX},
    [RPC__ETCD_HASH_KV] = {"/etcdserverpb.Maintenance/HashKV", RPC__BY_REQUEST, true,
                           rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_SNAPSHOT] = {"/etcdserverpb.Maintenance/Snapshot", RPC__FOR_ROOT, true,
                            rpc__snapshot_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_STATUS] = {"/etcdserverpb.Maintenance/Status", RPC__FOR_USERS, true,
                          rpc__etcd_maintenance_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_HASH] = {"/etcdserverpb.Maintenance/Hash", RPC__FOR_ROOT, true,
                        rpc__etcd_maintenance_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_DEFRAGMENT] = {"/etcdserverpb.Maintenance/Defragment", RPC__FOR_ROOT, true,
                              rpc__etcd_maintenance_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_DOWNGRADE] = {"/etcdserverpb.Maintenance/Downgrade", RPC__FOR_ROOT, true,
                             rpc__etcd_maintenance_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_AUTH_ENABLE] = {"/etcdserverpb.Auth/AuthEnable", RPC__BY_REQUEST, true,
                               rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_AUTH_DISABLE] = {"/etcdserverpb.Auth/AuthDisable", RPC__BY_REQUEST, true,
                                rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_AUTH_STATUS] = {"/etcdserverpb.Auth/AuthStatus", RPC__BY_REQUEST, true,
                               rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_AUTHENTICATE] = {"/etcdserverpb.Auth/Authenticate", RPC__FOR_ALL, true,
                                rpc__kv_on_call, SMALL_BYTES_MAX, rpc__etcd_login_on_response},
    /* The machine would refuse them too, but nobody else is to make this node hash passwords. */
    [RPC__ETCD_USER_ADD] = {"/etcdserverpb.Auth/UserAdd", RPC__FOR_ROOT, true,
                            rpc__etcd_password_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_USER_CHANGE_PASSWORD] = {"/etcdserverpb.Auth/UserChangePassword", RPC__FOR_ROOT,
                                        true, rpc__etcd_password_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_USER_GET] = {"/etcdserverpb.Auth/UserGet", RPC__BY_REQUEST, true, rpc__kv_on_call,
                            SMALL_BYTES_MAX},
    [RPC__ETCD_USER_LIST] = {"/etcdserverpb.Auth/UserList", RPC__BY_REQUEST, true, rpc__kv_on_call,
                             SMALL_BYTES_MAX},
    [RPC__ETCD_USER_DELETE] = {"/etcdserverpb.Auth/UserDelete", RPC__BY_REQUEST, true,
                               rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_USER_GRANT_ROLE] = {"/etcdserverpb.Auth/UserGrantRole", RPC__BY_REQUEST, true,
                                   rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_USER_REVOKE_ROLE] = {"/etcdserverpb.Auth/UserRevokeRole", RPC__BY_REQUEST, true,
                                    rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_ADD] = {"/etcdserverpb.Auth/RoleAdd", RPC__BY_REQUEST, true, rpc__kv_on_call,
                            SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_GET] = {"/etcdserverpb.Auth/RoleGet", RPC__BY_REQUEST, true, rpc__kv_on_call,
                            SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_LIST] = {"/etcdserverpb.Auth/RoleList", RPC__BY_REQUEST, true, rpc__kv_on_call,
                             SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_DELETE] = {"/etcdserverpb.Auth/RoleDelete", RPC__BY_REQUEST, true,
                               rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_GRANT_PERMISSION] = {"/etcdserverpb.Auth/RoleGrantPermission", RPC__BY_REQUEST,
                                         true, rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_ROLE_REVOKE_PERMISSION] = {"/etcdserverpb.Auth/RoleRevokePermission",
                                          RPC__BY_REQUEST, true, rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__ETCD_PERMIT] = {.access = RPC__FOR_ALL, .on_response = rpc__right_on_response},
    [RPC__PERMIT] = {.access = RPC__FOR_ALL, .on_response = rpc__right_on_response},
    [RPC__STATUS] = {"/phalanx.v1.ClusterService/Status", RPC__FOR_USERS, true, rpc__status_on_call,
                     SMALL_BYTES_MAX},
    [RPC__GET_REPORT] = {"/phalanx.v1.ClusterService/GetReport", RPC__FOR_USERS, true,
                         rpc__report_on_call, SMALL_BYTES_MAX},
    [RPC__GET_PLACEMENT] = {"/phalanx.v1.ClusterService/GetPlacement", RPC__FOR_USERS, true,
                            rpc__report_on_call, SMALL_BYTES_MAX},
    [RPC__SET_PLACEMENT] = {"/phalanx.v1.ClusterService/SetPlacement", RPC__FOR_ROOT, true,
                            rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__GET_READ_RULES] = {"/phalanx.v1.ClusterService/GetReadRules", RPC__FOR_USERS, true,
                             rpc__report_on_call, SMALL_BYTES_MAX},
    [RPC__SET_READ_RULE] = {"/phalanx.v1.ClusterService/SetReadRule", RPC__FOR_ROOT, true,
                            rpc__kv_on_call, SMALL_BYTES_MAX},
    [RPC__SAVE_SNAPSHOT] = {"/phalanx.v1.ClusterService/SaveSnapshot", RPC__FOR_ROOT, true,
                            rpc__snapshot_on_call, SMALL_BYTES_MAX},
    [RPC__LIST_MEMBERS] = {"/phalanx.v1.ClusterService/ListMembers", RPC__FOR_USERS, true,
                           rpc__members_on_call, SMALL_BYTES_MAX},
    [RPC__ADD_MEMBER] = {"/phalanx.v1.ClusterService/AddMember", RPC__FOR_ROOT, true,
                         rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__PROMOTE_MEMBER] = {"/phalanx.v1.ClusterService/PromoteMember", RPC__FOR_ROOT, true,
                             rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__REMOVE_MEMBER] = {"/phalanx.v1.ClusterService/RemoveMember", RPC__FOR_ROOT, true,
                            rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__REPLACE_MEMBER] = {"/phalanx.v1.ClusterService/ReplaceMember", RPC__FOR_ROOT, true,
                             rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__TRANSFER] = {"/phalanx.v1.ClusterService/TransferLeadership", RPC__FOR_ROOT, true,
                       rpc__change_on_call, SMALL_BYTES_MAX},
    [RPC__EXCHANGE] = {"/phalanx.v1.RaftService/Exchange", RPC__FOR_NODES, false,
                       rpc__exchange_on_call, 0},
    [RPC__INSTALL] = {"/phalanx.v1.RaftService/InstallSnapshot", RPC__FOR_NODES, false,
                      rpc__install_on_call, 0},
    [RPC__HEALTH_CHECK] = {"/grpc.health.v1.Health/Check", RPC__FOR_ALL, true, rpc__health_on_check,
                           SMALL_BYTES_MAX},
    [RPC__HEALTH_WATCH] = {"/grpc.health.v1.Health/Watch", RPC__FOR_ALL, true, rpc__health_on_watch,
                           SMALL_BYTES_MAX},
    [RPC__REFLECT] = {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", RPC__FOR_ALL,
                      false, rpc__reflection_on_call, 0},
    [RPC__REFLECT_ALPHA] = {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
                            RPC__FOR_ALL, false, rpc__reflection_on_call, 0},
    [RPC__UNKNOWN] = {NULL, RPC__FOR_ALL, false, rpc__unknown_on_call, 0},
};

const struct rpc__method *rpc__method(enum rpc__method_id id) {
    CHECK((int)id >= 0 && id < RPC__METHOD_COUNT && methods[id].access != 0);
    return &methods[id];
}

enum rpc__method_id rpc__method_find(struct bytes path) {
    for (enum rpc__method_id id = 0; id < RPC__METHOD_COUNT; id++)
        if (methods[id].path != NULL && bytes_equal(bytes_of_text(methods[id].path), path))
            return id;
    return RPC__UNKNOWN;
}

const struct rpc__api *rpc__api_of(enum rpc__method_id method) {
    bool is_etcd = method >= RPC__ETCD_FIRST && method <= RPC__ETCD_LAST;
    return is_etcd ? &rpc__etcd_api : &rpc__own_api;
}

const struct rpc__api *rpc__api(const struct rpc_call *call) {
    return rpc__api_of(call->method);
}

void rpc__unknown_on_call(struct rpc_call *call) {
    char detail[160];
    grpc_slice path = call->details.method;
    (void)snprintf(detail, sizeof detail, "unknown method %.*s",
                   (int)(GRPC_SLICE_LENGTH(path) < 128 ? GRPC_SLICE_LENGTH(path) : 128),
                   (const char *)GRPC_SLICE_START_PTR(path));
    rpc__call_refuse(call, GRPC_STATUS_UNIMPLEMENTED, detail);
}
