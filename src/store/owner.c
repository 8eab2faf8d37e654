#include "store/owner.h"

#include "os/logger.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

/* What a node writes. The directory may hold other files, which stay as they are. */
#define NODE_FILES \
    "@(lock|log|state?(.+([0-9]))|restore|complete|defragment|aside-+([0-9])?(.part)|" \
    "startup?(.tmp)|protection.*|history|restarts|access?(.new)|backup-origin|data.mdb|commit|" \
    "*.seg|*.journal)"
#define DEPTH_MAX 2 /* restore/log/data.mdb */

/* A service may also write to a directory through its group or an ACL. */
struct store_owner store__owner_of(int folder) {
    struct stat own, log;
    if (geteuid() != 0 || fstat(folder, &own) != 0)
        return (struct store_owner){0};
    bool is_shared = (own.st_mode & (S_IWGRP | S_IWOTH)) &&
                     fstatat(folder, "log", &log, AT_SYMLINK_NOFOLLOW) == 0 && log.st_uid != 0;
    const struct stat *like = is_shared ? &log : &own;
    return (struct store_owner){like->st_uid, like->st_gid, own.st_gid};
}

static bool check_link(const struct store_owner *owner, int folder, const char *name) {
    struct stat target;
    if (fstatat(folder, name, &target, 0) == 0 && target.st_uid == owner->user)
        return true;
    log_error("a link in the data directory does not lead to a file of its owner: remove the link",
              log_text("name", name));
    errno = EACCES;
    return false;
}

static bool reclaim_folder(const struct store_owner *owner, int folder, unsigned depth);

/* A file with a second name may be anybody's. If a file stays foreign, its use fails later. */
static bool reclaim_entry(const struct store_owner *owner, int folder, const char *name,
                          unsigned depth) {
    struct stat info;
    bool is_safe = true;
    int fd = openat(folder, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &info) != 0)
        is_safe = false;
    else if (S_ISLNK(info.st_mode))
        is_safe = info.st_uid == 0 || check_link(owner, folder, name);
    else if (info.st_uid != owner->user && (S_ISDIR(info.st_mode) || info.st_nlink == 1))
        (void)!fchownat(fd, "", owner->user, owner->group, AT_EMPTY_PATH);
    if (is_safe && S_ISDIR(info.st_mode) && depth < DEPTH_MAX)
        is_safe = reclaim_folder(owner, fd, depth + 1);
    if (fd >= 0)
        (void)close(fd); /* nothing is written through it */
    return is_safe;
}

static bool reclaim_folder(const struct store_owner *owner, int folder, unsigned depth) {
    int fd = openat(folder, ".", O_RDONLY | O_CLOEXEC);
    DIR *listing = fd >= 0 ? fdopendir(fd) : NULL;
    if (!listing)
        return false;
    bool is_safe = true;
    for (const struct dirent *entry; is_safe && (entry = readdir(listing)) != NULL;)
        if (fnmatch(NODE_FILES, entry->d_name, FNM_EXTMATCH) == 0)
            is_safe = reclaim_entry(owner, folder, entry->d_name, depth);
    (void)closedir(listing); /* only read from */
    return is_safe;
}

bool store__owner_reclaim(const struct store_owner *owner, int folder) {
    return owner->user == 0 || reclaim_folder(owner, folder, 0);
}
