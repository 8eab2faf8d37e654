#include "store/etcd_guard.h"

#include "store/directory.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static void create(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    if (store__directory_join(directory, name, path) != STATUS_OK)
        return;
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (fd >= 0)
        (void)close(fd); /* nothing was written to it */
}

static bool has(const struct store_directory *directory, const char *name, mode_t type) {
    char path[PATH_MAX];
    struct stat info;
    return store__directory_join(directory, name, path) == STATUS_OK && stat(path, &info) == 0 &&
           (info.st_mode & S_IFMT) == type;
}

void store_occupy_member(const struct store_directory *directory) {
    create(directory, "member");
}

/* Replaces only an empty file or an empty folder. */
static void occupy_with_folder(const struct store_directory *directory) {
    char path[PATH_MAX];
    struct stat info;
    if (store__directory_join(directory, "member", path) != STATUS_OK)
        return;
    if (lstat(path, &info) == 0 && (S_ISDIR(info.st_mode) || info.st_size == 0))
        (void)remove(path); /* fails for a folder with contents */
    if (mkdir(path, 0750) == 0)
        create(directory, "member/snap");
}

enum status store_keep_etcd_out(const struct store_directory *directory, bool is_folder) {
    char path[PATH_MAX];
    if (is_folder)
        occupy_with_folder(directory);
    store_occupy_member(directory);
    if (!has(directory, "member", S_IFDIR) || has(directory, "member/snap", S_IFREG))
        return STATUS_OK;
    create(directory, "proxy");
    return store__directory_join(directory, "proxy", path) == STATUS_OK && store__path_exists(path)
               ? store__parent_sync(path)
               : STATUS_IO;
}
