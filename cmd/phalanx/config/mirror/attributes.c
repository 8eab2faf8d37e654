#include "phalanx/config/mirror/attributes.h"

#include "base/mix.h"
#include "os/file_attributes.h"
#include "phalanx/config/mirror/files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The name of the copy, and of a short-lived sample that shows what a new file inherits. */
static const char *copy_name(char memory[NAME_MAX], const char *name, bool is_directory) {
    (void)snprintf(memory, NAME_MAX, MIRROR_STATE_PREFIX "-%s-%016" PRIx64,
                   is_directory ? "directory" : "file", mirror_hash(bytes_of_text(name)));
    return memory;
}

static int open_empty(int parent, const char *leaf, bool is_directory) {
    if (is_directory && mkdirat(parent, leaf, 0777) != 0 && errno != EEXIST)
        return -1;
    int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    return openat(parent, leaf, flags | (is_directory ? O_DIRECTORY : O_CREAT), 0666);
}

/* Takes `fd`, which may be -1. */
static bool copy_to(int fd, int parent, const char *leaf) {
    if (fd < 0)
        return false;
    bool is_copied = file_attributes_keep(fd, parent, leaf);
    return close(fd) == 0 && is_copied;
}

/* Likewise. Returns 0 if the attributes are unknown. */
static uint64_t hash_attributes(int fd) {
    char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
    struct stat info;
    uint64_t sum = 0;
    if (fstat(fd, &info) == 0) {
        const uint32_t numbers[] = {info.st_mode, info.st_uid, info.st_gid};
        sum = mirror_hash(bytes_of(numbers, sizeof numbers));
    }
    ssize_t names_len = flistxattr(fd, names, sizeof names);
    for (ssize_t at = 0; at < names_len; at += (ssize_t)strlen(names + at) + 1) {
        ssize_t len = fgetxattr(fd, names + at, value, sizeof value);
        sum += mix_fnv(mirror_hash(bytes_of_text(names + at)),
                       bytes_of(value, len > 0 ? (size_t)len : 0));
    }
    (void)close(fd);
    return sum;
}

bool mirror_attributes_save(int root, int state, const char *name, bool is_directory) {
    char copy[NAME_MAX];
    int parent = mirror_parent_open(root, name), flags = is_directory ? AT_REMOVEDIR : 0;
    if (parent < 0)
        return false;
    int fd = openat(parent, basename(name), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    copy_name(copy, name, is_directory);
    bool is_usual = hash_attributes(fd) == hash_attributes(open_empty(parent, copy, is_directory));
    (void)unlinkat(parent, copy, flags);
    (void)unlinkat(state, copy, flags);
    bool is_saved =
        is_usual || copy_to(open_empty(state, copy, is_directory), parent, basename(name));
    return close(parent) == 0 && is_saved;
}

bool mirror_attributes_restore(int state, int parent, const char *name, const char *staged) {
    char copy[NAME_MAX];
    if (faccessat(state, copy_name(copy, name, false), F_OK, 0) == 0)
        return copy_to(openat(state, staged, O_RDONLY | O_CLOEXEC), state, copy);
    int sample = open_empty(parent, copy, false);
    if (sample < 0 || close(sample) != 0)
        return false;
    bool is_copied = copy_to(openat(state, staged, O_RDONLY | O_CLOEXEC), parent, copy);
    return unlinkat(parent, copy, 0) == 0 && is_copied;
}

static bool create_directory(int state, int parent, const char *name) {
    char copy[NAME_MAX];
    if (fstatat(parent, basename(name), &(struct stat){0}, AT_SYMLINK_NOFOLLOW) != 0 &&
        faccessat(state, copy_name(copy, name, true), F_OK, 0) == 0)
        return renameat(state, copy, parent, basename(name)) == 0;
    return mkdirat(parent, basename(name), 0777) == 0 || errno == EEXIST;
}

int mirror_parent_create(int root, int state, const char *name) {
    for (const char *slash = name; (slash = strchr(slash + 1, '/'));) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof path, "%.*s", (int)(slash - name), name);
        int parent = mirror_parent_open(root, path);
        if (parent < 0)
            return -1;
        bool is_created = create_directory(state, parent, path);
        if (close(parent) != 0 || !is_created)
            return -1;
    }
    return mirror_parent_open(root, name);
}

static bool is_empty(int root, const char *name) {
    int fd = openat(root, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *directory = fd >= 0 ? fdopendir(fd) : NULL;
    size_t count = 0; /* with . and .. */
    while (directory != NULL && count <= 2 && readdir(directory) != NULL)
        count++;
    return directory != NULL && closedir(directory) == 0 && count <= 2;
}

bool mirror_directory_remove(int root, int state, const char *name, bool syncs) {
    return is_empty(root, name) && mirror_attributes_save(root, state, name, true) &&
           mirror_remove(root, name, AT_REMOVEDIR, syncs);
}
