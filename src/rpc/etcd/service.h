/* etcd's API: its state on a server, and the handlers and codecs in its method table. */
#ifndef PHALANX_RPC_ETCD_SERVICE_H
#define PHALANX_RPC_ETCD_SERVICE_H

#include "rpc/server/call.h"

extern const struct rpc_service rpc__etcd_service;
extern const struct rpc__api rpc__etcd_api;
extern const struct rpc__appender rpc__etcd_appender;
extern const struct rpc__appender rpc__etcd_delete_appender;

/* As in rpc_server_config, with the defaults applied. */
struct rpc__etcd_limits {
    size_t txn_ops_max;
    size_t request_bytes_max;
    size_t txn_fields_max; /* counts a transaction's fields, including all nested operations */
};

struct rpc__etcd {
    struct rpc__etcd_limits limits;
};

struct rpc__etcd *rpc__etcd_of(const struct rpc_server *server);

struct rpc__decoding; /* codec_parts.h */
struct rpc__encoding;
struct upb_Arena;

typedef struct rpc__error rpc__etcd_decoder(struct rpc__decoding *d);
/* The request's fields point into `body` or `arena`. False: the message is malformed. */
typedef bool rpc__etcd_auth_decoder(struct bytes body, struct upb_Arena *arena,
                                    struct kv_request *request);
/* The error text if a result means "no" to the client, otherwise NULL. */
typedef const char *rpc__etcd_checker(const struct kv_result *result);
typedef char *rpc__etcd_encoder(struct rpc__encoding *e);
/* Writes the fields of a response that follow its header. */
typedef void rpc__etcd_result_writer(struct wire_writer *w, const struct kv_result *result);

/* Tells apart methods that share a handler and have no decoder of their own. */
enum rpc__etcd_variant {
    RPC__ETCD_DEFAULT,
    RPC__ETCD_MEMBER_ADD,
    RPC__ETCD_MEMBER_REMOVE,
    RPC__ETCD_MEMBER_UPDATE,
    RPC__ETCD_MEMBER_PROMOTE,
    RPC__ETCD_MOVE_LEADER,
    RPC__ETCD_LOCK,
    RPC__ETCD_CAMPAIGN,
    RPC__ETCD_STATUS,
    RPC__ETCD_HASH,
    RPC__ETCD_DOWNGRADE,
    RPC__ETCD_USER_ADD,
    RPC__ETCD_USER_CHANGE_PASSWORD,
};

/* The codec of an entry in the method table. Each method sets the fields its handler uses. */
struct rpc__etcd_codec {
    rpc__etcd_decoder *decode;
    rpc__etcd_auth_decoder *decode_auth;
    enum kv_operation operation; /* Auth methods set this, and either `change` or `read` */
    enum kv_auth_change_kind change;
    enum kv_auth_read_kind read;
    rpc__etcd_checker *check;
    rpc__etcd_encoder *encode; /* a method has this or the next */
    rpc__etcd_result_writer *put_result;
    enum rpc__etcd_variant variant;
    bool has_text_errors; /* errors have the code UNKNOWN, as in etcd's Lock and Election */
};

/* Returns an empty codec if `method` is NULL or has no codec. */
const struct rpc__etcd_codec *rpc__etcd_codec_of(const struct rpc__method *method);

static inline bool rpc__etcd_is(const struct rpc__method *method, enum rpc__etcd_variant variant) {
    return rpc__etcd_codec_of(method)->variant == variant;
}

rpc__handler rpc__etcd_keep_alive_on_call, rpc__etcd_maintenance_on_call,
    rpc__etcd_defragment_on_call, rpc__etcd_move_leader_on_call, rpc__etcd_observe_on_call,
    rpc__etcd_password_on_call, rpc__etcd_place_on_call, rpc__etcd_range_stream_on_call,
    rpc__etcd_watch_on_call;

rpc__responder rpc__etcd_login_on_response;

rpc__etcd_checker rpc__etcd_check_leader, rpc__etcd_check_proclaim;

rpc__etcd_decoder rpc__etcd_decode_range, rpc__etcd_decode_put, rpc__etcd_decode_delete,
    rpc__etcd_decode_txn, rpc__etcd_decode_compact, rpc__etcd_decode_grant, rpc__etcd_decode_revoke,
    rpc__etcd_decode_keep_alive, rpc__etcd_decode_time_to_live, rpc__etcd_decode_leases,
    rpc__etcd_decode_alarm, rpc__etcd_decode_hash, rpc__etcd_decode_unlock,
    rpc__etcd_decode_proclaim, rpc__etcd_decode_leader, rpc__etcd_decode_resign;

/* The second is for a transaction of one operation, and writes that operation's result. */
rpc__etcd_result_writer rpc__etcd_put_result, rpc__etcd_put_only_result;

rpc__etcd_encoder rpc__etcd_encode_header, rpc__etcd_encode_grant, rpc__etcd_encode_keep_alive,
    rpc__etcd_encode_time_to_live, rpc__etcd_encode_leases, rpc__etcd_encode_alarms,
    rpc__etcd_encode_hash, rpc__etcd_encode_lock, rpc__etcd_encode_campaign,
    rpc__etcd_encode_leader, rpc__etcd_encode_auth_status, rpc__etcd_encode_permissions,
    rpc__etcd_encode_names;

rpc__etcd_auth_decoder rpc__etcd_decode_enable, rpc__etcd_decode_empty, rpc__etcd_decode_login,
    rpc__etcd_decode_user_add, rpc__etcd_decode_user_password, rpc__etcd_decode_user,
    rpc__etcd_decode_user_role, rpc__etcd_decode_role, rpc__etcd_decode_role_grant,
    rpc__etcd_decode_role_revoke;

#endif
