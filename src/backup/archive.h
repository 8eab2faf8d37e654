/* A backup archive in a directory or an S3 bucket: what it can restore, and reading it. It holds
 * bases (snapshots) and segments (committed log entries), of one cluster or of several.
 * docs/internals/backup.md has the format; uploader.h writes it.
 *
 * An archive belongs to one thread. After a failure, backup_problem() says what is wrong. */
#ifndef PHALANX_BACKUP_ARCHIVE_H
#define PHALANX_BACKUP_ARCHIVE_H

#include "base/failure.h"
#include "node/node_lineage.h"
#include "store/restore.h"

#define BACKUP_URL_BYTES_MAX ((size_t)1024)

/* Borrowed for a call; NULL or empty: unset. The AWS_* variables come from the environment. */
struct backup_location {
    const char *url;
    const char *keys;       /* BACKUP_KEY */
    const char *key_file;   /* BACKUP_KEY_FILE */
    const char *sse;        /* BACKUP_S3_SSE */
    const char *kms_key_id; /* BACKUP_S3_KMS_KEY_ID */
};

struct backup_observer {
    void *context;
    void (*warn)(void *context, const char *text);
    void (*progress)(void *context, uint64_t done_bytes, uint64_t total_bytes);
};

struct backup_archive;

/* Validate the settings, without accessing the store or its credentials.
 * `observer` is copied, and may be NULL. */
enum status backup_open(const struct backup_location *location,
                        const struct backup_observer *observer, struct backup_archive **ret_archive,
                        struct failure *failure);
/* Reads the keys again. If they are invalid now, the earlier keys stay in use. */
void backup_refresh_keys(struct backup_archive *archive, const struct backup_location *location);
void backup_close(struct backup_archive *archive);
const char *backup_problem(const struct backup_archive *archive);

/* Whether the node of this data directory has seen a backup of its cluster at this URL; or at any
 * URL, if `archive` is NULL. */
bool backup_was_used_by(const struct backup_archive *archive, const char *data_dir,
                        uint64_t cluster_id);

/* If a key is set, treat unencrypted objects as corrupt: anybody with access to the store could
 * have written them. Without this call they cause a warning. */
void backup_refuse_plaintext(struct backup_archive *archive);

/* Check that the store can be used, and that a key decrypts the newest base. In a bucket, this
 * writes, reads, overwrites and deletes one object. A failed delete counts if `deletes` is set. */
enum status backup_check(struct backup_archive *archive, bool deletes);

/* List one cluster's objects, or all if `cluster_id` is 0. The functions below use the listing. */
enum status backup_list(struct backup_archive *archive, uint64_t cluster_id);

struct backup_point {
    raft_index index;
    int64_t revision;
    uint64_t at_ms; /* since 1970 */
};

/* A base and the segments that follow it without a gap. Each point in it can be restored. */
struct backup_span {
    uint64_t cluster_id;
    struct backup_point from;
    struct backup_point until;
    bool ends_at_gap; /* the cluster went on, but the next entry is missing */
};

/* Advance `span`, which starts as zeros, in the order of cluster and index. False: no more. */
bool backup_next_span(const struct backup_archive *archive, struct backup_span *span);

/* The cluster's highest index in any object; 0: it has none. */
raft_index backup_last_index(const struct backup_archive *archive, uint64_t cluster_id);

/* A listed cluster's label, from its newest readable manifest. STATUS_NOT_FOUND: it is not known,
 * as 2.2 stored none, or the key is missing. */
enum status backup_label(struct backup_archive *archive, uint64_t cluster_id,
                         char ret_label[NAME_BYTES_MAX]);

/* Describes a listed cluster from object names only: no heartbeat, and no label stored by 2.3. */
struct node_archived backup_describe(const struct backup_archive *archive, uint64_t cluster_id);

uint64_t backup_hash_label(const char *label);

struct backup_survey {
    const struct node_archived *clusters; /* valid until the next visit */
    size_t count;
    uint64_t cost;         /* relative listing cost: 1 for a small directory, more for a bucket */
    bool is_missing;       /* the directory does not exist: it is new, or not mounted */
    bool has_write_failed; /* backup_problem() is about a write */
    bool lacks_own_folder; /* no heartbeat was written, as its folder is missing */
};

/* Performs the lifecycle's `visit`. It reads even if a write has failed, so `ret_survey` is always
 * set, but may lack clusters after a failure. Discards the result of backup_list(). */
enum status backup_visit(struct backup_archive *archive, const struct node_visit *visit,
                         struct backup_survey *ret_survey);

/* Withdraws the listed seal of this rank. STATUS_NOT_FOUND: there is none. STATUS_PRECONDITION: the
 * archive holds the cluster that was restored with it. */
enum status backup_unseal(struct backup_archive *archive, uint64_t rank);

/* Lets a standby restore a listed cluster, until that cluster next writes to the archive. */
enum status backup_allow_failover(struct backup_archive *archive, uint64_t cluster_id);

struct backup_totals {
    uint64_t objects;
    uint64_t bytes;
    int64_t revision; /* the highest revision */
    uint64_t at_ms;   /* when that revision was written */
};
struct backup_totals backup_totals(const struct backup_archive *archive);

/* Read every object, replay every span and compare the state hashes. Each fault is a warning, and
 * the result is then STATUS_CORRUPT. Afterwards the spans leave out what is corrupt. */
enum status backup_verify(struct backup_archive *archive);

struct backup_history_query {
    struct bytes key;
    void (*visit)(void *context, const struct kv_event *event, const struct kv_origin *origin);
    void *context;
};

/* Visit each version and deletion of a key in the listed cluster, the oldest first.
 * STATUS_CORRUPT: some may be missing, and warnings have said why. */
enum status backup_history(struct backup_archive *archive,
                           const struct backup_history_query *query);

struct backup_target {
    uint64_t cluster_id;               /* 0: the archive's only cluster */
    int64_t revision;                  /* stop once this revision is reached; 0: not given */
    uint64_t at_ms;                    /* stop before the first later entry; 0: not given */
    struct store_directory *directory; /* NULL: build a scratch state */
    bool is_replacing;                 /* as store_restore_new_replacing() */
    const char *name;                  /* as for store_restore_new() */
};

/* Build the state at the target, or else the newest one. Never stops short silently. The caller
 * reads or installs `ret_restore`, and frees it. `ret_at_ms` is the time of its last entry. */
enum status backup_replay(struct backup_archive *archive, const struct backup_target *target,
                          struct store_restore **ret_restore, uint64_t *ret_at_ms);

/* The revocations, users and roles at the newest point of a cluster, and of those restored from
 * it. */
struct backup_decisions;

/* Call it before backup_replay(), as it uses the target's directory for space. What cannot be read
 * is a warning. `*decisions` starts as NULL, and the caller frees it even after a failure. */
enum status backup_decisions_read(struct backup_archive *archive,
                                  const struct backup_target *target,
                                  struct backup_decisions **decisions);
/* Adds the revocations to `restore`, and warns of each user and role that is rolled back. */
enum status backup_decisions_apply(struct backup_archive *archive,
                                   struct backup_decisions *decisions,
                                   struct store_restore *restore);
void backup_decisions_free(struct backup_decisions *decisions);

/* Apply the segments that follow the state in `restore`, as far as they lead. An unreadable one is
 * a warning: compare the state with backup_last_index() afterwards. `visit` sees each entry
 * first. STATUS_UNAVAILABLE: the store has failed, and `restore` can still be used. */
enum status backup_continue(struct backup_archive *archive, uint64_t cluster_id,
                            struct store_restore *restore, kv_entry_visit *visit, void *context);

#endif
