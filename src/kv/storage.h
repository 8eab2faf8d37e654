/* What the state machine and the replica share with src/store. Part of kv.h. */
#ifndef PHALANX_KV_STORAGE_H
#define PHALANX_KV_STORAGE_H

#include "kv/request.h"
#include "node/node_key.h"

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
    uint64_t version_count; /* key versions, including old ones and tombstones */
    uint64_t deleted_count; /* keys that only old revisions have */
    uint64_t lease_count;
    uint32_t alarms; /* the kinds that are raised, as bits */
    /* Set if a flushed state also holds a part of the next entry, which is committed. Such a state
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

/* ---- What the replica and the stores share ------------------------------------------------- */

/* The identity of this node, and of this start. src/store keeps it with the log, and syncs it
 * before any other node sees it. */
struct kv_identity {
    uint64_t id;               /* digest of its public key (node_key.h); never 0 */
    struct node_secret secret; /* never leaves the data directory */
    uint64_t cluster_id;       /* 0 while unknown */
    char name[NAME_BYTES_MAX];
    uint64_t start_counter; /* numbers the starts from 1; valid once store_log_start() stored it */
    uint64_t start_nonce;   /* a random number chosen at each start */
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
    uint64_t large_bytes;      /* state only: space for values above about 2,000 bytes */
    uint64_t contiguous_bytes; /* state only: space at the end of the file, for any value size */
    uint64_t used_bytes;       /* state only: bytes in pages that hold records */
    uint64_t quota_bytes;      /* the limit for `used_bytes`; 0: none */
    uint64_t disk_bytes;       /* state only: its file plus the disk's free space; 0: unknown */
    uint64_t reserve_bytes;    /* state only: the part of that which is kept for a full disk */
    uint64_t free_page_bytes;  /* state only: the part of that in free pages of the file */
    /* The state estimates its fragmentation only from one of the two percentages below. */
    uint64_t fragmented_bytes; /* about how much of `used_bytes` a defragmentation would free */
    bool has_space_for_copy;   /* the disk can hold a defragmented copy without filling up */
};

#define KV_ROOM_NEAR_QUOTA_PERCENT 90
#define KV_ROOM_NEAR_DISK_PERCENT 33 /* of `disk_bytes` without the reserve */

#endif
