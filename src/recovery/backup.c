/* The continuous backup as one more source beside data directories. It holds only committed
 * entries, and the lost members may have uploaded some that no survivor has. */
#include "recovery/internal.h"
#include "store/survivor.h"

#include <inttypes.h>
#include <stdlib.h>

struct merge {
    struct recovery *recovery;
    struct store_survivor *survivor;
    const struct raft_entry *archived; /* the backup entry that is being compared */
    raft_index conflict_index;         /* the first entry in which the log differs; 0: none */
    bool is_same_term;                 /* log and backup have the same term at conflict_index */
    bool is_store_down;
};

static bool is_set_aside(const char *path) {
    char resolved[PATH_MAX];
    return realpath(path, resolved) &&
           strncmp(strrchr(resolved, '/'), "/aside-", strlen("/aside-")) == 0;
}

/* Only the backup has the writes that the lost members acknowledged without these sources. A member
 * may have been down since before the first upload, so the host's settings count too. They say
 * nothing about data that was set aside. */
static bool needs_backup(const struct recovery *r) {
    for (size_t i = 0; i < r->sources->count && !r->result.is_complete; i++) {
        const char *path = r->sources->paths[i];
        if (backup_was_used_by(NULL, path, r->result.info.cluster_id) ||
            (r->sources->is_backup_optional && !is_set_aside(path)))
            return true;
    }
    return false;
}

/* Turns the failure into a warning. */
static enum status go_on(struct recovery *r) {
    recovery__warn(r, "%s", r->failure->text);
    *r->failure->text = '\0';
    return STATUS_OK;
}

static enum status do_without(struct recovery *r) {
    failure_print(r->failure, "cannot check BACKUP_URL for newer writes: %s",
                  backup_problem(r->sources->backup));
    if (r->sources->is_backup_optional && !needs_backup(r))
        return go_on(r);
    return recovery__loss(r, STATUS_UNAVAILABLE, false, "Try again when the store works");
}

enum status recovery__check_missing_backup(struct recovery *r) {
    if (needs_backup(r)) {
        failure_print(r->failure, "this cluster had a continuous backup, which may have newer "
                                  "writes, but no usable BACKUP_URL is set here");
        return recovery__loss(r, STATUS_PRECONDITION, false,
                              "Add -backup URL, or -backup none if the backup is gone");
    }
    if (!r->result.is_complete)
        recovery__warn(r, "no backup is read, because no usable BACKUP_URL is set");
    return STATUS_OK;
}

/* If the node has used this URL, its archive is gone or not mounted, and may have newer writes. */
static enum status do_without_cluster(struct recovery *r) {
    uint64_t cluster_id = r->result.info.cluster_id;
    failure_print(r->failure, "BACKUP_URL has no backup of cluster %016" PRIx64 ": check the URL",
                  cluster_id);
    if (r->sources->is_backup_optional && !needs_backup(r))
        return go_on(r);
    if (backup_was_used_by(r->sources->backup, r->result.path, cluster_id))
        return recovery__loss(r, STATUS_UNAVAILABLE, false, "Check that it is mounted");
    if (!r->result.is_complete)
        return recovery__loss(
            r, STATUS_PRECONDITION, false,
            "Give the URL that the cluster used, or -backup none if it had no backup");
    return go_on(r);
}

static enum status compare_logged(void *context, const struct raft_entry *logged) {
    struct merge *merge = context;
    merge->is_same_term = logged->term == merge->archived->term;
    if (!merge->is_same_term || !bytes_equal(logged->payload, merge->archived->payload))
        merge->conflict_index = logged->index;
    return STATUS_STALE;
}

static enum status compare_archived(void *context, const struct raft_entry *archived) {
    struct merge *merge = context;
    merge->recovery->result.backup_entry_count++;
    merge->archived = archived;
    if (merge->conflict_index != 0)
        return STATUS_OK;
    enum status status =
        store_survivor_entries(merge->survivor, archived->index, compare_logged, merge);
    return status == STATUS_STALE ? STATUS_OK : status;
}

static enum status apply_backup(struct merge *merge) {
    struct recovery *r = merge->recovery;
    struct backup_archive *backup = r->sources->backup;
    enum status status =
        backup_continue(backup, r->result.info.cluster_id, r->restore, compare_archived, merge);
    merge->is_store_down = status == STATUS_UNAVAILABLE;
    if (merge->is_store_down)
        return do_without(r);
    if (status != STATUS_OK)
        return FAILURE(r->failure, status,
                       "BACKUP_URL: %s. To recover without it, add -backup none",
                       backup_problem(backup));
    return STATUS_OK;
}

/* Discards a log's conflicting end if it is a deposed leader's: the backup has a higher term, and
 * the logs are not a quorum's. Otherwise the log and the backup are two different histories. */
static enum status discard_log(const struct merge *merge) {
    struct recovery *r = merge->recovery;
    const struct store_survivor_info *log = store_survivor_info(merge->survivor);
    bool is_uncommitted = !merge->is_same_term && !r->result.is_complete &&
                          log->last_term < recovery__meta(r)->applied_term;
    failure_print(r->failure, "%s: the backup replaces the last %" PRIu64 " log entries, %s",
                  r->result.path, log->last_index + 1 - merge->conflict_index,
                  is_uncommitted
                      ? "which were never acknowledged, unless the disks were rolled back"
                      : "which belong to another history and may be acknowledged writes");
    return recovery__loss(r, STATUS_PRECONDITION, is_uncommitted, "Add -backup none to keep them");
}

static enum status check_end(struct recovery *r) {
    const struct backup_archive *backup = r->sources->backup;
    int64_t revision = backup_totals(backup).revision;
    if (backup_last_index(backup, r->result.info.cluster_id) <= recovery__meta(r)->applied_index &&
        revision <= recovery__meta(r)->revision)
        return STATUS_OK;
    failure_print(r->failure,
                  "the backup reaches further, to revision %" PRId64
                  ", but no readable segment continues this data",
                  revision);
    return recovery__loss(r, STATUS_PRECONDITION, false, "Use `phalanx backup restore`");
}

enum status recovery__apply_with_backup(struct recovery *r, struct store_survivor *survivor) {
    struct merge merge = {.recovery = r, .survivor = survivor};
    bool is_listed = backup_list(r->sources->backup, r->result.info.cluster_id) == STATUS_OK;
    if (!is_listed || r->result.info.cluster_id == 0 ||
        backup_totals(r->sources->backup).objects == 0) {
        enum status status = is_listed ? do_without_cluster(r) : do_without(r);
        return status == STATUS_OK ? recovery__apply_log(r, survivor) : status;
    }
    enum status status = apply_backup(&merge);
    if (status == STATUS_OK)
        status = merge.conflict_index != 0 ? discard_log(&merge) : recovery__apply_log(r, survivor);
    if (status == STATUS_OK && !merge.is_store_down) /* the log may have filled a gap */
        status = apply_backup(&merge);
    return status == STATUS_OK ? check_end(r) : status;
}
