/* Finds out what a server's own data directory holds. The lifecycle decides what follows. */
#include "base/mix.h"
#include "recovery/internal.h"
#include "store/survivor.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Two restores of one snapshot may be equal byte for byte. This empty file tells them apart. */
#define CONVERTED "converted"

/* The meta pages of etcd's database, which change whenever etcd starts. */
#define FINGERPRINT_BYTES (8 * KIB)

/* ---- member/ --------------------------------------------------------------------------------- */

uint64_t recovery__fingerprint(const char *directory) {
    char head[FINGERPRINT_BYTES];
    ssize_t len = recovery__read_file(directory, RECOVERY_ETCD_DATABASE, head, sizeof head);
    if (len < 0)
        return 0;
    uint64_t seed = MIX_FNV_BASIS + recovery__has(directory, "member/" CONVERTED);
    return mix_fnv(seed, bytes_of((const uint8_t *)head, (size_t)len)) | 1;
}

/* member/ may be read-only. The fingerprint then lacks the mark, and still fits. */
void recovery__mark_converted(const char *directory) {
    char path[PATH_MAX];
    int folder = open(recovery__join(directory, "member", path), O_RDONLY | O_CLOEXEC);
    if (folder < 0)
        return;
    int fd = openat(folder, CONVERTED, O_WRONLY | O_CREAT | O_CLOEXEC, 0640);
    if (fd >= 0 && close(fd) == 0)
        (void)fsync(folder); /* if the disk fails, so does the write of the record */
    (void)close(folder);
}

/* Reads etcd's log, which stays the same if etcd has started without a quorum. */
static enum node_member_folder compare_member(const char *directory, const char *wal_dir,
                                              const struct node_etcd_log *converted,
                                              enum recovery_stamp stamp) {
    char member[PATH_MAX];
    const char *path = recovery__join(directory, "member", member);
    const struct recovery_sources sources = {.paths = &path, .count = 1, .wal_dir = wal_dir};
    struct failure ignored = {0};
    struct recovery r = {.sources = &sources, .failure = &ignored};
    bool is_readable = recovery__identify_etcd(&r) == STATUS_OK;
    bool is_snapshot = is_readable && !r.result.is_complete;
    if (stamp == RECOVERY_STAMP_SAME) {
        if (is_snapshot)
            recovery__mark_converted(directory);
        return NODE_MEMBER_KNOWN;
    }
    if (is_snapshot)
        return stamp == RECOVERY_STAMP_NONE && !recovery__has(member, CONVERTED)
                   ? NODE_MEMBER_RESTORED
                   : NODE_MEMBER_OTHER;
    bool is_same = converted->id != 0
                       ? memcmp(converted, &r.result.etcd_member, sizeof *converted) == 0
                       : stamp == RECOVERY_STAMP_SAME_SIZE && recovery__has(directory, "proxy");
    return is_readable && is_same ? NODE_MEMBER_KNOWN : NODE_MEMBER_OTHER;
}

static bool has_file(const char *directory, const char *name) {
    char path[PATH_MAX];
    struct stat info;
    return stat(recovery__join(directory, name, path), &info) == 0 && S_ISREG(info.st_mode);
}

static enum node_member_folder find_member(const char *directory, const char *wal_dir,
                                           const struct node_directory *d,
                                           enum recovery_stamp stamp) {
    if (d->fingerprint == 0)
        return has_file(directory, "member") || has_file(directory, "member/snap")
                   ? NODE_MEMBER_GUARD
                   : NODE_MEMBER_ABSENT;
    bool may_have_run = d->record.etcd.id != 0 && !recovery__has(directory, "proxy");
    if (d->fingerprint == d->record.fingerprint && !may_have_run)
        return NODE_MEMBER_KNOWN;
    return d->has_stores || d->has_aside
               ? compare_member(directory, wal_dir, &d->record.etcd, stamp)
               : NODE_MEMBER_OTHER;
}

/* ---- The stores ------------------------------------------------------------------------------ */

struct listing {
    unsigned last_aside; /* 0: none */
    bool has_state;
};

static struct listing list(const char *directory) {
    struct listing found = {0};
    unsigned number;
    DIR *entries = opendir(directory);
    for (struct dirent *entry; entries && (entry = readdir(entries)) != NULL;) {
        found.has_state |= strncmp(entry->d_name, "state", strlen("state")) == 0;
        if (sscanf(entry->d_name, "aside-%4u", &number) == 1 && number > found.last_aside)
            found.last_aside = number;
    }
    if (entries)
        (void)closedir(entries); /* only read from */
    return found;
}

unsigned recovery__last_aside(const char *directory) {
    return list(directory).last_aside;
}

/* Returns whether a cluster may have used the log. */
static bool read_log(const char *directory, struct node_directory *d) {
    struct store_survivor *survivor;
    enum status status = store_survivor_open(directory, true, &survivor);
    const struct store_survivor_info *info = store_survivor_info(survivor);
    if (status == STATUS_OK && !info->is_log_corrupt && !info->is_version_1) {
        d->last_index = info->last_index;
        d->has_entries = info->last_index > 0 && info->last_index >= info->first_index;
        d->is_sole_member =
            info->configuration.count == 1 && info->configuration.members[0].id == info->id;
    } else if (status != STATUS_NOT_FOUND ||
               (list(directory).has_state && !d->has_unfinished_restore)) {
        d->last_index = UINT64_MAX;
        d->has_entries = true;
    }
    bool is_used = d->has_entries || info->configuration.count > 1;
    store_survivor_close(survivor);
    return is_used;
}

bool recovery__is_blank(const char *directory) {
    struct node_directory d = {0};
    read_log(directory, &d);
    return d.last_index == 0;
}

unsigned recovery_newest_aside(const char *directory) {
    char path[PATH_MAX];
    for (unsigned number = list(directory).last_aside; number > 0; number--) {
        (void)snprintf(path, sizeof path, "%s/aside-%u", directory, number);
        struct node_directory d = {0};
        bool is_used = recovery__has(path, "log") && read_log(path, &d);
        if (d.last_index > 0)
            return is_used ? number : 0;
    }
    return 0;
}

/* ---- The directory --------------------------------------------------------------------------- */

enum status recovery_survey(const char *directory, const char *wal_dir, unsigned flags,
                            struct node_directory *ret_found, struct failure *failure) {
    char path[PATH_MAX];
    unsigned last_aside = list(directory).last_aside;
    (void)snprintf(path, sizeof path, "aside-%u.part", last_aside);
    struct node_directory d = {.has_stores = recovery__has(directory, "log"),
                               .has_aside = last_aside > 0,
                               .has_unfinished_aside = recovery__has(directory, path)};
    d.fingerprint = recovery__fingerprint(directory);
    if (d.fingerprint == 0 && errno != ENOENT && errno != ENOTDIR)
        return FAILURE(failure, STATUS_IO, "%s/" RECOVERY_ETCD_DATABASE ": %s", directory,
                       strerror(errno));
    if (d.fingerprint == 0 && !d.has_stores && !d.has_aside && !(flags & NODE_FLAG_REJOIN) &&
        recovery__has(directory, "member/wal"))
        return FAILURE(failure, STATUS_PRECONDITION,
                       "%s has a WAL of etcd, but " RECOVERY_ETCD_DATABASE " is missing. Put that "
                       "file back, or move member/ away to start without etcd's data",
                       directory);
    enum status status = recovery__read_record(directory, &d.record, failure);
    if (status != STATUS_OK)
        return status;
    enum recovery_stamp stamp;
    bool is_outdated = recovery__read_markers(directory, &d.record, &stamp);
    if (d.record.is_converting) /* a refused conversion leaves this folder empty */
        (void)rmdir(recovery__join(directory, "restore", path));
    d.has_unfinished_restore = recovery__has(directory, "restore");
    d.member = find_member(directory, wal_dir, &d, stamp);
    bool is_new = d.member == NODE_MEMBER_RESTORED || d.member == NODE_MEMBER_OTHER;
    if (d.member == NODE_MEMBER_KNOWN && d.record.fingerprint != d.fingerprint) {
        d.record.fingerprint = d.fingerprint = recovery__fingerprint(directory);
        is_outdated = true;
    }
    if (is_outdated && !is_new) /* after a failure, the next start finds the same */
        (void)recovery_write_record(directory, &d.record);
    if ((flags & ~d.record.obeyed_flags) || is_new || d.record.is_converting)
        read_log(directory, &d);
    *ret_found = d;
    return STATUS_OK;
}

enum status recovery__supersede_etcd(const char *directory, struct failure *failure) {
    struct node_record record;
    enum recovery_stamp stamp;
    enum status status = recovery__read_record(directory, &record, failure);
    record.fingerprint = recovery__fingerprint(directory);
    (void)recovery__read_markers(directory, &record, &stamp); /* the write removes them */
    if (status != STATUS_OK || (record.fingerprint == 0 && record.etcd.cluster_id == 0))
        return status;
    record.etcd = (struct node_etcd_log){0};
    record.is_converting = false;
    return recovery_write_record(directory, &record);
}
