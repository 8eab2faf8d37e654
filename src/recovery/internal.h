/* What the files of this module share. */
#ifndef PHALANX_RECOVERY_INTERNAL_H
#define PHALANX_RECOVERY_INTERNAL_H

#include "recovery/recovery.h"

#include <limits.h>
#include <sys/types.h>

/* One reading of the sources. */
struct recovery {
    const struct recovery_sources *sources;
    const char *target_path; /* locked by this process; NULL: there is no target */
    struct store_restore *restore;
    struct recovery_result result;
    struct failure *failure;
    uint64_t done_bytes;
    uint64_t total_bytes;
};

/* Each function loads the base state into r->restore and applies the log, if there is one. */
enum status recovery__read_snapshot(struct recovery *r);
enum status recovery__read_survivors(struct recovery *r);
enum status recovery__read_etcd(struct recovery *r);

/* Sets only result.etcd_member, and result.is_complete unless the one source is a snapshot. */
enum status recovery__identify_etcd(struct recovery *r);

static inline const struct kv_meta *recovery__meta(const struct recovery *r) {
    return kv_machine_meta(store_restore_machine(r->restore));
}

/* Apply the rest of a survivor's log: alone, or together with `sources->backup`. */
struct store_survivor;
enum status recovery__apply_log(struct recovery *r, struct store_survivor *survivor);
enum status recovery__apply_with_backup(struct recovery *r, struct store_survivor *survivor);

/* For sources that come without a backup: fails if theirs may have newer writes. */
enum status recovery__check_missing_backup(struct recovery *r);

/* Sets result.bump. If the revision would fall, it warns of an operator's choice, or else fails. */
enum status recovery__choose_bump(struct recovery *r, const struct recovery_target *target);

/* ---- Reporting (report.c) ------------------------------------------------------------------ */

/* A kv_sink that counts progress. */
enum status recovery__progress(void *recovery, struct bytes done);

__attribute__((format(printf, 2, 3))) void recovery__warn(const struct recovery *r,
                                                          const char *format, ...);

/* Put `path` in front of the failure's text, if it has one. Returns `status`. */
static inline enum status recovery__blame(struct recovery *r, const char *path,
                                          enum status status) {
    if (status != STATUS_OK && *r->failure->text)
        failure_print(r->failure, "%s: %s", path, r->failure->text);
    return status;
}

/* The failure's text describes a possible loss. Make it a warning if the loss is accepted, by
 * `is_accepted` or by the operator. Otherwise add the way out and return `status`. */
enum status recovery__loss(struct recovery *r, enum status status, bool is_accepted,
                           const char *way_out);

/* Every acknowledged write is on a majority, so half of the voters have each of them. */
enum status recovery__check_quorum(struct recovery *r, size_t given, size_t voters);

/* Raft's order of logs: the newest one has every committed entry that any other has. */
static inline bool recovery__is_newer(raft_term term, raft_index index, raft_term other_term,
                                      raft_index other_index) {
    return term > other_term || (term == other_term && index > other_index);
}

/* ---- Paths (paths.c) ----------------------------------------------------------------------- */

/* `<folder>/<name>` in `ret_path`, which is returned. It is empty if that would be too long. */
const char *recovery__join(const char *folder, const char *name, char ret_path[PATH_MAX]);
bool recovery__has(const char *folder, const char *name);
/* Reads the beginning of a file, and appends a zero. Returns its length, or -1 with errno. */
ssize_t recovery__read_file(const char *folder, const char *name, char *buffer, size_t capacity);
bool recovery__is_same_file(const char *path, const char *other);

/* etcd's folder member/, given the data directory, that folder, or the database in it. */
bool recovery__find_member(const char *path, char ret_member[PATH_MAX]);

enum status recovery__kind_of(const char *path, enum recovery_kind *ret_kind,
                              struct failure *failure);

/* ---- A server's directory (survey.c, record.c, markers.c) ------------------------------------ */

#define RECOVERY_ETCD_DATABASE "member/snap/db"
#define RECOVERY_ETCD_LOG_FORMAT "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64

/* Identifies member/ by its contents. 0: it has no readable database, and errno says why. */
uint64_t recovery__fingerprint(const char *directory);
void recovery__mark_converted(const char *directory);
bool recovery__is_blank(const char *directory);
/* The highest N of the folders aside-N; 0: none. */
unsigned recovery__last_aside(const char *directory);

/* Records that the data which an operator restores takes the place of member/. */
enum status recovery__supersede_etcd(const char *directory, struct failure *failure);

enum status recovery__read_record(const char *directory, struct node_record *record,
                                  struct failure *failure);

/* What an older version's marker says about etcd's database. */
enum recovery_stamp {
    RECOVERY_STAMP_NONE,
    RECOVERY_STAMP_SAME,
    RECOVERY_STAMP_SAME_SIZE, /* with another time, as after `cp -r` */
};

/* Adds the marker files of an older version to `record`. False: none has to be removed. */
bool recovery__read_markers(const char *directory, struct node_record *record,
                            enum recovery_stamp *ret_stamp);
bool recovery__remove_markers(int folder);

#endif
