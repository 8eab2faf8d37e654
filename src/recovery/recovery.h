/* Builds a new cluster from what is left of another one, offline. The sources are one snapshot
 * file, or the data directories of stopped members; each of Phalanx (since 1.0) or of etcd (3.4 to
 * 3.7). This module chooses what to read and judges whether anything may be missing. The builder
 * (store/restore.h) does the writing. Sources are never changed.
 *
 * The rule: either the history continues exactly, or the revision jumps and every watcher is told.
 *
 * After a failure, `failure` says what is wrong and what to do. */
#ifndef PHALANX_RECOVERY_H
#define PHALANX_RECOVERY_H

#include "backup/archive.h"
#include "base/failure.h"
#include "node/node_startup.h"
#include "store/restore.h"

struct recovery_sources {
    const char *const *paths; /* a snapshot of Phalanx may be a pipe, or "-" for standard input */
    size_t count;
    const char *wal_dir;    /* etcd's --wal-dir, for one source; NULL: member/wal */
    bool accepts_minority;  /* warn if acknowledged writes may be in files that are not given */
    bool accepts_loss;      /* the same, and also if a log is corrupt or etcd reported corruption */
    bool ignores_passwords; /* do not refuse hashes that cannot be used */
    bool is_in_place;       /* converts one etcd member; the converted members reconcile later */
    uint64_t quota_bytes;   /* in place: the limit of the state; 0: none */
    uint64_t reserve_bytes; /* in place: what the stores preallocate when they open */
    struct backup_archive *backup; /* adds its entries to data directories; NULL: none */
    bool wants_backup; /* without the backup that a minority's cluster had, writes count as lost */
    bool is_backup_optional; /* the host names a backup: only a minority fails without it */
    void *context;
    void (*warn)(void *context, const char *text); /* may be NULL */
    void (*progress)(void *context, uint64_t done_bytes,
                     uint64_t total_bytes); /* total 0: unknown */
};

enum recovery_kind {
    RECOVERY_SNAPSHOT,
    RECOVERY_DIRECTORY,
    RECOVERY_ETCD_SNAPSHOT,
    RECOVERY_ETCD_DIRECTORY,
};

struct recovery_result {
    enum recovery_kind kind;
    const char *path; /* the source with the newest data */
    /* For a RECOVERY_SNAPSHOT, the file's metadata. Otherwise this describes the state that was
     * read, with version 0. Neither includes the revision bump. */
    struct store_snapshot_info info;
    uint64_t entry_count;        /* applied from a log */
    uint64_t backup_entry_count; /* applied from the backup */
    size_t user_count;
    size_t role_count;
    bool is_complete;       /* the sources hold every write that their cluster acknowledged */
    uint64_t written_at_ms; /* when the source was last written; 0: unknown */
    int64_t bump;           /* added to the revision */
    struct node_etcd_log etcd_member;
    char aside[STORE_ASIDE_NAME_BYTES]; /* the folder with the data that was replaced, or empty */
};

/* Check the sources completely and describe them. */
enum status recovery_inspect(const struct recovery_sources *sources,
                             struct recovery_result *ret_result, struct failure *failure);

/* Read the sources into a scratch state, which the caller reads and frees. */
enum status recovery_read(const struct recovery_sources *sources,
                          struct store_restore **ret_scratch, struct recovery_result *ret_result,
                          struct failure *failure);

/* As recovery_target.bump, selects a bump past every revision that a client may have seen. */
#define RECOVERY_BUMP_SAFE ((int64_t)-1)
/* The same, with STORE_RESTORE_RELATED, unless the sources hold every acknowledged write. */
#define RECOVERY_BUMP_IF_INCOMPLETE ((int64_t)-2)

/* The bump that raises `revision` above any that a cluster listed in `archive` can have reached. */
int64_t recovery_backup_bump(const struct backup_archive *archive, int64_t revision);

/* Like recovery_backup_bump() for `sources->backup`, and also above the revisions of the old data
 * in `directory`, which the caller has locked. */
int64_t recovery_replacing_bump(const struct recovery_sources *sources, const char *directory,
                                int64_t revision);

/* Adds to `restore` the revocations of the old data in `directory` and in its folders aside-N. Call
 * it after the bump, with the directory locked. Old data that cannot be read is a warning. */
enum status recovery_keep_revocations(const struct recovery_sources *sources, const char *directory,
                                      struct store_restore *restore, enum store_restore_role role);

struct recovery_target {
    /* Holds no data, or is one of the sources, or is a blank node with a source in aside-N. Any
     * stores in it are set aside. */
    struct store_directory *directory;
    const char *name; /* NULL: the first start names the node */
    int64_t bump;     /* 0: none */
    enum store_restore_role role;
    bool is_starting;  /* a server rebuilds its own directory, and keeps the record itself */
    bool is_replacing; /* the directory may hold any data, which is set aside */
};

/* Before a restore is installed: records that any data of etcd in the directory is older. */
enum status recovery_supersede_etcd(struct store_directory *directory, struct failure *failure);

/* Make the target a node of a new cluster, completely or not at all. */
enum status recovery_build(const struct recovery_sources *sources,
                           const struct recovery_target *target, struct recovery_result *ret_result,
                           struct failure *failure);

/* ---- For a server, which has locked the directory -------------------------------------------- */

/* Describes the directory, and replaces the marker files of older versions by the start-up record.
 * `wal_dir` is etcd's --wal-dir, or NULL. `flags` are the enum node_flag bits of this start. */
enum status recovery_survey(const char *directory, const char *wal_dir, unsigned flags,
                            struct node_directory *ret_found, struct failure *failure);

/* Replaces the start-up record, atomically and durably. STATUS_DISK_FULL, STATUS_IO. */
enum status recovery_write_record(const char *directory, const struct node_record *record);

/* The number of the newest folder aside-N that holds data, if a cluster has used it; or 0. */
unsigned recovery_newest_aside(const char *directory);

/* Converts member/, and sets any stores aside once that has succeeded. `options` needs no paths or
 * callbacks. With `accepts_minority`, the result is a cluster of one with a bumped revision. */
enum status recovery_convert(struct store_directory *directory, struct recovery_sources options,
                             struct node_etcd_log *ret_log, uint64_t *ret_fingerprint,
                             struct failure *failure);

/* Rebuilds the stores as a cluster of one. Bumps the revision if a cluster has served the data, as
 * etcd has if the data `is_converted`. */
enum status recovery_force(struct store_directory *directory, bool is_converted,
                           struct failure *failure);

/* STATUS_UNSUPPORTED: another version wrote the directory, which is left unchanged. */
enum status recovery_check_format(struct store_directory *directory, struct failure *failure);

#endif
