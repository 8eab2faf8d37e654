/* Finds out what a path holds. */
#include "etcd_data/database.h"
#include "os/mapped_file.h"
#include "recovery/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

const char *recovery__join(const char *folder, const char *name, char ret_path[PATH_MAX]) {
    if (snprintf(ret_path, PATH_MAX, "%s/%s", folder, name) >= PATH_MAX)
        *ret_path = '\0';
    return ret_path;
}

bool recovery__has(const char *folder, const char *name) {
    char path[PATH_MAX];
    return access(recovery__join(folder, name, path), F_OK) == 0;
}

ssize_t recovery__read_file(const char *folder, const char *name, char *buffer, size_t capacity) {
    char path[PATH_MAX];
    int fd = open(recovery__join(folder, name, path), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    ssize_t len = read(fd, buffer, capacity - 1);
    buffer[len > 0 ? len : 0] = '\0';
    (void)close(fd); /* only read from */
    return len;
}

bool recovery__is_same_file(const char *path, const char *other) {
    struct stat a, b;
    return other && stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
}

static bool remove_suffix(char *text, const char *suffix) {
    size_t len = strlen(text);
    if (len <= strlen(suffix) || strcmp(text + len - strlen(suffix), suffix) != 0)
        return false;
    text[len - strlen(suffix)] = '\0';
    return true;
}

bool recovery__find_member(const char *path, char ret_member[PATH_MAX]) {
    if (recovery__has(recovery__join(path, "member", ret_member), "snap/db"))
        return true;
    return realpath(path, ret_member) &&
           (remove_suffix(ret_member, "/snap/db") || recovery__has(ret_member, "snap/db"));
}

static bool is_bolt(const char *path) {
    struct mapped_file file;
    struct bolt_file bolt;
    const char *problem;
    if (mapped_file_open(path, &file) != STATUS_OK)
        return false;
    struct bytes magic = bytes_of_text(STORE_STREAM_MAGIC);
    bool is_so = !bytes_equal(bytes_of(file.bytes.data, least(file.bytes.len, magic.len)), magic) &&
                 bolt_open(file.bytes, &bolt, &problem) != STATUS_UNSUPPORTED;
    mapped_file_close(&file);
    return is_so;
}

enum status recovery__kind_of(const char *path, enum recovery_kind *ret_kind,
                              struct failure *failure) {
    char member[PATH_MAX];
    struct stat info = {0};
    if (strcmp(path, "-") != 0 && (stat(path, &info) != 0 || access(path, R_OK) != 0))
        return FAILURE(failure, STATUS_IO, "%s: cannot read: %s", path, strerror(errno));
    if (recovery__has(path, "log/data.mdb"))
        *ret_kind = RECOVERY_DIRECTORY;
    else if (recovery__find_member(path, member))
        *ret_kind = RECOVERY_ETCD_DIRECTORY;
    else if (S_ISDIR(info.st_mode))
        return FAILURE(failure, STATUS_INVALID,
                       "%s: not a data directory: cannot read log/data.mdb or member/snap/db",
                       path);
    else
        *ret_kind =
            S_ISREG(info.st_mode) && is_bolt(path) ? RECOVERY_ETCD_SNAPSHOT : RECOVERY_SNAPSHOT;
    return STATUS_OK;
}
