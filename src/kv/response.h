/* What the state machine responds. Part of kv.h. */
#ifndef PHALANX_KV_RESPONSE_H
#define PHALANX_KV_RESPONSE_H

#include "kv/request.h"

/* Which rule of the data model a request broke. */
enum kv_problem {
    KV_PROBLEM_NONE,
    KV_PROBLEM_EMPTY_KEY,
    KV_PROBLEM_SORT_OPTION,
    KV_PROBLEM_TOO_MANY_OPS,
    KV_PROBLEM_DUPLICATE_KEY,  /* a transaction changes a key twice */
    KV_PROBLEM_VALUE_PROVIDED, /* with keeps_value */
    KV_PROBLEM_LEASE_PROVIDED, /* with keeps_lease */
    KV_PROBLEM_KEY_NOT_FOUND,  /* with keeps_value or keeps_lease; or an operation is empty */
    KV_PROBLEM_FUTURE_REVISION,
    KV_PROBLEM_COMPACTED,
    KV_PROBLEM_LEASE_NOT_FOUND,
    KV_PROBLEM_LEASE_EXISTS,
    KV_PROBLEM_LEASE_TTL,     /* too large */
    KV_PROBLEM_TOO_MANY_KEYS, /* or bytes: a transaction exceeds its budget */
    KV_PROBLEM_LONG_KEYS,     /* too many long keys begin with the same KEY_BYTES_MAX bytes */
    /* Of users and roles: */
    KV_PROBLEM_NO_LOGIN,    /* authentication is enabled, and the caller has not logged in */
    KV_PROBLEM_LOGIN_ENDED, /* the user was deleted or has another password since */
    KV_PROBLEM_LOGIN_OLD,   /* a strict login, and users or roles were changed since */
    KV_PROBLEM_PERMISSION_DENIED,
    KV_PROBLEM_AUTH_DISABLED, /* a login, and authentication is not enabled */
    KV_PROBLEM_AUTH_RULE,     /* the change would lock everybody out, or its span is empty */
    KV_PROBLEM_NO_ROOT_USER,  /* before authentication is enabled */
    KV_PROBLEM_NO_ROOT_ROLE,  /* the user "root" needs the role "root" before that */
    KV_PROBLEM_USER_EMPTY,    /* the name */
    KV_PROBLEM_USER_EXISTS,
    KV_PROBLEM_USER_NOT_FOUND,
    KV_PROBLEM_ROLE_EMPTY,
    KV_PROBLEM_ROLE_EXISTS,
    KV_PROBLEM_ROLE_NOT_FOUND,
    KV_PROBLEM_ROLE_NOT_GRANTED,
    KV_PROBLEM_PERMISSION_NOT_GRANTED,
    KV_PROBLEM_AUTH_TOO_LARGE, /* a user's roles, or a role's permissions */
};

struct kv_item {
    struct bytes key;
    struct bytes value;
    int64_t create_revision;
    int64_t mod_revision;
    int64_t version;
    int64_t lease;
};

/* The result of one operation. */
struct kv_result {
    enum kv_op_kind kind;
    int64_t revision; /* of the store, right after the operation */
    /* Of a range. Or the previous version of what was put or deleted, if it was asked for. */
    const struct kv_item *items;
    size_t item_count;
    int64_t count;                   /* range: all keys of the span; delete: the keys deleted */
    bool has_more;                   /* range: the limit left some out */
    bool is_success;                 /* txn: all compares held */
    const struct kv_result *results; /* txn */
    size_t result_count;
};

struct kv_response {
    enum status status;
    enum kv_problem problem;     /* why, if a rule of the data model was broken */
    bool is_not_applied;         /* of a failed write: it certainly had no effect */
    bool is_found;               /* get: the key exists; delete: it existed */
    bool has_more;               /* scan */
    int64_t revision;            /* the store's revision after it */
    raft_term term;              /* of the last entry applied */
    raft_index index;            /* of the write's entry; 0: nothing was written */
    uint64_t cluster_id;         /* of the node that answers */
    bool is_local;               /* linearizable read: it takes the same time whoever leads */
    struct kv_item item;         /* get */
    const struct kv_item *items; /* scan; borrowed, like the bytes in the items */
    size_t item_count;
    const char *detail;      /* static text that says what was wrong, or NULL */
    struct kv_result result; /* range, txn, read txn; borrowed */
    /* Leases. */
    int64_t lease;
    int64_t ttl_s; /* left; -1: there is no such lease */
    int64_t granted_ttl_s;
    const int64_t *leases; /* lease list: ids; borrowed */
    size_t lease_count;
    /* Hash. */
    uint32_t hash;
    int64_t hash_revision;
    int64_t compact_revision;      /* 0: nothing was compacted yet */
    const struct kv_alarm *alarms; /* alarm, alarm list; borrowed */
    size_t alarm_count;
    struct kv_auth_response auth; /* auth read; borrowed */
    struct kv_inspected *inspected;
    const struct kv_origin *origins; /* one for each of the request's changes; borrowed */
    size_t origin_count;
    struct kv_moment moment; /* revision at */
};

#endif
