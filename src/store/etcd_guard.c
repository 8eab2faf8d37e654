#include "store/etcd_guard.h"

#include "store/directory.h"

#include <fcntl.h>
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

static bool has_folder(const struct store_directory *directory, const char *name) {
    char path[PATH_MAX];
    struct stat info;
    return store__directory_join(directory, name, path) == STATUS_OK && stat(path, &info) == 0 &&
           S_ISDIR(info.st_mode);
}

void store_occupy_member(const struct store_directory *directory) {
    create(directory, "member");
}

enum status store_keep_etcd_out(const struct store_directory *directory) {
    char path[PATH_MAX];
    store_occupy_member(directory);
    if (!has_folder(directory, "member"))
        return STATUS_OK;
    create(directory, "proxy");
    return store__directory_join(directory, "proxy", path) == STATUS_OK && store__path_exists(path)
               ? store__parent_sync(path)
               : STATUS_IO;
}
