/* The marker files that versions up to 2.4 kept in place of the start-up record. */
#include "os/logger.h"
#include "recovery/internal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONVERTING "etcd-converting" /* a start began to convert member/ */
#define SUPERSEDED "etcd-superseded" /* the size and time of etcd's database at the conversion */
#define MEMBER "etcd-member"         /* the struct node_etcd_log that was converted */
#define FORCED "forced"              /* the last start had --force-new-cluster */
#define GIVEN_UP "given-up"
#define REJOINING "rejoining"
#define TEXT_BYTES_MAX ((size_t)96)

static const char *const markers[] = {CONVERTING, SUPERSEDED, MEMBER, FORCED, GIVEN_UP, REJOINING};

/* Version 2.1 could start in etcd's data directory without converting member/, and left no marker
 * of that. It created the lock file at its first start. If etcd's database is no newer than that
 * file, etcd has not run since, and the node's own data is the current one. */
static bool was_ignored(const char *directory, const struct stat *database) {
    char path[PATH_MAX];
    struct stat lock;
    if (!recovery__has(directory, "log") ||
        stat(recovery__join(directory, "lock", path), &lock) != 0 ||
        (database->st_mtime == lock.st_mtime ? database->st_mtim.tv_nsec > lock.st_mtim.tv_nsec
                                             : database->st_mtime > lock.st_mtime))
        return false;
    log_warn("the data of etcd in member/ is older than this node's, and is ignored",
             log_text("to_convert_it", "move everything else out of the data directory"));
    return true;
}

/* Tells whether etcd has run since the conversion, by the size and modification time that the
 * marker SUPERSEDED recorded for its database. */
static enum recovery_stamp compare_stamp(const char *directory, const struct node_record *record) {
    char path[PATH_MAX], text[TEXT_BYTES_MAX];
    struct stat database;
    long long bytes, written_at_s;
    bool is_old = record->fingerprint == 0 && record->names_hash == 0 && !record->is_converting;
    if (stat(recovery__join(directory, RECOVERY_ETCD_DATABASE, path), &database) != 0)
        return RECOVERY_STAMP_NONE;
    if (recovery__read_file(directory, SUPERSEDED, text, sizeof text) < 0)
        return is_old && was_ignored(directory, &database) ? RECOVERY_STAMP_SAME
                                                           : RECOVERY_STAMP_NONE;
    if (sscanf(text, "%lld %lld", &bytes, &written_at_s) != 2 || bytes != database.st_size)
        return RECOVERY_STAMP_NONE;
    /* If the record names the log that was converted, the caller compares that log instead, which
     * is more reliable. That is needless while proxy/ exists, because etcd cannot start then. */
    bool has_log = record->etcd.id != 0;
    if (written_at_s == database.st_mtime && (!has_log || recovery__has(directory, "proxy")))
        return RECOVERY_STAMP_SAME;
    return has_log ? RECOVERY_STAMP_NONE : RECOVERY_STAMP_SAME_SIZE;
}

bool recovery__read_markers(const char *directory, struct node_record *record,
                            enum recovery_stamp *ret_stamp) {
    char text[TEXT_BYTES_MAX];
    struct node_etcd_log log;
    if (recovery__read_file(directory, MEMBER, text, sizeof text) > 0 &&
        sscanf(text, RECOVERY_ETCD_LOG_FORMAT, &log.cluster_id, &log.id, &log.last_term,
               &log.last_index) == 4)
        record->etcd = log;
    if (recovery__has(directory, FORCED))
        record->obeyed_flags |= NODE_FLAG_FORCE_NEW_CLUSTER;
    if (recovery__has(directory, REJOINING))
        record->founding = NODE_FOUNDS_RESTORED;
    else if (recovery__has(directory, GIVEN_UP))
        record->founding = NODE_FOUNDS_NONE;
    record->is_converting |= recovery__has(directory, CONVERTING);
    *ret_stamp = compare_stamp(directory, record);
    for (size_t i = 0; i < sizeof markers / sizeof *markers; i++)
        if (recovery__has(directory, markers[i]))
            return true;
    return false;
}

static bool remove_marker(int folder, const char *name) {
    return unlinkat(folder, name, 0) == 0 ? fsync(folder) == 0 || errno == EINVAL : errno == ENOENT;
}

bool recovery__remove_markers(int folder) {
    for (size_t i = 0; i < sizeof markers / sizeof *markers; i++)
        if (!remove_marker(folder, markers[i]))
            return false;
    return true;
}
