#include "store/restore/staging.h"

#include "os/file_attributes.h"
#include "store/etcd_guard.h"
#include "store/owner.h"
#include "store/restore.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define COMPLETE STORE_RESTORE_FOLDER "/complete"
#define FOLDER_MODE 0750

/* ---- Names in the directory ---------------------------------------------------------------- */

static bool exists(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    return store__directory_join(directory, name, path) == STATUS_OK && store__path_exists(path);
}

static enum status make_folder(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, name, path);
    if (status == STATUS_OK && mkdir(path, FOLDER_MODE) != 0 && errno != EEXIST)
        status = store__disk_status();
    return status == STATUS_OK ? store__parent_sync(path) : status;
}

static enum status remove_folder(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, name, path);
    if (status != STATUS_OK || !store__path_exists(path))
        return status;
    status = store__store_remove(path);
    return status == STATUS_OK ? store__parent_sync(path) : status;
}

/* A missing folder was moved by an earlier attempt. */
static enum status move_up(const struct store_directory *directory, const char *staged) {
    char from[PATH_MAX];
    char to[PATH_MAX];
    enum status status = store__directory_join(directory, staged, from);
    if (status == STATUS_OK)
        status = store__directory_join(directory, staged + sizeof STORE_RESTORE_FOLDER, to);
    if (status == STATUS_OK && store__path_exists(from) && rename(from, to) != 0)
        status = store__disk_status();
    return status == STATUS_OK ? store__parent_sync(to) : status;
}

/* ---- The target ---------------------------------------------------------------------------- */

static bool join(const char *folder, const char *name, char ret_path[PATH_MAX]) {
    if (snprintf(ret_path, PATH_MAX, "%s/%s", folder, name) < PATH_MAX)
        return true;
    errno = ENAMETOOLONG;
    return false;
}

static bool mark(const char *path) {
    char name[PATH_MAX];
    if (join(path, "log", name) && store__path_exists(name))
        return true;
    return join(path, STORE_RESTORE_FOLDER, name) && store__directory_make(name) == STATUS_OK;
}

/* An empty directory would start as a blank node, so it is marked under a temporary name. */
static bool create_marked(const char *path) {
    char parent[PATH_MAX];
    char base[PATH_MAX];
    char hidden[2 * PATH_MAX];
    (void)snprintf(parent, sizeof parent, "%s", path);
    (void)snprintf(base, sizeof base, "%s", path);
    (void)snprintf(hidden, sizeof hidden, "%s/.%s.restore", dirname(parent), basename(base));
    return mark(hidden) && store__directory_sync(hidden) == STATUS_OK && rename(hidden, path) == 0;
}

/* Root creates it as the owner of the nearest folder above it. */
static bool create_target(const char *path) {
    char memory[PATH_MAX];
    char *existing = memory;
    struct store_directory *above;
    (void)snprintf(memory, sizeof memory, "%s", path);
    while (store__path_is_missing(existing) && strcmp(existing, ".") != 0)
        existing = dirname(existing);
    if (geteuid() != 0 || store__directory_open_for_owner(existing, &above) != STATUS_OK)
        return create_marked(path);
    const char *rest = strcmp(existing, ".") == 0 ? path : path + strlen(existing);
    bool is_created = join(store_as_owner_begin(above), rest, memory) && create_marked(memory);
    store_as_owner_end(above);
    store_directory_close(above);
    return is_created;
}

enum status store_restore_open(const char *path, struct store_directory **ret_directory) {
    struct store_directory *directory = NULL;
    if (*path && !store__path_exists(path) && !create_target(path))
        return STATUS_IO;
    enum status status = store__directory_open_for_owner(path, &directory);
    if (status == STATUS_OK)
        status = store__directory_lock(directory, mark);
    if (status == STATUS_OK)
        *ret_directory = directory;
    else
        store_directory_close(directory);
    return status;
}

/* ---- Access rights ------------------------------------------------------------------------- */

/* The folder gets the rights of the one that it replaces, and its files those of the old data. The
 * owner can always write, even if the old data was a read-only copy. */
static bool keep_rights_of(const char *root, const char *staged, const char *replaced) {
    char path[PATH_MAX], old[PATH_MAX], data[PATH_MAX];
    bool is_kept =
        join(root, staged, path) && join(root, replaced, old) && join(old, "data.mdb", data);
    DIR *listing = is_kept ? opendir(path) : NULL;
    if (!listing)
        return false;
    for (const struct dirent *entry; is_kept && (entry = readdir(listing)) != NULL;) {
        const char *like = strcmp(entry->d_name, ".") == 0 ? old : data;
        if (strcmp(entry->d_name, "..") == 0)
            continue;
        int fd = openat(dirfd(listing), entry->d_name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
        struct stat now;
        is_kept = fd >= 0 && file_attributes_keep(fd, AT_FDCWD, like) && fstat(fd, &now) == 0 &&
                  ((now.st_mode & S_IWUSR) || fchmod(fd, now.st_mode | S_IRUSR | S_IWUSR) == 0);
        is_kept = fd >= 0 && close(fd) == 0 && is_kept;
    }
    (void)closedir(listing); /* only read from */
    return is_kept;
}

static enum status keep_rights(const struct store_directory *directory) {
    const char *root = store__directory_root(directory);
    char state[STORE_STATE_NAME_BYTES];
    uint64_t generation = 0;
    bool has_state;
    enum status status = store__state_any(directory, &has_state, &generation);
    store__state_name(generation, state);
    bool is_kept = keep_rights_of(root, STORE_STAGED_LOG, "log") &&
                   keep_rights_of(root, STORE_STAGED_STATE, state);
    return is_kept ? status : store__disk_status();
}

/* ---- The steps ----------------------------------------------------------------------------- */

/* The folder itself stays: it keeps a server from starting as a blank node. */
static enum status remove_staged(const struct store_directory *directory) {
    enum status status = remove_folder(directory, STORE_STAGED_LOG);
    return status == STATUS_OK ? remove_folder(directory, STORE_STAGED_STATE) : status;
}

/* A state in the directory is from a restore only between steps 4 and 5. */
static enum status remove_leftovers(const struct store_directory *directory) {
    bool has_state = false;
    enum status status = store__state_exists(directory, &has_state);
    bool is_moved = exists(directory, STORE_STAGED_LOG) && !exists(directory, STORE_STAGED_STATE);
    if (exists(directory, "log") || (has_state && !is_moved))
        return STATUS_BUSY;
    if (status == STATUS_OK && is_moved)
        status = remove_folder(directory, "state");
    return status == STATUS_OK ? remove_staged(directory) : status;
}

enum status store__staging_begin(struct store_directory *directory, bool is_replacing) {
    enum status status = store__aside_check(directory);
    if (status == STATUS_OK)
        status = is_replacing ? remove_staged(directory) : remove_leftovers(directory);
    if (status == STATUS_OK && is_replacing)
        store_directory_trim(directory);
    return status == STATUS_OK ? make_folder(directory, STORE_RESTORE_FOLDER) : status;
}

enum status store__staging_commit(struct store_directory *directory, bool is_replacing,
                                  char ret_aside[STORE_ASIDE_NAME_BYTES]) {
    enum status status =
        is_replacing && !exists(directory, COMPLETE) ? keep_rights(directory) : STATUS_OK;
    if (status == STATUS_OK && is_replacing)
        status = make_folder(directory, COMPLETE);
    if (status == STATUS_OK && is_replacing && exists(directory, STORE_STAGED_STATE))
        status = store_directory_set_aside(directory, ret_aside);
    if (status == STATUS_OK)
        status = move_up(directory, STORE_STAGED_STATE);
    if (status == STATUS_OK)
        status = move_up(directory, STORE_STAGED_LOG);
    if (status == STATUS_OK)
        store_occupy_member(directory);
    if (status == STATUS_OK && remove_folder(directory, COMPLETE) == STATUS_OK)
        (void)remove_folder(directory, STORE_RESTORE_FOLDER); /* beside a log it has no effect */
    return status;
}

enum status store_restore_resume(struct store_directory *directory) {
    char aside[STORE_ASIDE_NAME_BYTES];
    enum status status = STATUS_OK;
    (void)store_as_owner_begin(directory);
    if (exists(directory, COMPLETE))
        status = store__staging_commit(directory, true, aside);
    else if (exists(directory, "log/data.mdb")) /* the folder would block a later --rejoin */
        store__staging_abandon(directory, true);
    store_as_owner_end(directory);
    return status;
}

/* What cannot be removed now is removed by the next restore. */
void store__staging_abandon(struct store_directory *directory, bool is_replacing) {
    if (!is_replacing)
        (void)remove_leftovers(directory);
    else if (!exists(directory, COMPLETE) && remove_staged(directory) == STATUS_OK &&
             exists(directory, "log"))
        (void)remove_folder(directory, STORE_RESTORE_FOLDER);
}
