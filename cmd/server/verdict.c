#include "server/verdict.h"

#include "base/wire.h"
#include "os/directory_sync.h"
#include "os/logger.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* The member's identity, and the index. */
#define FILE_BYTES (2 * sizeof(uint64_t))

static const char *path_of(const char *data_dir, char path[static PATH_MAX]) {
    (void)snprintf(path, PATH_MAX, "%s/diverged", data_dir);
    return path;
}

static bool write_file(const char *path, raft_id member, raft_index index) {
    uint8_t data[FILE_BYTES];
    struct wire_writer w = wire_writer_of(data, sizeof data);
    wire_put_u64(&w, member);
    wire_put_u64(&w, index);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return false;
    bool is_written = write(fd, data, sizeof data) == sizeof data && fsync(fd) == 0;
    return close(fd) == 0 && is_written;
}

void verdict_save(const char *data_dir, raft_id member, raft_index index) {
    char path[PATH_MAX];
    path_of(data_dir, path);
    bool is_changed =
        index != 0 ? write_file(path, member, index) : unlink(path) == 0 || errno == ENOENT;
    if (!is_changed || directory_sync(data_dir) != STATUS_OK)
        log_warn("cannot change the file diverged in the data directory",
                 log_errno("error", errno));
}

raft_index verdict_load(const char *data_dir, raft_id member) {
    char path[PATH_MAX];
    uint8_t data[FILE_BYTES];
    int fd = open(path_of(data_dir, path), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return 0;
    bool is_read = read(fd, data, sizeof data) == sizeof data;
    (void)close(fd); /* only read from */
    struct wire_reader r = wire_reader_of(bytes_of(data, sizeof data));
    if (is_read && wire_get_u64(&r) == member)
        return wire_get_u64(&r);
    verdict_save(data_dir, member, 0);
    return 0;
}
