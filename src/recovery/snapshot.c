/* The source is a snapshot stream. */
#include "recovery/internal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

static enum status cannot_read(struct recovery *r) {
    return FAILURE(r->failure, STATUS_IO, "cannot read: %s", strerror(errno));
}

static enum status read_stream(struct recovery *r, int fd) {
    uint8_t piece[64 * KIB];
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        ssize_t len = read(fd, piece, sizeof piece);
        if (len == 0)
            return store_restore_end_stream(r->restore, &r->result.info);
        if (len < 0 && errno != EINTR)
            return cannot_read(r);
        struct bytes chunk = bytes_of(piece, len < 0 ? 0 : (size_t)len);
        (void)recovery__progress(r, chunk);
        status = store_restore_write(r->restore, chunk);
    }
    return status;
}

enum status recovery__read_snapshot(struct recovery *r) {
    const char *path = r->result.path;
    struct stat info;
    int fd = strcmp(path, "-") == 0 ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                    : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return recovery__blame(r, path, cannot_read(r));
    bool is_file = fstat(fd, &info) == 0 && S_ISREG(info.st_mode);
    if (is_file) {
        r->total_bytes = (uint64_t)info.st_size;
        r->result.written_at_ms = (uint64_t)info.st_mtime * 1000;
    }
    enum status status = read_stream(r, fd);
    (void)close(fd); /* only read from */
    if (r->result.info.stamp.taken_at_unix_s > 0)
        r->result.written_at_ms = r->result.info.stamp.taken_at_unix_s * 1000;
    if (status == STATUS_CORRUPT)
        failure_print(r->failure, "not a valid snapshot: it is truncated, corrupt, or %s",
                      is_file && strcmp(path, "-") != 0
                          ? "not a file of etcd or Phalanx"
                          : "in etcd's format, which cannot be read from a pipe");
    if (status == STATUS_UNSUPPORTED)
        failure_print(r->failure, "a newer version wrote this snapshot");
    return recovery__blame(r, path, status);
}
