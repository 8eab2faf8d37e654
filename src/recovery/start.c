/* What a server rebuilds in its own data directory before it starts. Small files there keep it from
 * doing so twice:
 *
 *     etcd-converting  a start began to convert member/, and the next one may try again
 *     etcd-superseded  size and time of member/snap/db when Phalanx's data took its place
 *     etcd-member      the struct node_etcd_log that was converted, in hexadecimal numbers
 *     forced           the previous start had --force-new-cluster */
#include "os/logger.h"
#include "os/mapped_file.h"
#include "os/process.h"
#include "recovery/internal.h"
#include "store/survivor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONVERTING "etcd-converting"
#define SUPERSEDED "etcd-superseded"
#define MEMBER "etcd-member"
#define FORCED "forced"
#define ETCD_DATABASE "member/snap/db"
#define STAMP_BYTES ((size_t)48)
#define MEMBER_FORMAT "%" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 "\n"

/* ---- Marks --------------------------------------------------------------------------------- */

/* The name becomes durable when the stores are opened, which syncs the directory. */
static enum status put_mark(const char *directory, const char *name, const char *text) {
    char path[PATH_MAX];
    int fd =
        open(recovery__join(directory, name, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
    bool is_written = fd >= 0 && dprintf(fd, "%s", text) >= 0 && fsync(fd) == 0;
    enum status failed =
        !is_written && (errno == ENOSPC || errno == EDQUOT) ? STATUS_DISK_FULL : STATUS_IO;
    if (fd >= 0)
        (void)close(fd); /* it was synced */
    return is_written ? STATUS_OK : failed;
}

static enum status remove_mark(const char *directory, const char *name) {
    char path[PATH_MAX];
    return !recovery__has(directory, name) || unlink(recovery__join(directory, name, path)) == 0
               ? STATUS_OK
               : STATUS_IO;
}

static bool etcd_stamp(const char *directory, char ret_stamp[STAMP_BYTES]) {
    char path[PATH_MAX];
    struct stat info;
    if (stat(recovery__join(directory, ETCD_DATABASE, path), &info) != 0)
        return false;
    (void)snprintf(ret_stamp, STAMP_BYTES, "%lld %lld\n", (long long)info.st_size,
                   (long long)info.st_mtime);
    return true;
}

static bool is_superseded(const char *directory) {
    char path[PATH_MAX];
    char stamp[STAMP_BYTES];
    struct mapped_file mark = {0};
    bool is_same =
        etcd_stamp(directory, stamp) &&
        mapped_file_open(recovery__join(directory, SUPERSEDED, path), &mark) == STATUS_OK &&
        bytes_equal(mark.bytes, bytes_of_text(stamp));
    mapped_file_close(&mark);
    return is_same;
}

struct node_etcd_log recovery_converted_member(const char *directory) {
    char path[PATH_MAX];
    struct node_etcd_log m = {0};
    FILE *mark = fopen(recovery__join(directory, MEMBER, path), "re");
    bool is_read =
        mark && fscanf(mark, MEMBER_FORMAT, &m.cluster_id, &m.id, &m.last_term, &m.last_index) == 4;
    if (mark)
        (void)fclose(mark); /* only read from */
    return is_read ? m : (struct node_etcd_log){0};
}

static enum status put_stamp(const char *directory) {
    char stamp[STAMP_BYTES];
    return etcd_stamp(directory, stamp) && !is_superseded(directory)
               ? put_mark(directory, SUPERSEDED, stamp)
               : STATUS_OK;
}

enum status recovery__supersede_etcd(const char *directory, const struct node_etcd_log *member) {
    char text[2 * STAMP_BYTES];
    (void)snprintf(text, sizeof text, MEMBER_FORMAT, member->cluster_id, member->id,
                   member->last_term, member->last_index);
    enum status status =
        member->id != 0 ? put_mark(directory, MEMBER, text) : remove_mark(directory, MEMBER);
    return status == STATUS_OK ? put_stamp(directory) : status;
}

/* ---- Building in place --------------------------------------------------------------------- */

static void log_warning(void *context, const char *text) {
    (void)context;
    log_warn("rebuilding the data directory", log_text("warning", text));
}

static void log_progress(void *context, uint64_t done_bytes, uint64_t total_bytes) {
    (void)context;
    log_every(5000, LOG_LEVEL_INFO, "rebuilding the data directory",
              log_u64("done_bytes", done_bytes), log_u64("total_bytes", total_bytes));
}

/* The rebuilt node advertises its state, so that other restored nodes start no second cluster. */
static enum status rebuild(struct store_directory *directory,
                           const struct recovery_sources *sources, const char *name,
                           bool has_served, struct failure *failure) {
    bool is_forced = sources->accepts_minority;
    bool is_bumped = is_forced && has_served;
    const struct recovery_target target = {
        .directory = directory,
        .name = name,
        .bump = is_bumped ? RECOVERY_BUMP_SAFE : 0,
        .role = is_bumped ? STORE_RESTORE_RELATED : STORE_RESTORE_SHARED,
    };
    struct recovery_result result;
    enum status status = recovery_build(sources, &target, &result, failure);
    if (status == STATUS_OK)
        log_warn(is_forced ? "forced a new cluster: start the other members with --rejoin"
                           : "converted the data of etcd",
                 log_u64("keys", result.info.meta.key_count),
                 log_i64("old_revision", result.info.meta.revision),
                 log_i64("revision", result.info.meta.revision + result.bump),
                 log_text("old_data", *result.aside ? result.aside : "member"));
    return status;
}

/* ---- Data of etcd -------------------------------------------------------------------------- */

/* A node that has set its data aside joins its cluster again, and must not go back to etcd's. */
static bool has_own_data(const char *directory) {
    bool has_data = recovery__has(directory, "log");
    DIR *listing = opendir(directory);
    for (struct dirent *entry; listing && (entry = readdir(listing)) != NULL;)
        has_data |= strncmp(entry->d_name, "aside-", strlen("aside-")) == 0;
    if (listing)
        (void)closedir(listing); /* only read from */
    return has_data;
}

/* Version 2.1 ignored member/ and left no mark. The lock file dates from Phalanx's first start. */
static bool etcd_came_first(const char *directory) {
    char path[PATH_MAX];
    struct stat database, lock;
    return !recovery__has(directory, SUPERSEDED) &&
           stat(recovery__join(directory, ETCD_DATABASE, path), &database) == 0 &&
           stat(recovery__join(directory, "lock", path), &lock) == 0 &&
           (database.st_mtime == lock.st_mtime ? database.st_mtim.tv_nsec <= lock.st_mtim.tv_nsec
                                               : database.st_mtime < lock.st_mtime);
}

/* The index of the node's state if its log has no entry: 0 if it is blank. Otherwise UINT64_MAX. */
static raft_index unused_index(const char *directory) {
    struct store_survivor *survivor;
    enum status status = store_survivor_open(directory, true, &survivor);
    const struct store_survivor_info *info = store_survivor_info(survivor);
    bool is_unused = status == STATUS_OK && !info->is_log_corrupt &&
                     (info->last_index < info->first_index || info->last_index == 0);
    raft_index index = status == STATUS_NOT_FOUND ? 0 : is_unused ? info->last_index : UINT64_MAX;
    store_survivor_close(survivor);
    return index;
}

/* If etcd's log has changed, the conversion is stale, and is set aside unless a cluster has used
 * it. Otherwise the node keeps its state. A forced start converts again, to bump the revision. */
static enum status review_conversion(struct store_directory *directory,
                                     const struct recovery_sources *sources,
                                     struct failure *failure) {
    const char *path = store_directory_path(directory);
    const struct node_etcd_log then = recovery_converted_member(path);
    struct recovery r = {.sources = sources, .failure = failure, .result.etcd_member = then};
    char aside[STORE_ASIDE_NAME_BYTES] = "";
    if (then.id == 0 || !has_own_data(path))
        return STATUS_OK;
    bool was_kept_out = is_superseded(path) && recovery__has(path, "proxy");
    enum status status = was_kept_out ? STATUS_OK : recovery__identify_etcd(&r);
    bool is_stale = memcmp(&then, &r.result.etcd_member, sizeof then) != 0;
    if (status == STATUS_OK && !is_stale)
        status = put_stamp(path);
    if (status != STATUS_OK || !(is_stale || sources->accepts_minority))
        return status;
    raft_index index = unused_index(path);
    if (index != then.last_index && !(is_stale && index == 0))
        return STATUS_OK;
    status = put_mark(path, CONVERTING, "");
    if (status == STATUS_OK)
        status = store_directory_set_aside(directory, aside);
    log_warn("the data of etcd is converted again", log_text("earlier_conversion", aside));
    return status == STATUS_OK ? store_directory_regain(directory) : status;
}

static enum status convert_etcd(struct store_directory *directory, struct recovery_sources sources,
                                struct failure *failure) {
    const char *path = store_directory_path(directory);
    char member[PATH_MAX];
    if (access(recovery__join(path, ETCD_DATABASE, member), F_OK) != 0)
        return errno == EACCES ? FAILURE(failure, STATUS_IO, "%s: %s", member, strerror(errno))
                               : STATUS_OK;
    const char *source = recovery__join(path, "member", member);
    sources.paths = &source;
    sources.is_in_place = true;
    enum status status = review_conversion(directory, &sources, failure);
    if (status != STATUS_OK)
        return status;
    bool is_resumed = recovery__has(path, CONVERTING) && !recovery__has(path, "log");
    bool has_data = !is_resumed && has_own_data(path);
    if (has_data && etcd_came_first(path))
        log_warn("the data of etcd in member/ is older than this node's, and is ignored",
                 log_text("to_convert_it", "move everything else out of the data directory"));
    else if (has_data && !is_superseded(path))
        return FAILURE(failure, STATUS_PRECONDITION,
                       "%s holds data of Phalanx, and other data of etcd in member/. Move member/ "
                       "away to serve the former, or everything else to convert the latter",
                       path);
    /* store_log_open() refuses a restore that an operator began, from whatever source. */
    if (has_data || (recovery__has(path, "restore") && !is_resumed))
        return remove_mark(path, CONVERTING);
    status = put_mark(path, CONVERTING, "");
    if (status == STATUS_OK)
        status = rebuild(directory, &sources, NULL, true, failure);
    return status == STATUS_OK ? remove_mark(path, CONVERTING) : status;
}

/* A refused conversion leaves an empty restore/. store_log_open() reports it if rmdir() fails. */
static enum status ignore_etcd(const char *directory) {
    char path[PATH_MAX];
    if (recovery__has(directory, CONVERTING))
        (void)rmdir(recovery__join(directory, "restore", path));
    return recovery__supersede_etcd(directory, &(struct node_etcd_log){0});
}

/* ---- --force-new-cluster ------------------------------------------------------------------- */

static enum status force_new_cluster(struct store_directory *directory,
                                     struct recovery_sources sources, struct failure *failure) {
    const char *path = store_directory_path(directory);
    struct store_survivor *survivor;
    enum status status = store_survivor_open(path, true, &survivor);
    const struct store_survivor_info info = *store_survivor_info(survivor);
    store_survivor_close(survivor);
    bool is_alone = info.configuration.count == 1 && info.configuration.members[0].id == info.id &&
                    (info.last_index < info.first_index || !recovery__has(path, MEMBER));
    if (status == STATUS_NOT_FOUND || (is_alone && !info.is_version_1 && !info.is_log_corrupt))
        return STATUS_OK;
    bool has_served = info.cluster_id != 0 || info.is_version_1 || recovery__has(path, MEMBER);
    sources.paths = &path;
    sources.wal_dir = NULL;
    if (!recovery__has(path, FORCED))
        return rebuild(directory, &sources, info.name, has_served, failure);
    log_warn("--force-new-cluster is ignored, because the previous start had it too",
             log_text("to_force_again", "remove the file `" FORCED "` from the data directory"));
    return STATUS_OK;
}

enum status recovery_at_start(struct store_directory *directory, enum recovery_wish wish,
                              const char *wal_dir, struct failure *failure) {
    const char *path = store_directory_path(directory);
    bool forces_new_cluster = wish == RECOVERY_FORCE;
    const struct recovery_sources sources = {.count = 1,
                                             .wal_dir = wal_dir,
                                             .accepts_minority = forces_new_cluster,
                                             .warn = log_warning,
                                             .progress = log_progress};
    enum status status = store_restore_resume(directory);
    if (status == STATUS_OK)
        status =
            wish == RECOVERY_REJOIN ? ignore_etcd(path) : convert_etcd(directory, sources, failure);
    if (status == STATUS_OK && forces_new_cluster)
        status = force_new_cluster(directory, sources, failure);
    if (status == STATUS_OK && !process_is_started_again()) /* a self-restart drops the flag */
        status = forces_new_cluster ? put_mark(path, FORCED, "") : remove_mark(path, FORCED);
    return status;
}

enum status recovery_check_format(struct store_directory *directory, struct failure *failure) {
    const char *path = store_directory_path(directory);
    switch (store_directory_format(directory)) {
    case STORE_FORMAT_NONE:
    case STORE_FORMAT_CURRENT: break;
    case STORE_FORMAT_1:
        return FAILURE(failure, STATUS_UNSUPPORTED,
                       "version 1.0 wrote this directory. Stop all members, then migrate it: "
                       "phalanx snapshot restore %s -data-dir %s",
                       path, path);
    case STORE_FORMAT_UNKNOWN:
        return FAILURE(failure, STATUS_UNSUPPORTED, "a newer version wrote this directory");
    }
    return STATUS_OK;
}
