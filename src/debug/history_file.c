#include "debug/history_file.h"

#include "os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define FILE_MODE 0640

/* What must be free where the file is made: far more than the stores keep in reserve. */
#define FREE_BYTES_MIN (256 * MIB)

void history_file_init(struct history_file *file, const char *path) {
    file->fd = -1;
    int len = snprintf(file->path, sizeof file->path, "%s", path ? path : "");
    if (len < 0 || (size_t)len >= sizeof file->path)
        file->path[0] = '\0';
}

void history_file_close(struct history_file *file) {
    if (file->fd >= 0)
        (void)close(file->fd); /* what is lost was not needed */
    file->fd = -1;
}

/* ---- Loading ------------------------------------------------------------------------------- */

/* A file without the notes of SERIES_STATES is extended. */
static bool read_all(int fd, uint8_t *data) {
    size_t len = 0;
    ssize_t more = 1;
    while (len < SERIES_BYTES && more > 0) {
        more = pread(fd, data + len, SERIES_BYTES - len, (off_t)len);
        len += more > 0 ? (size_t)more : 0;
    }
    return len == SERIES_BYTES || (len == SERIES_STATES_AT && ftruncate(fd, SERIES_BYTES) == 0);
}

void history_file_load(struct history_file *file, struct series *series) {
    if (file->path[0] == '\0')
        return;
    file->fd = open(file->path, O_RDWR | O_CLOEXEC);
    if (file->fd < 0 && errno == ENOENT)
        return;
    if (file->fd < 0 || !read_all(file->fd, series_memory(series)))
        *series_memory(series) = 0; /* no part of it counts */
    if (series_resume(series))
        return;
    log_warn("the metric history starts empty: its file is unusable", log_text("file", file->path));
    history_file_close(file);
    (void)unlink(file->path); /* or else it is written over */
}

/* ---- Writing ------------------------------------------------------------------------------- */

static enum status status_of_errno(void) {
    return errno == ENOSPC || errno == EDQUOT ? STATUS_DISK_FULL : STATUS_IO;
}

static bool has_plenty_of_space(int fd) {
    struct statvfs info;
    return fstatvfs(fd, &info) == 0 && (uint64_t)info.f_bavail * info.f_frsize >= FREE_BYTES_MIN;
}

static enum status create(struct history_file *file) {
    file->fd = open(file->path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, FILE_MODE);
    if (file->fd < 0)
        return status_of_errno();
    errno = has_plenty_of_space(file->fd) ? posix_fallocate(file->fd, 0, SERIES_BYTES) : ENOSPC;
    if (errno == 0)
        return STATUS_OK;
    enum status status = status_of_errno();
    history_file_close(file);
    (void)unlink(file->path); /* or else it is an empty file */
    return status;
}

enum status history_file_write(struct history_file *file, const struct series_piece *piece) {
    enum status status = file->fd < 0 ? create(file) : STATUS_OK;
    if (status != STATUS_OK)
        return status;
    errno = 0; /* a short write sets none */
    ssize_t written = pwrite(file->fd, piece->data, piece->len, (off_t)piece->offset);
    return written == (ssize_t)piece->len ? STATUS_OK : status_of_errno();
}
