/* The codes and texts of errors. They are part of the protocol: clients compare them, as some
 * errors are worth another try and some call for a new login. */
#include "rpc/etcd/codec.h"

#include "node/node_status.h"

static const struct rpc__error problems[] = {
    [KV_PROBLEM_EMPTY_KEY] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: key is not provided"},
    [KV_PROBLEM_SORT_OPTION] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: invalid sort option"},
    [KV_PROBLEM_TOO_MANY_OPS] = {GRPC_STATUS_INVALID_ARGUMENT,
                                 "etcdserver: too many operations in txn request"},
    [KV_PROBLEM_DUPLICATE_KEY] = {GRPC_STATUS_INVALID_ARGUMENT,
                                  "etcdserver: duplicate key given in txn request"},
    [KV_PROBLEM_VALUE_PROVIDED] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: value is provided"},
    [KV_PROBLEM_LEASE_PROVIDED] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: lease is provided"},
    [KV_PROBLEM_KEY_NOT_FOUND] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: key not found"},
    [KV_PROBLEM_FUTURE_REVISION] = {GRPC_STATUS_OUT_OF_RANGE,
                                    "etcdserver: mvcc: required revision is a future revision"},
    [KV_PROBLEM_COMPACTED] = {GRPC_STATUS_OUT_OF_RANGE,
                              "etcdserver: mvcc: required revision has been compacted"},
    [KV_PROBLEM_LEASE_NOT_FOUND] = {GRPC_STATUS_NOT_FOUND, "etcdserver: requested lease not found"},
    [KV_PROBLEM_LEASE_EXISTS] = {GRPC_STATUS_FAILED_PRECONDITION,
                                 "etcdserver: lease already exists"},
    [KV_PROBLEM_LEASE_TTL] = {GRPC_STATUS_OUT_OF_RANGE, "etcdserver: too large lease TTL"},
    [KV_PROBLEM_TOO_MANY_KEYS] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: request is too large"},
    [KV_PROBLEM_LONG_KEYS] = {GRPC_STATUS_RESOURCE_EXHAUSTED,
                              "too many long keys begin with the same 480 bytes"},
    [KV_PROBLEM_NO_LOGIN] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: user name is empty"},
    [KV_PROBLEM_LOGIN_ENDED] = {GRPC_STATUS_UNAUTHENTICATED, "etcdserver: invalid auth token"},
    [KV_PROBLEM_LOGIN_OLD] = {GRPC_STATUS_INVALID_ARGUMENT,
                              "etcdserver: revision of auth store is old"},
    [KV_PROBLEM_PERMISSION_DENIED] = {GRPC_STATUS_PERMISSION_DENIED,
                                      "etcdserver: permission denied"},
    [KV_PROBLEM_AUTH_DISABLED] = {GRPC_STATUS_FAILED_PRECONDITION,
                                  "etcdserver: authentication is not enabled"},
    [KV_PROBLEM_AUTH_RULE] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: invalid auth management"},
    [KV_PROBLEM_NO_ROOT_USER] = {GRPC_STATUS_FAILED_PRECONDITION,
                                 "etcdserver: root user does not exist"},
    [KV_PROBLEM_NO_ROOT_ROLE] = {GRPC_STATUS_FAILED_PRECONDITION,
                                 "etcdserver: root user does not have root role"},
    [KV_PROBLEM_USER_EMPTY] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: user name is empty"},
    [KV_PROBLEM_USER_EXISTS] = {GRPC_STATUS_FAILED_PRECONDITION,
                                "etcdserver: user name already exists"},
    [KV_PROBLEM_USER_NOT_FOUND] = {GRPC_STATUS_FAILED_PRECONDITION,
                                   "etcdserver: user name not found"},
    [KV_PROBLEM_ROLE_EMPTY] = {GRPC_STATUS_INVALID_ARGUMENT, "etcdserver: role name is empty"},
    [KV_PROBLEM_ROLE_EXISTS] = {GRPC_STATUS_FAILED_PRECONDITION,
                                "etcdserver: role name already exists"},
    [KV_PROBLEM_ROLE_NOT_FOUND] = {GRPC_STATUS_FAILED_PRECONDITION,
                                   "etcdserver: role name not found"},
    [KV_PROBLEM_ROLE_NOT_GRANTED] = {GRPC_STATUS_FAILED_PRECONDITION,
                                     "etcdserver: role is not granted to the user"},
    [KV_PROBLEM_PERMISSION_NOT_GRANTED] = {GRPC_STATUS_FAILED_PRECONDITION,
                                           "etcdserver: permission is not granted to the role"},
    [KV_PROBLEM_AUTH_TOO_LARGE] = {GRPC_STATUS_INVALID_ARGUMENT,
                                   "etcdserver: request is too large"},
};

/* Faults that pass are UNAVAILABLE: with any other code, clients give up their watches and
 * leases. */
static const struct rpc__error statuses[STATUS_COUNT] = {
    [STATUS_OVERLOAD] = {GRPC_STATUS_RESOURCE_EXHAUSTED, "etcdserver: too many requests"},
    [STATUS_DISK_FULL] = {GRPC_STATUS_RESOURCE_EXHAUSTED,
                          "etcdserver: mvcc: database space exceeded"},
    [STATUS_CORRUPT] = {GRPC_STATUS_DATA_LOSS, "etcdserver: corrupt cluster"},
    [STATUS_NO_MEMORY] = {GRPC_STATUS_RESOURCE_EXHAUSTED, "etcdserver: too many requests"},
    [STATUS_STALE] = {GRPC_STATUS_UNAVAILABLE, "etcdserver: leader changed"},
    [STATUS_NOT_LEADER] = {GRPC_STATUS_UNAVAILABLE, "etcdserver: leader changed"},
    [STATUS_ABORTED] = {GRPC_STATUS_UNAVAILABLE,
                        "etcdserver: request timed out, possibly due to previous leader failure"},
    [STATUS_TIMEOUT] = {GRPC_STATUS_UNAVAILABLE, RPC__ETCD_TIMED_OUT},
    [STATUS_UNAVAILABLE] = {GRPC_STATUS_UNAVAILABLE, "etcdserver: no leader"},
    [STATUS_BUSY] = {GRPC_STATUS_UNAVAILABLE, "etcdserver: leader changed"},
};

/* What stands in the way of a change of the members. */
static struct rpc__error member_error(const struct rpc__method *method, enum status status,
                                      const char *detail) {
    if (rpc__etcd_is(method, RPC__ETCD_MOVE_LEADER))
        return (struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION,
                                   "etcdserver: bad leader transferee"};
    if (status == STATUS_NOT_FOUND)
        return (struct rpc__error){GRPC_STATUS_NOT_FOUND, "etcdserver: member not found"};
    if (status == STATUS_EXISTS)
        return (struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION,
                                   !rpc__etcd_is(method, RPC__ETCD_MEMBER_PROMOTE)
                                       ? "etcdserver: Peer URLs already exists"
                                       : "etcdserver: can only promote a learner member"};
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_PROMOTE))
        return (struct rpc__error){
            GRPC_STATUS_FAILED_PRECONDITION,
            "etcdserver: can only promote a learner member which is in sync with leader"};
    if (rpc__etcd_is(method, RPC__ETCD_MEMBER_ADD) && detail != NULL)
        return (struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION, detail};
    if (detail != NULL && strstr(detail, "no quorum") != NULL)
        return (struct rpc__error){GRPC_STATUS_UNAVAILABLE, "etcdserver: unhealthy cluster"};
    return (
        struct rpc__error){GRPC_STATUS_FAILED_PRECONDITION,
                           "etcdserver: re-configuration failed due to not enough started members"};
}

const struct rpc__error rpc__etcd_malformed = {GRPC_STATUS_INVALID_ARGUMENT,
                                               "the body is not the request's message"};

/* Of Lock and Election etcd passes on the texts alone. But what passes is worth another try, and
 * their clients are told so. */
struct rpc__error rpc__etcd_error_for(const struct rpc__method *method, struct rpc__error error) {
    bool is_text_only = rpc__etcd_codec_of(method)->has_text_errors;
    if (is_text_only && error.code != GRPC_STATUS_OK && error.code != GRPC_STATUS_UNAVAILABLE)
        error.code = GRPC_STATUS_UNKNOWN;
    return error;
}

const char *rpc__etcd_check_leader(const struct kv_result *result) {
    return result->item_count == 0 ? "election: no leader" : NULL;
}

const char *rpc__etcd_check_proclaim(const struct kv_result *result) {
    return result->is_success ? NULL : "election: not leader";
}

static struct rpc__error error_of(const struct rpc__method *method, enum status status,
                                  enum kv_problem problem, const char *detail) {
    if (problem != KV_PROBLEM_NONE)
        return problems[problem];
    if (status == STATUS_NOT_FOUND || status == STATUS_PRECONDITION || status == STATUS_EXISTS)
        return member_error(method, status, detail);
    const bool is_removed = detail != NULL && strcmp(detail, NODE_REMOVED_TEXT) == 0;
    if (statuses[status].detail != NULL && !is_removed) /* "no leader" would mislead */
        return statuses[status];
    return (struct rpc__error){rpc__code_of(status), detail != NULL ? detail : status_text(status)};
}

struct rpc__error rpc__etcd_error_of(const struct rpc__method *method, enum status status,
                                     enum kv_problem problem, const char *detail) {
    return rpc__etcd_error_for(method, error_of(method, status, problem, detail));
}
