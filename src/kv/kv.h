/* The data model: the replicated state machine and the commands that change it. src/store keeps the
 * log and the state on the disk; this room does no I/O. Which entries are appended, committed and
 * applied, and when, is decided by the caller.
 *
 * Threads: a machine belongs to one thread, that of the replica. Others read through pin.h. */
#ifndef PHALANX_KV_H
#define PHALANX_KV_H

#include "base/bounds.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/ip.h"
#include "base/status.h"
#include "node/node_key.h"
#include "node/read_rules.h"
#include "raft/raft.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* ---- Requests ------------------------------------------------------------------------------ */

/* Which keys. Without `end`: only `key`. An `end` of one zero byte: all keys from `key` on.
 * Otherwise the keys from `key`, included, to `end`, excluded. */
struct kv_span {
    struct bytes key;
    struct bytes end;
};

/* The order of the values is that of etcd's protocol, here and below. */
enum kv_sort_order { KV_SORT_NONE, KV_SORT_ASCENDING, KV_SORT_DESCENDING };
enum kv_sort_target {
    KV_SORT_BY_KEY,
    KV_SORT_BY_VERSION,
    KV_SORT_BY_CREATE,
    KV_SORT_BY_MOD,
    KV_SORT_BY_VALUE,
};

/* Reads keys at a revision. Semantics as etcd's Range. */
struct kv_range {
    struct kv_span span;
    int64_t revision; /* 0: the newest */
    int64_t limit;    /* the most items; 0: no limit */
    enum kv_sort_order order;
    enum kv_sort_target target;
    int64_t min_mod_revision; /* these four: 0 does not filter */
    int64_t max_mod_revision;
    int64_t min_create_revision;
    int64_t max_create_revision;
    bool is_keys_only;
    bool is_count_only;
};

static inline bool kv_range_is_in_key_order(const struct kv_range *range) {
    return range->target == KV_SORT_BY_KEY && range->order != KV_SORT_DESCENDING;
}

/* Whether it filters by revisions. */
bool kv_range_has_filter(const struct kv_range *range);

struct kv_put {
    struct bytes key;
    struct bytes value;
    int64_t lease; /* 0: none */
    bool wants_previous;
    bool is_alone;    /* the client asked for nothing else; for the order of the checks */
    bool keeps_value; /* of the key, which must exist; `value` is empty */
    bool keeps_lease;
};

struct kv_delete {
    struct kv_span span;
    bool wants_previous;
};

enum kv_compare_target {
    KV_COMPARE_VERSION,
    KV_COMPARE_CREATE,
    KV_COMPARE_MOD,
    KV_COMPARE_VALUE,
    KV_COMPARE_LEASE,
};
enum kv_relation { KV_EQUAL, KV_GREATER, KV_LESS, KV_NOT_EQUAL };

/* Holds when it holds for every key of the span. A span without keys is compared as 0; its value
 * equals nothing. */
struct kv_compare {
    struct kv_span span;
    enum kv_compare_target target;
    enum kv_relation relation; /* of the key's field to `number` or `value` */
    int64_t number;
    struct bytes value;
};

struct kv_op;

/* If all compares hold, the first list of operations, else the other one. All of it takes effect
 * under one revision, or none of it. */
struct kv_txn {
    const struct kv_compare *compares;
    size_t compare_count;
    const struct kv_op *success;
    size_t success_count;
    const struct kv_op *failure;
    size_t failure_count;
};

enum kv_op_kind { KV_OP_RANGE, KV_OP_PUT, KV_OP_DELETE, KV_OP_TXN };

struct kv_op {
    enum kv_op_kind kind;
    union {
        struct kv_range range;
        struct kv_put put;
        struct kv_delete delete;
        struct kv_txn txn;
    };
};

/* The order of the values is that of etcd's protocol. */
enum kv_alarm_kind {
    KV_ALARM_ANY,
    KV_ALARM_NOSPACE, /* nothing is put until it is lifted */
    KV_ALARM_CORRUPT, /* nothing is changed */
};
#define KV_ALARMS_MAX ((size_t)64)
/* Its place in kv_meta.alarms. */
#define KV_ALARM_BIT(kind) (UINT32_C(1) << (kind))

struct kv_alarm {
    uint64_t member;
    enum kv_alarm_kind kind;
};

/* ---- Users and roles -------------------------------------------------------------------------
 *
 * Semantics as etcd's. A role permits to read or to write spans of keys; a user has roles. The role
 * "root" permits everything. Authentication is enabled by a command, once there is a user "root"
 * with that role. From then on the machine checks each request against the user who sends it, and
 * refuses it with a kv_problem. */

#define KV_TOKEN_KEY_BYTES ((size_t)32)

/* Who sends a request. Without effect until authentication is enabled. */
struct kv_caller {
    struct bytes user;      /* empty: nobody has logged in */
    int64_t login_revision; /* auth revision at the login; 0: a certificate names the user */
    bool is_strict;         /* the login ends with the next change of any user or role */
    bool is_replica;        /* a command of the replica itself, which is always permitted */
};

/* The order of the values is that of etcd's protocol. */
enum kv_permission_kind { KV_READ, KV_WRITE, KV_READ_WRITE };

struct kv_permission {
    enum kv_permission_kind kind;
    struct kv_span span;
};

enum kv_auth_change_kind {
    KV_AUTH_ENABLE, /* with `token_key`; if it is enabled already, this ends all logins */
    KV_AUTH_DISABLE,
    KV_USER_ADD, /* `user` with `password` */
    KV_USER_DELETE,
    KV_USER_PASSWORD, /* a new one */
    KV_USER_GRANT,    /* give `user` the `role` */
    KV_USER_REVOKE,
    KV_ROLE_ADD,
    KV_ROLE_DELETE,
    KV_ROLE_GRANT,  /* give `role` the `permission` */
    KV_ROLE_REVOKE, /* take back what it has for the span of `permission` */
    KV_AUTH_CHANGE_KINDS,
};

/* What KV_AUTH_READ reads. */
enum kv_auth_read_kind {
    KV_AUTH_STATUS,
    KV_AUTH_USER, /* the roles of `user` */
    KV_AUTH_USERS,
    KV_AUTH_ROLE, /* the permissions of `role` */
    KV_AUTH_ROLES,
    KV_AUTH_LOGIN, /* the password of `user`, for the server to compare. Permitted to everybody */
};

/* What KV_PERMIT asks: whether the caller may do something that is not a request to the machine. */
enum kv_right {
    KV_RIGHT_LOGIN, /* it has logged in */
    KV_RIGHT_READ,  /* it may read the span of `permission`, as a watch does */
    KV_RIGHT_ADMIN, /* it has the role "root" */
};

struct kv_auth_request {
    enum kv_auth_change_kind change;
    enum kv_auth_read_kind read;
    enum kv_right right;
    struct bytes user; /* names have at most KEY_BYTES_MAX bytes */
    struct bytes role;
    struct bytes password;  /* its hash, as the server made it; empty: the user has none */
    struct bytes token_key; /* KV_TOKEN_KEY_BYTES random bytes */
    struct kv_permission permission;
};

/* How things stand. All members have the same. */
struct kv_auth_status {
    bool is_enabled;
    int64_t revision; /* grows with each change; at least 1 */
    /* Members sign the tokens of users who have logged in with this key. It is another one each
     * time authentication is enabled. */
    uint8_t token_key[KV_TOKEN_KEY_BYTES];
};

struct kv_auth_response {
    struct kv_auth_status status;
    const struct bytes *names; /* users, roles, or the roles of a user; sorted */
    size_t name_count;
    const struct kv_permission *permissions; /* of a role; sorted by key */
    size_t permission_count;
    struct bytes password; /* of a login: the hash; empty: the user has none */
    /* Of KV_PERMIT: another number once the user's roles permit something else. 0: authentication
     * is not enabled. */
    uint64_t rights;
};

/* ---- Origins: when and by whom a revision was written ---------------------------------------- */

/* The client that sends a write. It has no effect on permissions. */
struct kv_sender {
    struct ip address;
    struct bytes name; /* of its certificate, if the caller has no user; at most KEY_BYTES_MAX */
};

/* Stored, so the numbers never change. */
enum kv_cause { KV_CAUSE_REQUEST = 0, KV_CAUSE_LEASE_REVOKED = 1, KV_CAUSE_LEASE_EXPIRED = 2 };
/* "request", "lease-revoked" or "lease-expired". */
const char *kv_cause_text(enum kv_cause cause);

struct kv_origin {
    uint64_t at_ms; /* since 1970, by the leader's clock; 0: the origin is unknown */
    enum kv_cause cause;
    struct bytes user; /* empty: none */
    struct ip address;
};

/* A revision, and a key that it changed. */
struct kv_key_change {
    struct bytes key;
    int64_t revision;
};
#define KV_ORIGINS_MAX ((size_t)1000) /* in one request */

/* The order of the values is that of kv.proto, which explains them and the fields below. */
enum kv_moment_kind {
    KV_MOMENT_UNKNOWN,
    KV_MOMENT_FOUND,
    KV_MOMENT_COMPACTED,
    KV_MOMENT_AMBIGUOUS,
};

/* The store's revision at a time. */
struct kv_moment {
    enum kv_moment_kind kind;
    int64_t revision;
    uint64_t at_ms;
    int64_t last_revision;
    bool is_newest;
    bool is_delete;
};

/* ---- Operations ------------------------------------------------------------------------------ */

enum kv_operation {
    /* Writes: */
    KV_PUT, /* of one key, as phalanx.v1 knows it; so are DELETE, GET and SCAN */
    KV_DELETE,
    KV_TXN,
    KV_COMPACT,          /* forget what was before `revision` */
    KV_SWEEP,            /* the leader's own: continue to remove what was compacted */
    KV_ALARM,            /* raise or lift `alarm` */
    KV_LEASE_GRANT,      /* `lease`, for `ttl_s` */
    KV_LEASE_REVOKE,     /* `lease` and its keys */
    KV_LEASE_CHECKPOINT, /* the leader's own: `value` holds kv_lease_checkpoint_encode() */
    KV_AUTH_CHANGE,      /* `auth` */
    KV_SETTING,          /* set the cluster's setting `key` to `value` */
    /* Reads: */
    KV_GET,
    KV_SCAN, /* without keys longer than KEY_BYTES_MAX */
    KV_RANGE,
    KV_READ_TXN,    /* a transaction without writes */
    KV_LEASE_RENEW, /* only the leader answers these two, as it alone knows when a lease ends */
    KV_LEASE_READ,
    KV_LEASE_LIST,
    KV_ALARM_LIST,  /* of the kind of `alarm` */
    KV_HASH,        /* of a range's keys; its revision and span alone count */
    KV_AUTH_READ,   /* `auth` */
    KV_PERMIT,      /* nothing but the check of `auth.right` */
    KV_INSPECT,     /* `inspection` of the range's span; only on a pin (inspect.h) */
    KV_ORIGINS,     /* of `changes` */
    KV_REVISION_AT, /* `wall_at_ms` */
};

/* All bytes are borrowed from the caller until the request is answered. */
struct kv_request {
    enum kv_operation operation;
    struct kv_caller caller;
    struct bytes key;   /* of a scan: the first key, included */
    struct bytes end;   /* scan: the last key, excluded; empty: to the last */
    struct bytes value; /* put */
    bool is_stale;      /* get, scan, range, read txn: from the local state, which may be stale */
    bool has_prev_revision;
    int64_t prev_revision; /* put, delete: only at this modification revision; 0: key absent */
    bool has_request_id;
    uint64_t client_id;
    uint64_t sequence;
    int64_t limit;         /* scan: the most items; 0: as many as fit */
    struct kv_range range; /* range */
    size_t page_bytes;     /* range in key order: may end early after this much; 0: never */
    bool skips_count;      /* range: its count is not needed */
    struct bytes txn;      /* txn, read txn: made by kv_txn_encode() */
    bool is_freeing;       /* txn: it has no puts */
    bool may_be_large;     /* txn: kv_txn_may_be_large(); not part of the command */
    bool has_budget;       /* txn: the limits of budget.h apply; needs KV_FORMAT_2_2 */
    bool sweeps_little;    /* removes no more old versions than it has to; 2.0 does not know this */
    bool has_origin;       /* `wall_at_ms`, user and `sender` are stored; needs KV_FORMAT_2_3 */
    uint64_t wall_at_ms;   /* of a write: when it was proposed; needs KV_FORMAT_2_2; 0: unset */
    struct kv_sender sender;
    const struct kv_key_change *changes;
    size_t change_count;
    int64_t revision; /* compact */
    int64_t lease;
    int64_t ttl_s;          /* lease grant */
    raft_index lease_index; /* lease revoke: only the lease of this grant; 0: any */
    bool wants_keys;        /* lease read: the keys that are attached to it */
    struct kv_alarm alarm;
    bool raises_alarm; /* else it lifts it */
    bool wants_ttl;    /* inspect: the leader responds, as it alone knows when leases expire */
    const struct kv_inspection *inspection;
    struct kv_auth_request auth;
};

/* ---- Responses ----------------------------------------------------------------------------- */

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

/* Check the rules that do not depend on the state, in etcd's order. `ops_max`: the most operations
 * or compares in one list; nested lists have what the outer one leaves. STATUS_NO_MEMORY: not
 * checked. */
MUST_USE enum kv_problem kv_range_check(const struct kv_range *range);
MUST_USE enum status kv_txn_check(const struct kv_txn *txn, size_t ops_max,
                                  enum kv_problem *ret_problem);

/* Whether some operation of it, nested ones included, is a put or a delete; or a put. */
bool kv_txn_has_writes(const struct kv_txn *txn);
bool kv_txn_has_puts(const struct kv_txn *txn);

/* False if its cost is small whatever the store holds: a few operations on single keys. */
bool kv_txn_may_be_large(const struct kv_txn *txn);

/* A checked transaction as bytes, for kv_request.txn. Ask for the size first. */
size_t kv_txn_size(const struct kv_txn *txn);
void kv_txn_encode(const struct kv_txn *txn, uint8_t *data, size_t size);

/* A sentence for people, without a full stop. */
const char *kv_problem_text(enum kv_problem problem);

/* NULL when the request is valid. Otherwise a static sentence for INVALID_ARGUMENT that names the
 * field and the limit. */
const char *kv_request_check(const struct kv_request *request);

static inline bool kv_request_is_write(const struct kv_request *request) {
    return request->operation <= KV_SETTING;
}

/* Whether the work of a write depends on the data. */
static inline bool kv_request_may_be_large(const struct kv_request *request) {
    return request->operation == KV_LEASE_REVOKE ||
           (request->operation == KV_TXN && request->may_be_large);
}

/* Whether the request frees disk space. A transaction that only deletes does too. */
bool kv_request_is_freeing(const struct kv_request *request);

/* The first key after all keys that begin with `prefix`. Returns its length, which is at most that
 * of `prefix`; 0: there is no such key, and the prefix reaches to the last key. */
size_t kv_prefix_end(struct bytes prefix, uint8_t *ret_end);

/* One zero byte. As the end of a span it says that there is none. */
static inline struct bytes kv_smallest_key(void) {
    return bytes_of("", 1);
}

static inline bool kv_span_is_open(const struct kv_span *span) {
    return bytes_equal(span->end, kv_smallest_key());
}

static inline bool kv_span_contains(const struct kv_span *span, struct bytes key) {
    if (span->end.len == 0)
        return bytes_equal(span->key, key);
    return bytes_compare(span->key, key) <= 0 &&
           (kv_span_is_open(span) || bytes_compare(key, span->end) < 0);
}

/* All keys that begin with `prefix`; if it is empty, all keys. Borrows `prefix`, and `memory` of as
 * many bytes. */
struct kv_span kv_prefix_span(struct bytes prefix, uint8_t *memory);

/* The smallest key after `key` of at most KEY_BYTES_MAX bytes; `ret_next` has space for that many.
 * False: `key` is the largest possible one. */
MUST_USE bool kv_key_successor(struct bytes key, uint8_t *ret_next, size_t *ret_len);

/* Visits the spans of keys that a request reads as they are now, or that it may change. False: it
 * may be about any key, or about something else. */
typedef void kv_span_visit(void *context, const struct kv_span *span);
MUST_USE bool kv_request_spans(const struct kv_request *request, kv_span_visit *visit,
                               void *context);
/* The same for an entry's command. */
MUST_USE bool kv_command_spans(struct bytes payload, kv_span_visit *visit, void *context);
/* The lease that an entry's command revokes; 0: none. */
int64_t kv_command_revoked_lease(struct bytes payload);

/* Command formats, named after the release that introduced them. Format 1 was that of version 1.0,
 * whose directories are not read. */
#define KV_FORMAT_2_0 2U
#define KV_FORMAT_2_1 3U
#define KV_FORMAT_2_2 4U
#define KV_FORMAT_2_3 5U

/* A command is what a log entry carries: versioned, at most ENTRY_BYTES_MAX, with the leader's
 * logged time inside. Ask for the size first, then encode into memory of that size. */
size_t kv_command_size(const struct kv_request *request);
/* The format that a reader of the command has to know. Members of the version before know one that
 * is lower: what needs more has to wait until all are upgraded. */
unsigned kv_command_format(const struct kv_request *request);
/* The newest format that a member of this version knows, "2.0.0" for example. Empty: of this
 * one. */
unsigned kv_format_of_version(const char *version);
/* kv_request_is_freeing() of an entry's command. */
bool kv_command_is_freeing(struct bytes payload);
/* Its request's `wall_at_ms`. */
uint64_t kv_command_wall_at_ms(struct bytes payload);
/* The origin of its revision, borrowed from the payload. An older command may lack any part. */
struct kv_origin kv_command_origin(struct bytes payload);
/* Whether it sets a setting of the cluster. */
bool kv_command_is_setting(struct bytes payload);
/* Whether it changes users or roles, or switches authentication. */
bool kv_command_is_auth_change(struct bytes payload);
void kv_command_encode(const struct kv_request *request, uint64_t logged_ms, uint8_t *data,
                       size_t size);

/* ---- Records: what the state holds --------------------------------------------------------- */

/* The state is one ordered map from internal keys to records. An internal key is one byte that
 * names the table, followed by the key within that table. A record is sealed: it begins with a
 * checksum over key and record (record.h), which every reader checks. */

struct kv_meta {
    raft_index applied_index;
    raft_term applied_term;
    int64_t revision;
    uint64_t key_count;
    uint64_t key_value_bytes;
    uint64_t session_count;
    uint64_t session_records;
    uint64_t record_count;    /* all tables */
    uint64_t hash;            /* sum over all records, independent of order */
    uint64_t logged_ms;       /* the latest logged time */
    uint64_t sweep_client;    /* where the sweep for idle sessions continues; 0: none */
    int64_t compact_revision; /* older revisions can no longer be read; 0: all can */
    int64_t sweep_revision;   /* what compaction removes lies from here to compact_revision */
    uint64_t sweep_sub;
    uint64_t version_count; /* of keys, old ones and tombstones included */
    uint64_t deleted_count; /* keys that only old revisions have */
    uint64_t lease_count;
    uint32_t alarms; /* the kinds that are raised, as bits */
    /* Of a flushed state: it also holds a part of the next entry, which is committed. Such a state
     * must not be copied or exported before kv_machine_resume() has finished that entry. */
    uint32_t is_partial;
};
_Static_assert(sizeof(struct kv_meta) == offsetof(struct kv_meta, is_partial) + sizeof(uint32_t),
               "no padding: metas are compared as bytes");

struct kv_base;

/* An ordered, read-only map: the state on the disk, as the machine sees it. The simulator has an
 * implementation of its own. */
struct kv_base_ops {
    /* STATUS_OK, STATUS_NOT_FOUND, STATUS_CORRUPT or STATUS_IO. The record is borrowed until
     * `renew`. */
    enum status (*get)(void *context, struct bytes key, struct bytes *ret_record);
    /* The first record at or after `key`; otherwise like get. */
    enum status (*seek)(void *context, struct bytes key, struct bytes *ret_key,
                        struct bytes *ret_record);
    /* From now on, read the state as of the newest flush. */
    enum status (*renew)(void *context);
    /* `key` will soon be asked for: begin to read it from the disk, without waiting. NULL: there is
     * no disk. */
    void (*expect)(void *context, struct bytes key);
    /* Optional: moves from a record that `seek` or `next` returned to the following one, if that is
     * cheap. False: nothing changed, use `seek`. */
    bool (*next)(void *context, struct bytes *key, struct bytes *record);
    /* For pin.h: a base that keeps the current records until its `unpin`. One other thread may read
     * it. STATUS_NO_MEMORY. */
    enum status (*pin)(void *context, struct kv_base *ret_base);
    void (*unpin)(void *context);
};

struct kv_base {
    const struct kv_base_ops *ops;
    void *context;
};

/* ---- The machine --------------------------------------------------------------------------- */

struct kv_machine;

/* What a flush writes; it takes effect as a whole. It is immutable, and the state writer may read
 * it until kv_machine_flushed(). */
struct kv_flush {
    uint64_t generation; /* of the state on the disk */
    uint64_t number;     /* of the flush, from 1 */
    struct kv_meta meta;
    const struct kv_memtable *memtable; /* immutable; kv_memtable_each() visits its records */
    size_t bytes;                       /* of its keys and records */
};

struct kv_machine_config {
    struct kv_base base;
    struct kv_meta meta;   /* of the base */
    uint64_t generation;   /* of the state behind the base */
    size_t memtable_bytes; /* flush when the active memtable reaches this size, */
    uint64_t flush_seed;   /* or up to a third earlier, at random; 0: never earlier */
    size_t step_work; /* after which a large entry pauses; 0: entries are applied in one call */
};

/* Work is counted in bytes of records read and written, plus a fixed cost for each. This much
 * takes a few milliseconds. */
#define KV_STEP_WORK MIB

MUST_USE enum status kv_machine_new(const struct kv_machine_config *config,
                                    struct kv_machine **ret_machine);
void kv_machine_free(struct kv_machine *m);

/* This command will soon be applied. So the disk can begin to read what the command needs, many at
 * once; to apply one is to wait for it. */
void kv_machine_expect(struct kv_machine *m, struct bytes payload);

/* Apply the next entry: the one after the last applied index. `ret_response` gets the response to
 * its request, which is the same on every node. It is borrowed until the next call.
 *
 * STATUS_CORRUPT, STATUS_IO  the base or the entry is damaged: the state cannot follow the log.
 * STATUS_UNSUPPORTED         a newer version wrote the entry.
 * STATUS_NO_MEMORY           an allocation failed.
 *
 * After any of these the entry may be partly applied, and the machine must not be used any more. */
MUST_USE enum status kv_machine_apply(struct kv_machine *m, const struct raft_entry *entry,
                                      struct kv_response *ret_response);

/* With `step_work`, kv_machine_apply() may also return STATUS_BUSY: the entry is large and has
 * paused. The machine has a copy of it. Call this, whenever kv_machine_has_room(), until it returns
 * another status. Between the calls the machine may be flushed and read; reads and the meta show
 * the state before the entry. The result does not depend on where the entry pauses. */
MUST_USE enum status kv_machine_resume(struct kv_machine *m, struct kv_response *ret_response);

/* Whether an entry has paused. A machine whose base `is_partial` starts that way. */
bool kv_machine_is_applying(const struct kv_machine *m);

/* False for reads of leases while an entry has paused: leases have no history to read from. */
bool kv_machine_can_read(const struct kv_machine *m, const struct kv_request *request);

/* All the work that the machine has done. */
uint64_t kv_machine_work(const struct kv_machine *m);

/* The work that a write that kv_request_may_be_large() would take on the current state. Spends at
 * most one step on it. KV_WORK_LARGE: its keys cannot be read in that step. */
#define KV_WORK_LARGE SIZE_MAX
size_t kv_machine_estimate(struct kv_machine *m, const struct kv_request *request);

/* Whether a permitted transaction would exceed its budget on the current state. */
bool kv_machine_is_over_budget(struct kv_machine *m, const struct kv_request *request);

/* Answer a read from the applied state. A damaged record gives STATUS_CORRUPT. What the
 * response points to is borrowed until the next call that changes the machine or reads it. */
void kv_machine_read(struct kv_machine *m, const struct kv_request *request,
                     struct kv_response *ret_response);

struct kv_lease {
    int64_t id;
    int64_t ttl_s;            /* as granted */
    raft_index granted_index; /* of the command */
    uint64_t ends_at_ms;      /* its checkpoint, in logged time; 0: it has none */
};

/* One item of KV_LEASE_CHECKPOINT: sets `ends_at_ms` of the lease with this id and grant, if that
 * still exists. */
#define KV_LEASE_CHECKPOINT_BYTES ((size_t)24)
void kv_lease_checkpoint_encode(const struct kv_lease *lease,
                                uint8_t ret_data[static KV_LEASE_CHECKPOINT_BYTES]);

/* Whether a key of the span may be attached to a lease that `matches`. Also true if the span has
 * too many keys to tell quickly, or cannot be read. */
typedef bool kv_lease_match(const void *context, int64_t lease);
bool kv_machine_span_may_have_lease(struct kv_machine *m, const struct kv_span *span,
                                    kv_lease_match *matches, const void *context);

/* Visit all leases. Stops at the first status that is not OK and returns it. */
typedef enum status kv_lease_visit(void *context, const struct kv_lease *lease);
MUST_USE enum status kv_machine_leases(struct kv_machine *m, kv_lease_visit *visit, void *context);

/* The store's revision at a moment of logged time, to the minute. */
MUST_USE enum status kv_machine_revision_at(struct kv_machine *m, uint64_t logged_ms,
                                            int64_t *ret_revision);

/* Checks no permission. The origin is unknown if the revision is compacted, or was written before
 * all members ran 2.3. The user is borrowed until the next call that changes the machine.
 * STATUS_CORRUPT, STATUS_IO. */
MUST_USE enum status kv_machine_origin(struct kv_machine *m, int64_t revision,
                                       struct kv_origin *ret_origin);

/* One change of a key. */
struct kv_event {
    bool is_delete; /* then the item has only its key and modification revision */
    struct kv_item item;
    bool has_previous;
    uint32_t position;       /* within its revision; ascending, with gaps after a compaction */
    struct kv_item previous; /* before the change, if asked for and not compacted */
};

/* The changes from revision `from` on, in order. Never a part of a revision: it ends before the one
 * that would exceed `bytes_max`, or some ten thousand events, but has at least one. `ret_next` is
 * the first revision that was not read. The events are borrowed until the next call that changes
 * the machine or reads it.
 *
 * STATUS_STALE                    `from` was compacted.
 * STATUS_OVERLOAD                 revision `from` is too large: use kv_machine_history_part().
 * STATUS_CORRUPT, STATUS_NO_MEMORY */
MUST_USE enum status kv_machine_history(struct kv_machine *m, int64_t from, size_t bytes_max,
                                        bool wants_previous, const struct kv_event **ret_events,
                                        size_t *ret_count, int64_t *ret_next);

/* Event positions within one revision: from `first`, included, to `end`, excluded. */
struct kv_positions {
    uint32_t first;
    uint32_t end;
};

/* The first events of `revision` at the positions `*unread`, about a megabyte at most. Advances
 * `unread->first`, up to `unread->end` when none is left. Otherwise like kv_machine_history(). */
MUST_USE enum status kv_machine_history_part(struct kv_machine *m, int64_t revision,
                                             struct kv_positions *unread, bool wants_previous,
                                             const struct kv_event **ret_events, size_t *ret_count);

const struct kv_meta *kv_machine_meta(const struct kv_machine *m);

/* Borrowed until the next call that changes the machine. A damaged record gives STATUS_CORRUPT. */
MUST_USE enum status kv_machine_auth(struct kv_machine *m, const struct kv_auth_status **ret_auth);

/* A setting of the whole cluster, which KV_SETTING has set. */
struct kv_setting {
    struct bytes value; /* borrowed until the next call that changes the machine or reads it */
    uint64_t set_at_ms; /* logged time */
    raft_index index;   /* of the entry that set it */
};
/* STATUS_NOT_FOUND: it was never set. STATUS_CORRUPT, STATUS_IO: as for kv_machine_apply(). */
MUST_USE enum status kv_machine_setting(struct kv_machine *m, struct bytes name,
                                        struct kv_setting *ret_setting);

/* The cluster's rules for reads, and the index of the entry that set them; 0: none did. Rules that
 * cannot be read are a later version's: then the leader alone answers, and the index is
 * KV_RULES_UNKNOWN. STATUS_CORRUPT, STATUS_IO: as above; nothing is returned. */
#define KV_RULES_UNKNOWN UINT64_MAX
MUST_USE enum status kv_machine_read_rules(struct kv_machine *m, struct read_rules *ret_rules,
                                           raft_index *ret_index);

uint64_t kv_machine_damaged(const struct kv_machine *m); /* damaged records found while reading */
/* Sessions that were evicted because there were too many. */
uint64_t kv_machine_sessions_retired(const struct kv_machine *m);

/* Operations that this machine has applied since it was made. */
struct kv_tally {
    uint64_t puts;
    uint64_t deletes; /* a range counts once, a lease once for each key */
    uint64_t ranges;  /* and compares, in transactions */
    uint64_t txns;    /* commands with more than one operation */
};
struct kv_tally kv_machine_tally(const struct kv_machine *m);

/* The newest configuration that was applied. STATUS_NOT_FOUND: there is none. STATUS_CORRUPT,
 * STATUS_IO: as for kv_machine_apply(). */
MUST_USE enum status kv_machine_configuration(struct kv_machine *m,
                                              struct raft_configuration *ret_configuration);

/* False while the active memtable is full. The caller must then apply nothing until it freezes the
 * memtable, and for that the flush under way must end first. So a flush exceeds `memtable_bytes` by
 * one small entry, or a few steps of a large one, at most. */
bool kv_machine_has_room(const struct kv_machine *m);

/* True when no flush is under way and the active memtable is full, or small but made from much more
 * log than it holds: a start would have to apply all of that log again. */
bool kv_machine_wants_flush(const struct kv_machine *m);

/* Bytes in memory that are not flushed yet. */
size_t kv_machine_unflushed_bytes(const struct kv_machine *m);

/* Whether anything was applied since the last freeze. */
bool kv_machine_is_dirty(const struct kv_machine *m);

/* Make the active memtable immutable and start a new one. Not while a flush is under way. The
 * machine owns the result until kv_machine_flushed(). NULL: no memory, nothing changed. */
const struct kv_flush *kv_machine_freeze(struct kv_machine *m);

/* A part of the flush is durable: renew the base. The immutable memtable hides these records, so
 * reads do not change. The call is optional, but as long as the base reads an old state, the disk
 * pages of that state cannot be reused. */
MUST_USE enum status kv_machine_flush_renew(struct kv_machine *m, uint64_t generation,
                                            uint64_t number);

/* The whole flush is durable: renew the base, then drop the immutable memtable. For both functions:
 *
 * STATUS_STALE  this is not the flush under way; nothing changed.
 * STATUS_IO     the base could not be renewed. */
MUST_USE enum status kv_machine_flushed(struct kv_machine *m, uint64_t generation, uint64_t number);

/* Visits the records of an immutable memtable in key order; `record.data == NULL` is a tombstone.
 * Stops at the first status that is not OK and returns it. */
typedef enum status kv_record_visit(void *context, struct bytes key, struct bytes record);
enum status kv_memtable_each(const struct kv_memtable *memtable, kv_record_visit *visit,
                             void *context);

/* ---- Snapshots of version 1.0 ---------------------------------------------------------------- */

/* The meta with which a machine begins that gets the records of such a snapshot; `old` is the
 * snapshot's. */
struct kv_meta kv_import_meta(const struct kv_meta *old);

/* Take over a sealed record, each once. The statuses are those of kv_machine_apply(). */
MUST_USE enum status kv_machine_import(struct kv_machine *m, struct bytes key, struct bytes record);

/* ---- What the replica and the stores share ------------------------------------------------- */

/* The identity of this node, and of this start. src/store keeps it with the log, and syncs it
 * before any other node sees it. */
struct kv_identity {
    uint64_t id;               /* digest of its public key (node_key.h); never 0 */
    struct node_secret secret; /* never leaves the data directory */
    uint64_t cluster_id;       /* 0 while unknown */
    char name[NAME_BYTES_MAX];
    uint64_t start_counter; /* of this start, from 1; valid once store_log_start() has stored it */
    uint64_t start_nonce;   /* of this start: a random number */
};

/* One write to the log. */
struct kv_log_batch {
    const struct raft_hard_state *hard; /* NULL: unchanged */
    raft_index truncate_from;           /* first delete the entries from here on; 0: none */
    const struct raft_entry *entries;   /* consecutive; they follow the entries that are kept */
    size_t entry_count;
    bool is_essential; /* may use the whole reserve: votes, truncations, no-ops, configurations */
    bool is_freeing;   /* only deletes: may use three quarters of the reserve; other entries half */
};

/* Receives an entry that was read from the log; the entry is borrowed for the call. */
typedef enum status kv_entry_visit(void *context, const struct raft_entry *entry);

/* Receives the next bytes of a stream. A status that is not OK stops the work, which returns it. */
typedef enum status kv_sink(void *context, struct bytes chunk);

/* The disk space left for clients' entries: how many bytes they may add to a store before it needs
 * its reserve. 0: there is plenty, and the caller need not count. */
struct kv_room {
    uint64_t bytes;
    uint64_t large_bytes;      /* of the state: bytes in values above some 2,000 bytes */
    uint64_t contiguous_bytes; /* of the state: at the end of its file, for values of any size */
};

#endif
