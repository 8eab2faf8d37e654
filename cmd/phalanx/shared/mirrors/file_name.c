#include "phalanx/shared/mirrors/file_name.h"

#include "base/prefix.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

bool mirror_name_is_valid(struct bytes name) {
    if (name.len == 0 || name.len >= PATH_MAX || memchr(name.data, '\0', name.len))
        return false;
    for (size_t start = 0, end = 0; end <= name.len; end++) {
        if (end < name.len && name.data[end] != '/')
            continue;
        const struct bytes part = bytes_of(name.data + start, end - start);
        if (part.len > NAME_MAX || has_prefix(bytes_of_text(".."), part) ||
            has_prefix(part, bytes_of_text(MIRROR_STATE_PREFIX)))
            return false;
        start = end + 1;
    }
    return true;
}

int mirror_parent_open(int root, const char *name) {
    int parent = fcntl(root, F_DUPFD_CLOEXEC, 0);
    for (const char *slash; parent >= 0 && (slash = strchr(name, '/')); name = slash + 1) {
        char part[NAME_MAX + 1];
        (void)snprintf(part, sizeof part, "%.*s", (int)(slash - name), name);
        int next = openat(parent, part, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        (void)close(parent);
        parent = next;
    }
    return parent;
}

bool mirror_create_directories(const char *path, mode_t mode) {
    char part[PATH_MAX];
    for (size_t len = 1; len <= strlen(path); len++) {
        (void)snprintf(part, sizeof part, "%.*s", (int)len, path);
        if ((path[len] == '/' || path[len] == '\0') && mkdir(part, mode) != 0 && errno != EEXIST)
            return false;
    }
    return true;
}
