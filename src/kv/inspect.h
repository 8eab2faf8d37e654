/* Inspections tell an operator what fills the store, who holds its locks, and what became of keys.
 *
 * An inspection is a KV_INSPECT request. It scans a pin in linear time, and its memory and result
 * are bounded by its limit, however many keys there are. It needs read permission for its span. */
#ifndef PHALANX_KV_INSPECT_H
#define PHALANX_KV_INSPECT_H

#include "kv/kv.h"

#define KV_INSPECTION_LIMIT_MAX ((size_t)1000)
/* Changes have a higher limit, because a whole history is read page by page. */
#define KV_INSPECTION_CHANGES_MAX ((size_t)10000)

enum kv_inspection_kind {
    KV_INSPECT_USAGE,
    KV_INSPECT_LOCKS,
    KV_INSPECT_LEASES,   /* all leases: the prefix is empty */
    KV_INSPECT_VERSIONS, /* the versions of one key: the prefix is that key */
    KV_INSPECT_READABLE, /* the keys that the caller may read and write; a login is enough */
    /* The changes of the key that the prefix names, and of the keys in that folder. Keys that the
     * caller may not read are left out. */
    KV_INSPECT_CHANGES,
    /* The deleted keys of a prefix whose deletion is still in the history. Keys that the caller may
     * not read are left out, and so are those of more than KEY_BYTES_MAX bytes. */
    KV_INSPECT_DELETED,
};

/* A change in the history: its revision, and its position among the changes of that revision. */
struct kv_history_place {
    int64_t revision;
    uint32_t position;
};

struct kv_inspection {
    enum kv_inspection_kind kind;
    struct bytes prefix;           /* at most KEY_BYTES_MAX bytes */
    size_t limit;                  /* the most rows of each list; 0: the kind's default */
    int64_t before;                /* versions: only those of earlier revisions; 0: all */
    bool accepts_partial;          /* usage: at the deadline, return what was counted */
    struct kv_history_place start; /* changes: where the page begins; zeros: at the newest */
    int64_t after_revision;        /* changes: only those of later revisions */
    bool wants_values;             /* changes: with the old and the new value */
    bool counts_rest;              /* changes: sets `rest_count` */
    struct bytes first_key;        /* deleted: where the page begins; empty: at the prefix */
    uint8_t end[KEY_BYTES_MAX];    /* memory for the request's span */
};

/* The request borrows the inspection. */
struct kv_request kv_inspection_request(struct kv_inspection *inspection, bool is_stale);

/* ---- Usage ----------------------------------------------------------------------------------- */

/* Usage of one or more keys. Byte counts cover keys and values, without the store's overhead. */
struct kv_usage {
    struct bytes name;
    bool is_name_cut; /* the key is longer than KEY_BYTES_MAX */
    uint64_t keys;
    uint64_t live_bytes;
    /* What a compaction at the newest revision would discard. A deletion counts as a version. */
    uint64_t deleted_keys;
    uint64_t old_versions;
    uint64_t history_bytes;
};

/* A key's folder ends at the first slash after the prefix. A slash that directly follows the prefix
 * is skipped, so with an empty prefix /a/b is in the folder /a/. */
struct kv_usage_report {
    struct kv_usage total;    /* the sum of `folders`, `unlisted` and `direct` */
    struct kv_usage unlisted; /* the folders beyond the limit */
    struct kv_usage direct;   /* the keys in no folder */
    uint64_t unlisted_count;
    struct kv_usage *folders; /* both lists have the largest first, history included */
    size_t folder_count;
    struct kv_usage *keys;
    size_t key_count;
};

/* ---- Versions, leases and locks -------------------------------------------------------------- */

/* The origin of a revision, for display. */
struct kv_author {
    uint64_t at_ms; /* since 1970; 0: unknown */
    struct bytes user;
    struct bytes address;
    struct bytes message;
    const char *cause; /* used only when listing versions */
};

/* One version of a key. */
struct kv_revision {
    struct kv_item item; /* a deletion has only `key` and `mod_revision` */
    bool is_deletion;
    bool is_hidden; /* the value is hidden from the caller, and left empty */
    bool has_lease_ended;
    struct kv_author author;
};

struct kv_lease_ttl {
    int64_t id; /* 0: no lease */
    int64_t granted_s;
    int64_t remaining_s; /* -1: unknown, as on followers */
};

struct kv_lease_use {
    struct kv_lease_ttl lease;
    uint64_t key_count;
    struct bytes first_key;
};

/* A key in the queue of a lock. */
struct kv_contender {
    struct bytes key;
    struct bytes value;      /* the first bytes of the value */
    int64_t revision;        /* the revision that created the key */
    struct kv_author author; /* who created the key */
    struct kv_lease_ttl lease;
};

/* A lock or an election is a queue of keys NAME/LEASE, or a single key (lock_key.h). The oldest key
 * under NAME/ holds a queue's lock, even if it has another form: it blocks the others. */
struct kv_lock {
    struct bytes name;
    uint64_t held_at_ms; /* Unix time at which the holder acquired the lock; 0: unknown */
    bool is_single;
    bool is_held_longer; /* acquired before `held_at_ms`; the exact time is compacted */
    uint64_t waiter_count;
    struct kv_contender *queue; /* the holder, then the first waiters */
    size_t queue_count;
};

/* Whether the key holds a lock or waits for one, under a lease. */
bool kv_item_is_lock(const struct kv_item *item);

/* ---- Changes --------------------------------------------------------------------------------- */

enum kv_change_kind { KV_CHANGE_UPDATE, KV_CHANGE_CREATE, KV_CHANGE_DELETE };
/* "update", "create" or "delete". */
const char *kv_change_kind_text(enum kv_change_kind kind);

struct kv_listed_change {
    int64_t revision;
    enum kv_change_kind kind;
    struct bytes key;
    struct bytes value; /* both values are empty unless the inspection wants them */
    struct bytes previous_value;
    bool is_hidden; /* the values are wanted, but hidden from the caller, and left empty */
    struct kv_origin origin;
};

/* ---- Running an inspection ------------------------------------------------------------------- */

/* The result. The fields of other kinds are empty. */
struct kv_inspected {
    int64_t revision;
    bool has_more; /* the limit left rows out; for usage: the scan is partial */
    struct kv_usage_report usage;
    struct kv_lock *locks;
    size_t lock_count;
    struct kv_lease_use *leases; /* by ID */
    size_t lease_count;
    struct kv_revision *versions; /* the newest first */
    size_t version_count;
    const struct kv_span *readable; /* in order; an empty end is the end of all keys */
    size_t readable_count;
    const struct kv_span *writable; /* likewise */
    size_t writable_count;
    struct bytes *deleted_keys; /* in order */
    size_t deleted_count;
    struct bytes next_key; /* with `has_more`: the start of the next page of deleted keys */
    struct kv_listed_change *changes; /* the newest revision first */
    size_t change_count;
    struct kv_history_place next; /* with `has_more`: the start of the next page of changes */
    uint64_t rest_count;          /* changes of the last listed revision that did not fit */
    int64_t compacted_revision;   /* the changes up to this revision are gone; 0: none is */
};

struct kv_pin;

/* In place of kv_pin_read(). The response borrows from the pin. `check` is called every few
 * milliseconds, and a status other than STATUS_OK ends the scan. */
void kv_pin_inspect(struct kv_pin *pin, enum status (*check)(void *context), void *context,
                    struct kv_response *ret_response);

#endif
