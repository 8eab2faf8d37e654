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
    KV_PROBLEM_VALUE_PROVIDED, /* a put has both a value and keeps_value */
    KV_PROBLEM_LEASE_PROVIDED, /* a put has both a lease and keeps_lease */
    KV_PROBLEM_KEY_NOT_FOUND,  /* keeps_value/keeps_lease on a missing key, or an empty operation */
    KV_PROBLEM_FUTURE_REVISION,
    KV_PROBLEM_COMPACTED,
    KV_PROBLEM_LEASE_NOT_FOUND,
    KV_PROBLEM_LEASE_EXISTS,
    KV_PROBLEM_LEASE_TTL,     /* the TTL is too large */
    KV_PROBLEM_TOO_MANY_KEYS, /* a transaction exceeds its budget of keys or bytes */
    KV_PROBLEM_LONG_KEYS,     /* too many long keys begin with the same KEY_BYTES_MAX bytes */
    /* Problems with users and roles: */
    KV_PROBLEM_NO_LOGIN,    /* authentication is enabled, and the caller has not logged in */
    KV_PROBLEM_LOGIN_ENDED, /* the user was deleted or has another password since */
    KV_PROBLEM_LOGIN_OLD,   /* a strict login, and users or roles were changed since */
    KV_PROBLEM_PERMISSION_DENIED,
    KV_PROBLEM_AUTH_DISABLED, /* a login, and authentication is not enabled */
    KV_PROBLEM_AUTH_RULE,     /* the change would lock everybody out, or its span is empty */
    KV_PROBLEM_NO_ROOT_USER,  /* enabling authentication requires the user "root" */
    KV_PROBLEM_NO_ROOT_ROLE,  /* enabling authentication requires that user to have role "root" */
    KV_PROBLEM_USER_EMPTY,    /* the user name is empty */
    KV_PROBLEM_USER_EXISTS,
    KV_PROBLEM_USER_NOT_FOUND,
    KV_PROBLEM_ROLE_EMPTY,
    KV_PROBLEM_ROLE_EXISTS,
    KV_PROBLEM_ROLE_NOT_FOUND,
    KV_PROBLEM_ROLE_NOT_GRANTED,
    KV_PROBLEM_PERMISSION_NOT_GRANTED,
    KV_PROBLEM_AUTH_TOO_LARGE, /* a user has too many roles, or a role too many permissions */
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
    int64_t revision; /* the store's revision right after the operation */
    /* The items of a range, or the previous versions of put or deleted keys if requested. */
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
    bool is_not_applied;         /* the write failed and certainly had no effect */
    bool is_found;               /* get: the key exists; delete: it existed */
    bool has_more;               /* scan */
    int64_t revision;            /* the store's revision after the request */
    raft_term term;              /* term of the last applied entry */
    raft_index index;            /* log index of the write; 0: nothing was written */
    uint64_t cluster_id;         /* the responding node's cluster */
    bool is_local;               /* linearizable read: latency is independent of who leads */
    struct kv_item item;         /* get */
    const struct kv_item *items; /* scan; borrowed, like the bytes in the items */
    size_t item_count;
    /* Scan; borrowed. The value size of each item. NULL: the items have their values. */
    const int64_t *value_sizes;
    const struct bytes *folders; /* in order; each has the prefix and ends with the delimiter */
    size_t folder_count;
    struct bytes next;       /* with `has_more`: the next page's start */
    const char *detail;      /* static text that says what was wrong, or NULL */
    struct kv_result result; /* range, txn, read txn; borrowed */
    /* Leases. */
    int64_t lease;
    int64_t ttl_s; /* remaining time; -1: there is no such lease */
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
