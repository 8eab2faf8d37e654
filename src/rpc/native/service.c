#include "rpc/native/service.h"

#include "rpc/codec/codec_cluster.h"

#define CODEC(...) (&(const struct rpc__native_codec){__VA_ARGS__})

static const struct rpc__method methods[] = {
    {"/phalanx.v1.KVService/Put", RPC__UNARY, RPC__BY_REQUEST, MESSAGE_BYTES_MAX,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED, .codec = CODEC(.operation = KV_PUT)},
    {"/phalanx.v1.KVService/Get", RPC__UNARY, RPC__BY_REQUEST, MESSAGE_BYTES_MAX,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED, .codec = CODEC(.operation = KV_GET)},
    {"/phalanx.v1.KVService/Delete", RPC__UNARY, RPC__BY_REQUEST, MESSAGE_BYTES_MAX,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED, .codec = CODEC(.operation = KV_DELETE)},
    {"/phalanx.v1.KVService/Scan", RPC__UNARY, RPC__BY_REQUEST, MESSAGE_BYTES_MAX,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED, .codec = CODEC(.operation = KV_SCAN)},
    {"/phalanx.v1.KVService/Watch", RPC__SERVER_STREAM, RPC__BY_REQUEST, RPC__LARGE,
     .on_call = rpc__watch_on_call, .flags = RPC__RECEIVES_ITSELF},
    {"/phalanx.v1.KVService/Pipeline", RPC__BIDI_STREAM, RPC__FOR_USERS, MESSAGE_BYTES_MAX,
     .on_call = rpc__pipeline_on_call},
    {"/phalanx.v1.ClusterService/Status", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__status_on_call},
    {"/phalanx.v1.ClusterService/GetReport", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__report_on_call, .codec = CODEC(.encode_report = rpc__report_encode)},
    {"/phalanx.v1.ClusterService/GetPlacement", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__report_on_call, .codec = CODEC(.encode_report = rpc__placement_encode)},
    {"/phalanx.v1.ClusterService/SetPlacement", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode_setting = rpc__native_decode_wish)},
    {"/phalanx.v1.ClusterService/GetReadRules", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__report_on_call, .codec = CODEC(.encode_report = rpc__read_rules_encode)},
    {"/phalanx.v1.ClusterService/SetReadRule", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__kv_on_call, .flags = RPC__PIPELINED,
     .codec = CODEC(.decode_setting = rpc__native_decode_read_rule)},
    {"/phalanx.v1.ClusterService/SaveSnapshot", RPC__SERVER_STREAM, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__snapshot_on_call},
    {"/phalanx.v1.ClusterService/ListMembers", RPC__UNARY, RPC__FOR_USERS, RPC__SMALL,
     .on_call = rpc__members_on_call, .flags = RPC__FORWARDED_AS_CALL},
    {"/phalanx.v1.ClusterService/AddMember", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call, .flags = RPC__FORWARDED_AS_CALL,
     .codec = CODEC(.change = RPC_CHANGE_ADD)},
    {"/phalanx.v1.ClusterService/PromoteMember", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call, .flags = RPC__FORWARDED_AS_CALL,
     .codec = CODEC(.change = RPC_CHANGE_PROMOTE)},
    {"/phalanx.v1.ClusterService/RemoveMember", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call, .flags = RPC__FORWARDED_AS_CALL,
     .codec = CODEC(.change = RPC_CHANGE_REMOVE)},
    {"/phalanx.v1.ClusterService/ReplaceMember", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call, .flags = RPC__FORWARDED_AS_CALL,
     .codec = CODEC(.change = RPC_CHANGE_REPLACE)},
    {"/phalanx.v1.ClusterService/TransferLeadership", RPC__UNARY, RPC__FOR_ROOT, RPC__SMALL,
     .on_call = rpc__change_on_call, .flags = RPC__FORWARDED_AS_CALL,
     .codec = CODEC(.change = RPC_CHANGE_TRANSFER)},
};

const struct rpc_service rpc__native_service = {
    .methods = methods,
    .method_count = sizeof methods / sizeof methods[0],
    .api = &rpc__native_api,
};
