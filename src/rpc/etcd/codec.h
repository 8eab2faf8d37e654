/* The messages of etcd's API as bytes, and the texts of its errors. Requests become those of
 * src/kv; what is behind them is the same for both APIs. Private to the room. */
#ifndef PHALANX_RPC_ETCD_CODEC_H
#define PHALANX_RPC_ETCD_CODEC_H

#include "rpc/etcd/service.h"

/* Who answers: part of every answer's header. */
struct rpc__etcd_member {
    uint64_t cluster_id;
    raft_id id;
    bool has_tls; /* on its first listener: the scheme for members that advertise no URL */
};

/* Read the message of a request that the state machine answers. Strings of `ret_request` lie in
 * `body`, or in `ret_memory`, which is the caller's to free(); NULL: there is none. An error other
 * than OK refuses it; then nothing is to be freed. */
struct rpc__error rpc__etcd_decode(const struct rpc__method *method,
                                   const struct rpc__etcd_limits *limits, struct bytes body,
                                   struct kv_request *ret_request, void **ret_memory);

/* The answer's message. Copies what it needs of `response`, whose status is STATUS_OK. */
grpc_slice rpc__etcd_encode(const struct rpc__method *method, const struct rpc__etcd_member *member,
                            const struct kv_response *response);

/* The same, from this server. */
grpc_slice rpc__etcd_encode_for(struct rpc_server *server, const struct rpc__method *method,
                                const struct kv_response *response);

/* The same item in answers and watches; borrows from `from` until it is serialized. */
struct mvccpb_KeyValue;
struct upb_Arena;
struct mvccpb_KeyValue *rpc__etcd_item_make(const struct kv_item *from, struct upb_Arena *arena);

/* The newest revision, for headers. */
int64_t rpc__etcd_revision(struct rpc_server *server);

/* An answer of another node, with `member_id` and at least `least_revision` in its header. */
grpc_slice rpc__etcd_readdress(struct bytes answer, raft_id member_id, int64_t least_revision);

/* Sent as UNAVAILABLE: etcd's Go client repeats even a write after a DEADLINE_EXCEEDED that its own
 * clock did not cause. */
#define RPC__ETCD_TIMED_OUT "etcdserver: request timed out"

/* What etcd's clients are told: they know these texts, and act on some. `method` may be
 * NULL. */
struct rpc__error rpc__etcd_error_of(const struct rpc__method *method, enum status status,
                                     enum kv_problem problem, const char *detail);
/* An error of the store, as this method passes it on. */
struct rpc__error rpc__etcd_error_for(const struct rpc__method *method, struct rpc__error error);

/* The message is not what the method takes. */
extern const struct rpc__error rpc__etcd_malformed;

/* ---- Members, and maintenance ---------------------------------------------------------------- */

struct rpc__error rpc__etcd_decode_change(const struct rpc__method *method, struct bytes body,
                                          struct rpc_change *ret_change);

/* Of a MemberListRequest. */
bool rpc__etcd_is_linearizable_list(struct bytes body);

/* `body` is the request's message: a change of a member that there is not is an error. */
struct rpc__error rpc__etcd_encode_members(const struct rpc__method *method, struct bytes body,
                                           const struct rpc__etcd_member *member,
                                           const struct rpc_members *members, grpc_slice *ret_body);

/* SnapshotResponse. */
grpc_slice rpc__etcd_chunk_encode(struct bytes chunk);

/* What a node answers from its own status. */
struct rpc__error rpc__etcd_maintain(const struct rpc__method *method, struct bytes body,
                                     const struct node_status *status, grpc_slice *ret_body);

#endif
