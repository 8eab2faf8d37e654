#include "phalanx/config/mirror/files.h"

#include "base/mix.h"
#include "os/file_attributes.h"
#include "phalanx/shared/new_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

bool mirror_remove(int root, const char *name, int flags, bool syncs) {
    int parent = mirror_parent_open(root, name);
    if (parent < 0)
        return errno == ENOENT || errno == ENOTDIR;
    bool is_removed = unlinkat(parent, basename(name), flags) == 0 ? !syncs || fsync(parent) == 0
                                                                   : errno == ENOENT;
    return close(parent) == 0 && is_removed;
}

uint64_t mirror_hash(struct bytes content) {
    return mix_fnv(MIX_FNV_BASIS, content);
}

bool mirror_file_matches(int root, const char *name, uint64_t hash, struct stat *ret_info) {
    int parent = mirror_parent_open(root, name), fd = -1;
    if (parent < 0)
        return false;
    if (fstatat(parent, basename(name), ret_info, AT_SYMLINK_NOFOLLOW) == 0 &&
        S_ISREG(ret_info->st_mode))
        fd = openat(parent, basename(name), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    (void)close(parent);
    if (fd < 0)
        return false;
    uint8_t block[16384];
    uint64_t found = MIX_FNV_BASIS;
    ssize_t len;
    while ((len = read(fd, block, sizeof block)) > 0)
        found = mix_fnv(found, bytes_of(block, (size_t)len));
    (void)close(fd);
    return len == 0 && found == hash;
}

bool mirror_file_write(int directory, const char *name, struct bytes content, int root,
                       const char *like) {
    (void)unlinkat(directory, name, 0); /* a crash may have left it */
    int fd = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (fd < 0)
        return false;
    bool is_written = !like || file_attributes_keep(fd, root, like);
    for (size_t done = 0; is_written && done < content.len;) {
        ssize_t len = write(fd, content.data + done, content.len - done);
        is_written = len > 0;
        done += (size_t)len;
    }
    return close(fd) == 0 && is_written;
}

bool mirror_file_sync(int directory, const char *name) {
    int fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_synced = fsync(fd) == 0;
    return close(fd) == 0 && is_synced;
}

bool mirror_file_replace(int state, const char *name, struct bytes content) {
    struct cli_new_file file;
    if (mirror_file_matches(state, name, mirror_hash(content), &(struct stat){0}))
        return true;
    if (!cli_new_file_open_at(&file, state, 0666))
        return false;
    if (content.len > 0)
        (void)fwrite(content.data, 1, content.len, file.stream); /* publishing checks the stream */
    bool is_replaced = cli_new_file_publish(&file, name);
    cli_new_file_close(&file);
    return is_replaced;
}
