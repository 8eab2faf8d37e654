/* Objects as files. */
#include "backup/storage.h"
#include "base/percent.h"

#include "base/check.h"
#include "base/mix.h"
#include "os/clock.h"
#include "os/directory_sync.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define TEMPORARY ".upload-"
#define ABANDONED_S 3600
#define CLUSTER_DIGITS 16

struct directory {
    struct backup_storage storage;
    bool has_swept;
    char root[BACKUP_URL_BYTES_MAX];
};

static char *path_of(const struct backup_storage *storage, const char *name, char path[PATH_MAX]) {
    (void)snprintf(path, PATH_MAX, "%s/%s", ((const struct directory *)storage)->root, name);
    return path;
}

static enum status fail(struct backup_storage *storage, const char *verb, const char *path) {
    return FAILURE(storage->failure, STATUS_IO, "cannot %s %s: %s", verb, path, strerror(errno));
}

static bool make_parents(char *path) {
    bool is_made = true;
    for (char *slash = strchr(path + 1, '/'); slash && is_made; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (access(path, F_OK) != 0)
            is_made = (mkdir(path, 0750) == 0 || errno == EEXIST) &&
                      directory_sync_parent(path) == STATUS_OK;
        *slash = '/';
    }
    return is_made;
}

static int fd_of(DIR *entries) {
    int fd = dirfd(entries);
    CHECK(fd >= 0);
    return fd;
}

/* Remove temporary files left by killed processes. A failure only costs space. */
static void sweep(const char *folder) {
    DIR *entries = opendir(folder);
    struct stat info;
    if (!entries)
        return;
    time_t now_s = fstat(fd_of(entries), &info) == 0 ? info.st_mtime : 0; /* the store's clock */
    for (struct dirent *entry = readdir(entries); entry; entry = readdir(entries))
        if (strncmp(entry->d_name, TEMPORARY, strlen(TEMPORARY)) == 0 &&
            fstatat(fd_of(entries), entry->d_name, &info, 0) == 0 &&
            info.st_mtime + ABANDONED_S < now_s)
            (void)unlinkat(fd_of(entries), entry->d_name, 0);
    (void)closedir(entries);
}

/* Without its mount, the path leads to a local disk, where an archive would be lost with the
 * node. */
static enum status check_mount(struct directory *d, const char *folder) {
    char memory[PATH_MAX];
    char *path = memory;
    struct stat info;
    (void)snprintf(memory, sizeof memory, "%s", folder);
    bool exists = true;
    for (; stat(path, &info) != 0; path = dirname(path)) {
        if (errno != ENOENT)
            return fail(&d->storage, "access", path);
        exists = false;
    }
    if (exists)
        d->storage.device = info.st_dev;
    else if (d->storage.device != 0 && d->storage.device != info.st_dev)
        return FAILURE(d->storage.failure, STATUS_IO, "%s is no longer mounted", d->root);
    return exists ? STATUS_OK : STATUS_NOT_FOUND;
}

static bool write_and_close(struct backup_storage *storage, int fd, struct bytes bytes) {
    struct stat info;
    while (bytes.len > 0) {
        ssize_t len = write(fd, bytes.data, bytes.len);
        if (len <= 0)
            break;
        bytes = bytes_of(bytes.data + len, bytes.len - (size_t)len);
    }
    if (fstat(fd, &info) == 0)
        storage->clock_ahead_ms = info.st_mtime * 1000 - (int64_t)clock_unix_ms();
    bool is_written = bytes.len == 0 && fsync(fd) == 0;
    return close(fd) == 0 && is_written;
}

static enum status put(struct backup_storage *storage, const char *name, struct bytes bytes) {
    struct directory *d = (struct directory *)storage;
    char path[PATH_MAX];
    char temporary[PATH_MAX];
    const char *folder = dirname(path_of(storage, name, path));
    enum status status = check_mount(d, folder);
    if (status == STATUS_IO)
        return status;
    if (status == STATUS_NOT_FOUND && storage->needs_folder) /* the bases are gone too */
        return FAILURE(storage->failure, STATUS_IO,
                       "%s has disappeared: it was deleted, or is no longer mounted", folder);
    struct stat owner;
    bool is_for_owner = geteuid() == 0 && stat(folder, &owner) == 0 && owner.st_uid != 0;
    if (!d->has_swept)
        sweep(folder);
    d->has_swept = true;
    (void)snprintf(temporary, sizeof temporary, "%s/%.*s/" TEMPORARY "XXXXXX", d->root,
                   CLUSTER_DIGITS, name);
    int fd = make_parents(path_of(storage, name, path)) ? mkostemp(temporary, O_CLOEXEC) : -1;
    if (fd >= 0 && is_for_owner) /* as after sudo; not every file system has owners */
        (void)!fchown(fd, owner.st_uid, owner.st_gid);
    if (fd >= 0 && write_and_close(storage, fd, bytes) && rename(temporary, path) == 0 &&
        directory_sync_parent(path) == STATUS_OK)
        return STATUS_OK;
    status = fail(storage, "write to", d->root);
    (void)unlink(temporary); /* if it exists */
    return status;
}

static enum status get(struct backup_storage *storage, const char *name,
                       struct backup_buffer *ret_bytes) {
    char path[PATH_MAX];
    uint8_t piece[64 * KIB];
    int fd = open(path_of(storage, name, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? STATUS_NOT_FOUND : fail(storage, "read", path);
    enum status status = STATUS_OK;
    ret_bytes->len = 0;
    for (ssize_t len = 1; len > 0 && status == STATUS_OK;) {
        len = read(fd, piece, sizeof piece);
        if (len < 0)
            status = fail(storage, "read", path);
        else if (!backup__append(ret_bytes, bytes_of(piece, (size_t)len)))
            status = FAILURE(storage->failure, STATUS_CORRUPT, "%s is too large", name);
    }
    (void)close(fd); /* only read from */
    return status;
}

static enum status remove_file(struct backup_storage *storage, const char *name) {
    char path[PATH_MAX];
    bool is_gone = unlink(path_of(storage, name, path)) == 0 || errno == ENOENT;
    return is_gone ? STATUS_OK : fail(storage, "delete", path);
}

static enum status list(struct backup_storage *storage, const char *prefix,
                        backup_name_visit *visit, void *context) {
    char path[PATH_MAX];
    char folder[CLUSTER_DIGITS + 2];
    (void)snprintf(folder, sizeof folder, "%.*s", CLUSTER_DIGITS + 1, prefix);
    path_of(storage, folder, path);
    if (*folder && check_mount((struct directory *)storage, path) == STATUS_IO)
        return STATUS_IO;
    DIR *entries = opendir(path);
    if (!*folder)
        storage->is_missing = !entries && errno == ENOENT;
    if (!entries)
        return errno == ENOENT ? STATUS_OK : fail(storage, "list", path);
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        char name[2 * NAME_MAX];
        struct stat info;
        errno = 0;
        const struct dirent *entry = readdir(entries);
        if (!entry) {
            status = errno == 0 ? STATUS_OK : fail(storage, "list", path);
            break;
        }
        if (!*folder && strspn(entry->d_name, "0123456789abcdef") != CLUSTER_DIGITS)
            continue;
        (void)snprintf(name, sizeof name, "%s%s%s", folder, entry->d_name, *folder ? "" : "/");
        if (strncmp(name, prefix, strlen(prefix)) != 0)
            continue;
        if (fstatat(fd_of(entries), entry->d_name, &info, 0) != 0)
            status = errno == ENOENT ? STATUS_OK : fail(storage, "list", path);
        else if (!*folder && S_ISDIR(info.st_mode))
            status = storage->list(storage, name, visit, context);
        else if (!visit(context, name, (uint64_t)info.st_size))
            status = FAILURE(storage->failure, STATUS_NO_MEMORY, "out of memory");
    }
    (void)closedir(entries); /* only read from */
    return status;
}

/* Checks that the directory, or its nearest existing ancestor, is writable. */
static enum status check(struct backup_storage *storage) {
    char memory[PATH_MAX];
    char *path = path_of(storage, "", memory);
    while (access(path, W_OK | X_OK) != 0) {
        if (errno != ENOENT)
            return fail(storage, "write to", path);
        path = dirname(path);
    }
    return STATUS_OK;
}

static void free_directory(struct backup_storage *storage) {
    free(storage);
}

/* An escape such as %10 is more likely a percent sign in a name than a control character. */
static bool decode_path(char *path) {
    for (const char *at = path; (at = strchr(at, '%')); at++)
        if ((at[1] == '0' || at[1] == '1') && isxdigit((uint8_t)at[2]))
            return false;
    return percent_decode(path);
}

enum status backup__directory_new(const char *path, struct failure *failure,
                                  struct backup_storage **ret_storage) {
    if (*path != '/')
        return FAILURE(failure, STATUS_INVALID, "the URL needs an absolute path: file:///path");
    struct directory *d = calloc(1, sizeof *d);
    CHECK(d != NULL);
    (void)snprintf(d->root, sizeof d->root, "%s", path); /* the caller has checked its length */
    if (!decode_path(d->root)) {
        free(d);
        return FAILURE(failure, STATUS_INVALID,
                       "the URL escapes a control character: write a percent sign as %%25");
    }
    size_t len = strlen(d->root);
    while (len > 1 && d->root[len - 1] == '/')
        len--;
    d->storage =
        (struct backup_storage){.put = put,
                                .get = get,
                                .remove = remove_file,
                                .list = list,
                                .check = check,
                                .free = free_directory,
                                .failure = failure,
                                .is_directory = true,
                                .destination = mix_fnv(MIX_FNV_BASIS, bytes_of(d->root, len))};
    *ret_storage = &d->storage;
    return STATUS_OK;
}
