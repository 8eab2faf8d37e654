#include "store/directory.h"

#include "base/plant.h"
#include "os/directory_sync.h"
#include "os/logger.h"
#include "store/owner.h"
#include "store/reserve.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <libgen.h>
#include <linux/fs.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define DIRECTORY_MODE 0750
#define LOCK_MODE 0640

/* The lock is on the directory itself, since a name in it can be replaced: somebody could remove
 * the lock file, or move the directory and create another one in its place, and a second server
 * would start. All files are reached through `folder`, whatever path leads to it. The lock file
 * remains for network file systems, where directories cannot be locked, and for versions that know
 * only that file. Each environment's file is locked as well (lmdb/env.c). */
struct store_directory {
    char path[PATH_MAX];      /* as it was given */
    char root[PATH_MAX];      /* a path to `folder` that survives a rename */
    int folder;               /* the directory, open and locked */
    int lock;                 /* the lock file, open and locked */
    struct store_owner owner; /* set only for a restore */
    char problem[512];
};

enum status store__directory_make(const char *path) {
    if (mkdir(path, DIRECTORY_MODE) == 0 || errno == EEXIST)
        return STATUS_OK;
    if (errno != ENOENT)
        return STATUS_IO;
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path); /* mkdir() has refused a longer path */
    const char *parent = dirname(copy);
    if (strcmp(parent, path) == 0)
        return STATUS_IO;
    enum status status = store__directory_make(parent);
    if (status != STATUS_OK)
        return status;
    return mkdir(path, DIRECTORY_MODE) == 0 || errno == EEXIST ? STATUS_OK : STATUS_IO;
}

/* Sync the parent directories up to the root, since a start that was killed may have created any of
 * them. Those that we may not read were created by others, long ago. */
static enum status sync_ancestors(const char *path) {
    char memory[PATH_MAX];
    char *ancestor = realpath(path, memory);
    if (!ancestor)
        return STATUS_IO;
    while (strcmp(ancestor, "/") != 0) {
        ancestor = dirname(ancestor);
        enum status status = store__directory_sync(ancestor);
        if (status != STATUS_OK && errno != EACCES && errno != EPERM)
            return status;
    }
    return STATUS_OK;
}

static bool is_same(const struct stat *a, const struct stat *b) {
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

/* `errno` is 0 when the path leads to another directory. */
static bool leads_to(const char *path, int file) {
    struct stat named, held;
    errno = 0;
    return stat(path, &named) == 0 && fstat(file, &held) == 0 && is_same(&named, &held);
}

enum status store__lock(int file) {
    if (flock(file, LOCK_EX | LOCK_NB) == 0)
        return STATUS_OK;
    return errno == EWOULDBLOCK ? STATUS_BUSY : STATUS_IO;
}

/* Without /proc, use the name. */
static void find_root(struct store_directory *directory) {
    (void)snprintf(directory->root, sizeof directory->root, "/proc/self/fd/%d", directory->folder);
    if (!leads_to(directory->root, directory->folder))
        memcpy(directory->root, directory->path, sizeof directory->root);
}

static enum status lock_file(struct store_directory *directory) {
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, "lock", path);
    if (status != STATUS_OK)
        return status;
    directory->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC, LOCK_MODE);
    return directory->lock < 0 ? STATUS_IO : store__lock(directory->lock);
}

/* NFS locks only files that are open for writing, which a directory cannot be. */
enum status store__directory_lock(struct store_directory *directory, bool (*mark)(const char *)) {
    if (store__lock(directory->folder) == STATUS_BUSY)
        return STATUS_BUSY;
    if (!store__owner_reclaim(&directory->owner, directory->folder))
        return STATUS_IO;
    const char *root = store_as_owner_begin(directory);
    enum status status = !mark || mark(root) ? lock_file(directory) : STATUS_IO;
    store_as_owner_end(directory);
    if (status == STATUS_IO && errno == EACCES && directory->owner.user != 0)
        log_error(
            "the owner of the data directory cannot write to it: run chown -R and chmod -R u+w",
            log_u64("owner", directory->owner.user));
    if (status == STATUS_OK && !store_directory_is_in_place(directory)) {
        errno = ESTALE; /* it was moved at this moment */
        return STATUS_IO;
    }
    if (status == STATUS_OK)
        status = store__directory_sync(directory->path);
    return status == STATUS_OK ? sync_ancestors(directory->path) : status;
}

static enum status enter(struct store_directory *directory) {
    directory->folder = open(directory->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory->folder < 0)
        return STATUS_IO;
    find_root(directory);
    return STATUS_OK;
}

static enum status prepare(struct store_directory *directory) {
    if (store__directory_make(directory->path) != STATUS_OK || enter(directory) != STATUS_OK)
        return STATUS_IO;
    if (store__owner_of(directory->folder).user != 0)
        log_warn("this server runs as root in another user's data directory: give that user the "
                 "new files with chown -R before starting the server as that user",
                 log_text("data_dir", directory->path));
    return store__directory_lock(directory, NULL);
}

/* Version 1.0 locked only the file. */
static enum status enter_and_share(struct store_directory *directory) {
    enum status status = enter(directory);
    if (status != STATUS_OK)
        return status;
    directory->lock = openat(directory->folder, "lock", O_RDONLY | O_CLOEXEC);
    const int files[] = {directory->folder, directory->lock};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        if (files[i] >= 0 && flock(files[i], LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
            return STATUS_BUSY;
    return STATUS_OK;
}

static enum status open_with(const char *path, enum status (*begin)(struct store_directory *),
                             struct store_directory **ret_directory) {
    size_t len = strlen(path);
    if (len == 0 || len >= PATH_MAX) {
        errno = len == 0 ? ENOENT : ENAMETOOLONG;
        return STATUS_IO;
    }
    struct store_directory *directory = calloc(1, sizeof *directory);
    if (!directory)
        return STATUS_NO_MEMORY;
    directory->folder = -1;
    directory->lock = -1;
    memcpy(directory->path, path, len + 1);
    enum status status = begin(directory);
    if (status == STATUS_OK) {
        *ret_directory = directory;
        return STATUS_OK;
    }
    int error = errno; /* the caller reports it; closing must not change it */
    store_directory_close(directory);
    errno = error;
    return status;
}

enum status store_directory_open(const char *path, struct store_directory **ret_directory) {
    return open_with(path, prepare, ret_directory);
}

enum status store__directory_open_existing(const char *path, bool is_locked,
                                           struct store_directory **ret_directory) {
    return open_with(path, is_locked ? enter : enter_and_share, ret_directory);
}

enum status store__directory_open_for_owner(const char *path,
                                            struct store_directory **ret_directory) {
    enum status status = open_with(path, enter, ret_directory);
    if (status == STATUS_OK)
        (*ret_directory)->owner = store__owner_of((*ret_directory)->folder);
    return status;
}

/* In a container without CAP_SETUID and CAP_SETGID, these calls fail, and root stays root. */
const char *store_as_owner_begin(const struct store_directory *directory) {
    if (directory->owner.user == 0)
        return directory->path;
    (void)!setgroups(1, &directory->owner.folder_group); /* root does not need its groups again */
    (void)setfsgid(directory->owner.group);
    (void)setfsuid(directory->owner.user);
    return directory->root;
}

void store_as_owner_end(const struct store_directory *directory) {
    if (directory->owner.user == 0)
        return;
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
}

void store_directory_close(struct store_directory *directory) {
    if (!directory)
        return;
    if (directory->lock >= 0)
        (void)close(directory->lock); /* nothing was written to it */
    if (directory->folder >= 0)
        (void)close(directory->folder); /* likewise */
    free(directory);
}

const char *store_directory_path(const struct store_directory *directory) {
    return directory->path;
}

const char *store__directory_root(const struct store_directory *directory) {
    return directory->root;
}

/* A path that cannot be followed at the moment, for lack of rights or memory, proves nothing. */
bool store_directory_is_in_place(const struct store_directory *directory) {
    bool is_there = leads_to(directory->path, directory->folder);
    return is_there || (errno != 0 && errno != ENOENT && errno != ENOTDIR);
}

bool store_directory_space(const struct store_directory *directory, uint64_t *ret_free_bytes,
                           uint64_t *ret_total_bytes) {
    struct statvfs info;
    if (fstatvfs(directory->folder, &info) != 0)
        return false;
    *ret_free_bytes = (uint64_t)info.f_bavail * info.f_frsize;
    *ret_total_bytes = (uint64_t)info.f_blocks * info.f_frsize;
    return true;
}

const char *store_directory_problem(const struct store_directory *directory) {
    return directory->problem;
}

enum status store__directory_problem(struct store_directory *directory, enum status status,
                                     const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    /* A longer sentence is cut. */
    (void)vsnprintf(directory->problem, sizeof directory->problem, format, arguments);
    va_end(arguments);
    return status;
}

enum status store__directory_join(const struct store_directory *directory, const char *name,
                                  char ret_path[PATH_MAX]) {
    int len = snprintf(ret_path, PATH_MAX, "%s/%s", directory->root, name);
    return len > 0 && len < PATH_MAX ? STATUS_OK : STATUS_INVALID;
}

bool store__path_exists(const char *path) {
    struct stat info;
    return stat(path, &info) == 0;
}

bool store__path_is_missing(const char *path) {
    return !store__path_exists(path) && (errno == ENOENT || errno == ENOTDIR);
}

enum status store__directory_sync(const char *path) {
    return PLANTED(skip_directory_sync) ? STATUS_OK : directory_sync(path);
}

enum status store__parent_sync(const char *path) {
    return PLANTED(skip_directory_sync) ? STATUS_OK : directory_sync_parent(path);
}

/* Files created in the folder inherit the flag. Other file systems neither know nor need it. */
static void write_in_place(const char *path) {
    int flags = 0;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags); /* without it a full disk shows later */
    }
    (void)close(fd); /* only read from */
}

enum status store__store_make(const char *path) {
    if (mkdir(path, DIRECTORY_MODE) != 0)
        return errno == EEXIST ? STATUS_OK : store__disk_status();
    write_in_place(path);
    return STATUS_OK;
}

static bool is_store_file(const char *name) {
    const char *end = strrchr(name, '.');
    if (strcmp(name, "commit") == 0) /* log/commit.c */
        return true;
    return end &&
           (strcmp(end, ".mdb") == 0 || strcmp(end, ".seg") == 0 || strcmp(end, ".journal") == 0);
}

static enum status remove_files(const char *path, DIR *listing) {
    struct dirent *entry;
    while ((entry = readdir(listing)) != NULL) {
        char file[PATH_MAX];
        int len = snprintf(file, sizeof file, "%s/%s", path, entry->d_name);
        if (len < 0 || (size_t)len >= sizeof file)
            return STATUS_INVALID;
        if (is_store_file(entry->d_name) && unlink(file) != 0 && errno != ENOENT)
            return STATUS_IO;
    }
    return STATUS_OK;
}

enum status store__store_remove(const char *path) {
    DIR *listing = opendir(path);
    if (!listing)
        return errno == ENOENT ? STATUS_OK : STATUS_IO;
    enum status status = remove_files(path, listing);
    (void)closedir(listing); /* only read from */
    if (status != STATUS_OK)
        return status;
    return rmdir(path) == 0 || errno == ENOENT ? STATUS_OK : STATUS_IO;
}
