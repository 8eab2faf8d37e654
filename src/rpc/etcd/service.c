#include "rpc/etcd/service.h"

#include "rpc/etcd/codec.h"
#include "rpc/etcd/range_wire.h"
#include "rpc/server/permit.h"
#include "rpc/server/send.h"

#include <stdlib.h>

#define TXN_OPS_DEFAULT 128

#define CODEC(...) (&(const struct rpc__etcd_codec){__VA_ARGS__})
#define AUTH_READ(kind, ...) CODEC(.operation = KV_AUTH_READ, .read = (kind), __VA_ARGS__)
#define AUTH_CHANGE(kind, ...) \
    CODEC(.operation = KV_AUTH_CHANGE, .change = (kind), .encode = rpc__etcd_encode_names, \
          __VA_ARGS__)

static void list_if_confirmed(void *call, const struct rpc__answer *answer) {
    if (answer->code == GRPC_STATUS_OK)
        rpc__members_on_call(call);
    else
        rpc__call_refuse(call, answer->code, answer->detail);
}

/* The leader lists the members, and may have been deposed without knowing it. So a quorum confirms
 * it first. If an election has brought no leader, a linearizable list is refused anyway. */
static void list_members(struct rpc_call *call) {
    struct rpc_server *server = call->queue->server;
    if (rpc__etcd_is_linearizable_list(rpc__call_body(call)) &&
        (!rpc__is_leaderless(server) || rpc__election_left_ms(server) > 0))
        rpc__catch_up(call->queue, call->route->service, call->deadline, list_if_confirmed, call);
    else
        rpc__members_on_call(call);
}

static const struct rpc__method methods[] = {
    {"/etcdserverpb.KV/Range", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED | RPC__ON_LEARNERS,
     .codec = CODEC(.decode = rpc__etcd_decode_range, .put_result = rpc__etcd_put_result),
     .appender = &rpc__etcd_appender},
    {"/etcdserverpb.KV/RangeStream", RPC__SERVER_STREAM, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__etcd_range_stream_on_call, .flags = RPC__ON_LEARNERS,
     .codec = CODEC(.decode = rpc__etcd_decode_range, .put_result = rpc__etcd_put_result)},
    {"/etcdserverpb.KV/Put", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_put, .put_result = rpc__etcd_put_only_result)},
    {"/etcdserverpb.KV/DeleteRange", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_delete, .put_result = rpc__etcd_put_only_result),
     .appender = &rpc__etcd_delete_appender},
    {"/etcdserverpb.KV/Txn", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_txn, .put_result = rpc__etcd_put_result),
     .appender = &rpc__etcd_appender},
    {"/etcdserverpb.KV/Compact", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = CODEC(.decode = rpc__etcd_decode_compact, .encode = rpc__etcd_encode_header)},
    /* Clients give up a refused watch for good, but log in again if a response says so. */
    {"/etcdserverpb.Watch/Watch", RPC__BIDI_STREAM, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__etcd_watch_on_call, .flags = RPC__REPORTS_ENDED_LOGIN},
    {"/etcdserverpb.Lease/LeaseGrant", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_grant, .encode = rpc__etcd_encode_grant)},
    {"/etcdserverpb.Lease/LeaseRevoke", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_revoke, .encode = rpc__etcd_encode_header)},
    {"/etcdserverpb.Lease/LeaseKeepAlive", RPC__BIDI_STREAM, RPC__BY_REQUEST, 4 * KIB,
     .on_call = rpc__etcd_keep_alive_on_call, .flags = RPC__PIPELINED | RPC__UNHURRIED,
     .codec = CODEC(.decode = rpc__etcd_decode_keep_alive, .encode = rpc__etcd_encode_keep_alive)},
    {"/etcdserverpb.Lease/LeaseTimeToLive", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec =
         CODEC(.decode = rpc__etcd_decode_time_to_live, .encode = rpc__etcd_encode_time_to_live),
     .appender = &rpc__etcd_lease_key_appender},
    {"/etcdserverpb.Lease/LeaseLeases", RPC__UNARY, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_leases, .encode = rpc__etcd_encode_leases),
     .appender = &rpc__etcd_list_appender},
    {"/etcdserverpb.Cluster/MemberList", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = list_members, .flags = RPC__FORWARDED_AS_CALL | RPC__LISTS_MEMBERS},
    {"/etcdserverpb.Cluster/MemberAdd", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call,
     .flags = RPC__FORWARDED_AS_CALL | RPC__LISTS_MEMBERS | RPC__AUDITED,
     .codec = CODEC(.variant = RPC__ETCD_MEMBER_ADD)},
    {"/etcdserverpb.Cluster/MemberRemove", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call,
     .flags = RPC__FORWARDED_AS_CALL | RPC__LISTS_MEMBERS | RPC__AUDITED,
     .codec = CODEC(.variant = RPC__ETCD_MEMBER_REMOVE)},
    {"/etcdserverpb.Cluster/MemberUpdate", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call,
     .flags = RPC__FORWARDED_AS_CALL | RPC__LISTS_MEMBERS | RPC__AUDITED,
     .codec = CODEC(.variant = RPC__ETCD_MEMBER_UPDATE)},
    {"/etcdserverpb.Cluster/MemberPromote", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call,
     .flags = RPC__FORWARDED_AS_CALL | RPC__LISTS_MEMBERS | RPC__AUDITED,
     .codec = CODEC(.variant = RPC__ETCD_MEMBER_PROMOTE)},
    {"/etcdserverpb.Maintenance/MoveLeader", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_move_leader_on_call, .flags = RPC__FORWARDED_AS_CALL | RPC__AUDITED,
     .codec = CODEC(.variant = RPC__ETCD_MOVE_LEADER)},
    {"/v3lockpb.Lock/Lock", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__etcd_place_on_call,
     .codec = CODEC(.encode = rpc__etcd_encode_lock, .has_text_errors = true,
                    .variant = RPC__ETCD_LOCK)},
    {"/v3lockpb.Lock/Unlock", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL, .on_call = rpc__kv_on_call,
     .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_unlock, .encode = rpc__etcd_encode_header,
                    .has_text_errors = true)},
    {"/v3electionpb.Election/Campaign", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__etcd_place_on_call,
     .codec = CODEC(.encode = rpc__etcd_encode_campaign, .has_text_errors = true,
                    .variant = RPC__ETCD_CAMPAIGN)},
    {"/v3electionpb.Election/Proclaim", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_proclaim, .encode = rpc__etcd_encode_header,
                    .has_text_errors = true, .check = rpc__etcd_check_proclaim)},
    {"/v3electionpb.Election/Leader", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_leader, .encode = rpc__etcd_encode_leader,
                    .has_text_errors = true, .check = rpc__etcd_check_leader)},
    {"/v3electionpb.Election/Observe", RPC__SERVER_STREAM, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__etcd_observe_on_call,
     .codec = CODEC(.decode = rpc__etcd_decode_leader, .encode = rpc__etcd_encode_leader,
                    .has_text_errors = true)},
    {"/v3electionpb.Election/Resign", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_resign, .encode = rpc__etcd_encode_header,
                    .has_text_errors = true)},
    {"/etcdserverpb.Maintenance/Alarm", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_alarm, .encode = rpc__etcd_encode_alarms)},
    {"/etcdserverpb.Maintenance/HashKV", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode = rpc__etcd_decode_hash, .encode = rpc__etcd_encode_hash)},
    {"/etcdserverpb.Maintenance/Snapshot", RPC__SERVER_STREAM, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__snapshot_on_call, .flags = RPC__ON_LEARNERS | RPC__AUDITED},
    {"/etcdserverpb.Maintenance/Status", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__etcd_maintenance_on_call, .flags = RPC__ON_LEARNERS,
     .codec = CODEC(.variant = RPC__ETCD_STATUS)},
    {"/etcdserverpb.Maintenance/Hash", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_maintenance_on_call, .codec = CODEC(.variant = RPC__ETCD_HASH)},
    {"/etcdserverpb.Maintenance/Defragment", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_defragment_on_call, .flags = RPC__AUDITED},
    {"/etcdserverpb.Maintenance/Downgrade", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_maintenance_on_call, .codec = CODEC(.variant = RPC__ETCD_DOWNGRADE),
     .flags = RPC__AUDITED},
    {"/etcdserverpb.Auth/AuthEnable", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_AUTH_ENABLE, .decode_auth = rpc__etcd_decode_enable)},
    {"/etcdserverpb.Auth/AuthDisable", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_AUTH_DISABLE, .decode_auth = rpc__etcd_decode_empty)},
    {"/etcdserverpb.Auth/AuthStatus", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = AUTH_READ(KV_AUTH_STATUS, .decode_auth = rpc__etcd_decode_empty,
                        .encode = rpc__etcd_encode_auth_status)},
    {"/etcdserverpb.Auth/Authenticate", RPC__UNARY, RPC__FOR_ALL, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_READ(KV_AUTH_LOGIN, .decode_auth = rpc__etcd_decode_login),
     .on_response = rpc__etcd_login_on_response},
    /* The next two check for root before the state machine does: only root may cause hashing. */
    {"/etcdserverpb.Auth/UserAdd", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_password_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_USER_ADD, .decode_auth = rpc__etcd_decode_user_add,
                          .variant = RPC__ETCD_USER_ADD)},
    {"/etcdserverpb.Auth/UserChangePassword", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__etcd_password_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_USER_PASSWORD, .decode_auth = rpc__etcd_decode_user_password,
                          .variant = RPC__ETCD_USER_CHANGE_PASSWORD)},
    {"/etcdserverpb.Auth/UserGet", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = AUTH_READ(KV_AUTH_USER, .decode_auth = rpc__etcd_decode_user,
                        .encode = rpc__etcd_encode_names)},
    {"/etcdserverpb.Auth/UserList", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = AUTH_READ(KV_AUTH_USERS, .decode_auth = rpc__etcd_decode_empty,
                        .encode = rpc__etcd_encode_names),
     .appender = &rpc__etcd_list_appender},
    {"/etcdserverpb.Auth/UserDelete", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_USER_DELETE, .decode_auth = rpc__etcd_decode_user)},
    {"/etcdserverpb.Auth/UserGrantRole", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_USER_GRANT, .decode_auth = rpc__etcd_decode_user_role)},
    {"/etcdserverpb.Auth/UserRevokeRole", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_USER_REVOKE, .decode_auth = rpc__etcd_decode_user_role)},
    {"/etcdserverpb.Auth/RoleAdd", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_ROLE_ADD, .decode_auth = rpc__etcd_decode_role)},
    {"/etcdserverpb.Auth/RoleGet", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = AUTH_READ(KV_AUTH_ROLE, .decode_auth = rpc__etcd_decode_role,
                        .encode = rpc__etcd_encode_permissions)},
    {"/etcdserverpb.Auth/RoleList", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = AUTH_READ(KV_AUTH_ROLES, .decode_auth = rpc__etcd_decode_empty,
                        .encode = rpc__etcd_encode_names),
     .appender = &rpc__etcd_list_appender},
    {"/etcdserverpb.Auth/RoleDelete", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_ROLE_DELETE, .decode_auth = rpc__etcd_decode_role)},
    {"/etcdserverpb.Auth/RoleGrantPermission", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_ROLE_GRANT, .decode_auth = rpc__etcd_decode_role_grant)},
    {"/etcdserverpb.Auth/RoleRevokePermission", RPC__UNARY, RPC__BY_REQUEST, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED | RPC__AUDITED,
     .codec = AUTH_CHANGE(KV_ROLE_REVOKE, .decode_auth = rpc__etcd_decode_role_revoke)},
};

static void *open_state(const struct rpc_server_config *config) {
    struct rpc__etcd *etcd = calloc(1, sizeof *etcd);
    CHECK(etcd != NULL);
    etcd->limits.txn_ops_max = config->txn_ops_max > 0 ? config->txn_ops_max : TXN_OPS_DEFAULT;
    etcd->limits.request_bytes_max = config->request_bytes_max;
    etcd->limits.txn_fields_max = admission_parsed_items_max(config->memory_bytes);
    return etcd;
}

const struct rpc_service rpc__etcd_service = {
    .methods = methods,
    .method_count = sizeof methods / sizeof methods[0],
    .api = &rpc__etcd_api,
    .open = open_state,
    .close = free,
};

struct rpc__etcd *rpc__etcd_of(const struct rpc_server *server) {
    return rpc__service_state(server, &rpc__etcd_service);
}

const struct rpc__etcd_codec *rpc__etcd_codec_of(const struct rpc__method *method) {
    static const struct rpc__etcd_codec none = {0};
    return method != NULL && method->codec != NULL ? method->codec : &none;
}
