#include "os/directory_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

enum status directory_sync(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? STATUS_OVERLOAD : STATUS_IO;
    int result = fsync(fd);
    int error = errno;
    (void)close(fd); /* only read from */
    errno = error;
    /* Some file systems cannot sync a directory, and say so. */
    return result == 0 || error == EINVAL ? STATUS_OK : STATUS_IO;
}

enum status directory_sync_parent(const char *path) {
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path); /* no file has a longer path */
    return directory_sync(dirname(copy));
}
