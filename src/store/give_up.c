/* Gives up a damaged log. The folder that it is set aside in gets a mark, which distinguishes it
 * from data that an operator set aside. A later corruption removes the marked folders, so that a
 * failing disk does not fill up with copies. */
#include "kv/record.h"
#include "store/internal.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define MARK "given-up"
#define MARK_MODE 0640

/* ---- Marks --------------------------------------------------------------------------------- */

static enum status put_mark(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    enum status status = store__directory_join(directory, name, path);
    if (status != STATUS_OK)
        return status;
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, MARK_MODE);
    if (fd < 0)
        return errno == ENOSPC || errno == EDQUOT ? STATUS_DISK_FULL : STATUS_IO;
    (void)close(fd); /* it stays empty */
    return store__parent_sync(path);
}

static bool has(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    return store__directory_join(directory, name, path) == STATUS_OK && store__path_exists(path);
}

/* ---- What was given up before -------------------------------------------------------------- */

/* The stores in a folder, then the folder. */
static enum status remove_folder(const char *folder) {
    DIR *listing = opendir(folder);
    struct dirent *entry;
    char path[PATH_MAX];
    enum status status = STATUS_OK;
    if (!listing)
        return STATUS_IO;
    while (status == STATUS_OK && (entry = readdir(listing)) != NULL) {
        int path_len = snprintf(path, sizeof path, "%s/%s", folder, entry->d_name);
        if (entry->d_name[0] == '.' || strcmp(entry->d_name, MARK) == 0)
            continue;
        status = path_len > 0 && path_len < PATH_MAX ? store__store_remove(path) : STATUS_INVALID;
    }
    (void)closedir(listing); /* only read from */
    int len = snprintf(path, sizeof path, "%s/" MARK, folder);
    if (status == STATUS_OK && (len >= PATH_MAX || (unlink(path) != 0 && errno != ENOENT)))
        return STATUS_IO;
    return status == STATUS_OK && rmdir(folder) != 0 ? STATUS_IO : status;
}

/* A folder that cannot be removed is left, as the new node can start without that. */
static void remove_older(const struct store_directory *directory, const char *kept) {
    DIR *listing = opendir(store__directory_root(directory));
    struct dirent *entry;
    char name[PATH_MAX];
    char folder[PATH_MAX];
    while (listing && (entry = readdir(listing)) != NULL) {
        int len = snprintf(name, sizeof name, "%s/" MARK, entry->d_name);
        bool is_older = strncmp(entry->d_name, "aside-", 6) == 0 &&
                        strcmp(entry->d_name, kept) != 0 && len < PATH_MAX && has(directory, name);
        if (is_older && store__directory_join(directory, entry->d_name, folder) == STATUS_OK)
            (void)remove_folder(folder);
    }
    if (listing)
        (void)closedir(listing); /* only read from */
}

enum status store_directory_give_up(struct store_directory *directory, bool removes_older,
                                    char ret_name[STORE_ASIDE_NAME_BYTES]) {
    char name[STORE_ASIDE_NAME_BYTES + sizeof "/" MARK];
    enum status status = store_directory_set_aside(directory, ret_name);
    if (status != STATUS_OK || *ret_name == '\0')
        return status;
    (void)snprintf(name, sizeof name, "%s/" MARK, ret_name);
    status = put_mark(directory, name);
    if (status == STATUS_OK && removes_older)
        remove_older(directory, ret_name);
    return status;
}

/* ---- The members --------------------------------------------------------------------------- */

static enum status take_configuration(void *context, struct bytes key, struct bytes record) {
    struct raft_configuration *members = context;
    struct bytes body;
    enum status status = kv__record_open(key, record, &body);
    if (status != STATUS_OK || !bytes_equal(key, kv__configuration_key()))
        return status;
    return kv__configuration_decode(body, members);
}

enum status store_directory_members(struct store_directory *directory,
                                    struct raft_configuration *ret_members) {
    struct raft_configuration members = {0};
    struct store_env_options options = {.visit = take_configuration, .context = &members};
    char name[STORE_STATE_NAME_BYTES];
    char file[STORE_STATE_NAME_BYTES + sizeof "/data.mdb"];
    char path[PATH_MAX];
    uint64_t generation;
    bool is_found;
    enum status status = store__state_any(directory, &is_found, &generation);
    if (status != STATUS_OK || !is_found)
        return status == STATUS_OK ? STATUS_NOT_FOUND : status;
    store__state_name(generation, name);
    (void)snprintf(file, sizeof file, "%s/data.mdb", name);
    status = store__directory_join(directory, file, path);
    if (status == STATUS_OK)
        status = store__env_prove(directory, name, path, &options);
    if (status != STATUS_OK || members.count == 0)
        return status == STATUS_OK ? STATUS_NOT_FOUND : status;
    *ret_members = members;
    return STATUS_OK;
}
