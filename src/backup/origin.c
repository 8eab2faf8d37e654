#include "backup/origin.h"

#include "base/wire.h"
#include "os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define ORIGIN_BYTES (3 * sizeof(uint64_t) + 1)

static int open_origin(const struct backup_origin *origin, int flags, uint64_t *ret_inode) {
    char path[PATH_MAX];
    struct stat info;
    (void)snprintf(path, sizeof path, "%s/backup-origin", origin->data_dir);
    int fd = open(path, flags | O_CLOEXEC, 0600);
    *ret_inode = fd >= 0 && fstat(fd, &info) == 0 ? info.st_ino : 0;
    return fd;
}

enum backup_origin_state backup__read_origin(const struct backup_origin *origin) {
    uint8_t data[ORIGIN_BYTES];
    uint64_t inode;
    int fd = open_origin(origin, O_RDONLY, &inode);
    if (fd < 0)
        return BACKUP_ORIGIN_NONE;
    bool is_read = read(fd, data, sizeof data) == sizeof data;
    (void)close(fd); /* only read from */
    struct wire_reader r = wire_reader_of(bytes_of(data, sizeof data));
    if (!is_read || wire_get_u64(&r) != origin->cluster_id)
        return BACKUP_ORIGIN_NONE;
    if (wire_get_u64(&r) != origin->destination && origin->destination != BACKUP_ORIGIN_ANYWHERE)
        return BACKUP_ORIGIN_NONE;
    bool is_same_file = wire_get_u64(&r) == inode;
    uint8_t state = wire_get_u8(&r);
    if (state == BACKUP_ORIGIN_STOPPED)
        return BACKUP_ORIGIN_STOPPED;
    return state == BACKUP_ORIGIN_RUNNING && is_same_file ? BACKUP_ORIGIN_RUNNING
                                                          : BACKUP_ORIGIN_COPY;
}

/* Overwrites the file in place, to keep its inode. */
void backup__write_origin(const struct backup_origin *origin, enum backup_origin_state state) {
    uint8_t data[ORIGIN_BYTES];
    uint64_t inode;
    int fd = open_origin(origin, O_WRONLY | O_CREAT, &inode);
    struct wire_writer w = wire_writer_of(data, sizeof data);
    wire_put_u64(&w, origin->cluster_id);
    wire_put_u64(&w, origin->destination);
    wire_put_u64(&w, inode);
    wire_put_u8(&w, (uint8_t)state);
    if (fd < 0 || write(fd, data, sizeof data) != sizeof data || fdatasync(fd) != 0)
        log_warn("cannot write backup-origin in the data directory",
                 log_text("error", strerror(errno)));
    if (fd >= 0)
        (void)close(fd); /* it is synced */
}
