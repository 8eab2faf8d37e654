/* The continuous backup as one more source beside data directories. It holds only committed
 * entries, and the lost members may have uploaded some that no survivor has. */
#include "recovery/internal.h"

#include <inttypes.h>

/* A store that is down must not prevent a recovery. */
enum status recovery__apply_backup(struct recovery *r) {
    struct backup_archive *backup = r->sources->backup;
    uint64_t cluster_id = r->result.info.cluster_id;
    if (!backup || cluster_id == 0)
        return STATUS_OK;
    if (backup_list(backup, cluster_id) != STATUS_OK) {
        recovery__warn(r, "cannot check BACKUP_URL for newer writes: %s", backup_problem(backup));
        return STATUS_OK;
    }
    raft_index before = recovery__meta(r)->applied_index;
    enum status status = backup_continue(backup, cluster_id, r->restore);
    if (status != STATUS_OK)
        return FAILURE(r->failure, status, "BACKUP_URL: %s. Unset it to recover without the backup",
                       backup_problem(backup));
    r->result.backup_entry_count = recovery__meta(r)->applied_index - before;
    return STATUS_OK;
}

enum status recovery__check_backup(struct recovery *r) {
    const struct backup_archive *backup = r->sources->backup;
    if (!backup)
        return STATUS_OK;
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
