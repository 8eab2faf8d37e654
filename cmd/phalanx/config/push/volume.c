#include "phalanx/config/push/volume.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CURRENT "..data"

bool push_volume_reserves(const char *name) {
    return strncmp(name, "..", 2) == 0;
}

static int is_version(const struct dirent *entry) {
    return fnmatch("..[0-9][0-9][0-9][0-9]_[0-9][0-9]_[0-9][0-9]_*", entry->d_name, 0) == 0;
}

static bool has_version(int directory) {
    struct dirent **entries = nullptr;
    const int count = scandirat(directory, ".", &entries, is_version, nullptr);
    for (int i = 0; i < count; i++)
        free(entries[i]);
    free((void *)entries);
    return count > 0;
}

struct push_volume push_volume_find(int fd, const char *path) {
    struct push_volume volume = {};
    const int directory = openat(fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return volume;
    if (readlinkat(directory, CURRENT, volume.version, NAME_MAX) > 0)
        volume.is_volume = push_volume_reserves(basename(volume.version));
    else
        volume.is_volume = faccessat(directory, CURRENT, F_OK, 0) == 0 && has_version(directory);
    (void)close(directory); /* it was only read */
    return volume;
}
