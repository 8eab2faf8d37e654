/* The commit index. Each frame carries the newest one (segment_format.h), but the last entries are
 * committed after their frame was written. Their index goes to the file `commit`, which is never
 * synced:
 *
 *     u64 identity, u64 index, u64 term of that entry, u32 CRC32C of these
 *
 * The file is only a hint. It may be missing, old or torn, and in a copy of a running node's
 * directory it may be newer than the segments. It counts if the log has that entry with that term,
 * because then it has the same entries before it (thesis 3.5). */
#include "store/internal.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#define FILE_MODE 0640
#define SUMMED_BYTES ((size_t)24)
#define HINT_BYTES (SUMMED_BYTES + 4)

/* False: the log does not have that entry. */
static bool encode(const struct store_log *log, raft_index index, uint8_t hint[static HINT_BYTES]) {
    struct wire_writer w = wire_writer_of(hint, HINT_BYTES);
    if (!store__log_index_has(&log->index, index))
        return false;
    wire_put_u64(&w, log->head.identity.id);
    wire_put_u64(&w, index);
    wire_put_u64(&w, store__log_index_term(&log->index, index));
    wire_put_u32(&w, kv__crc32c(0, bytes_of(hint, SUMMED_BYTES)));
    return true;
}

/* 0: there is no hint that this log confirms. */
static raft_index read_hint(const struct store_log *log) {
    uint8_t found[HINT_BYTES], expected[HINT_BYTES];
    if (pread(log->commit_fd, found, sizeof found, 0) != (ssize_t)sizeof found)
        return 0;
    struct wire_reader r = wire_reader_of(bytes_of(found, sizeof found));
    (void)wire_get_u64(&r); /* the identity is compared below */
    raft_index index = wire_get_u64(&r);
    return encode(log, index, expected) && memcmp(found, expected, HINT_BYTES) == 0 ? index : 0;
}

void store__log_commit_open(struct store_log *log) {
    char path[PATH_MAX + sizeof "/commit"];
    (void)snprintf(path, sizeof path, "%s/commit", log->folder); /* it fits */
    log->commit_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, FILE_MODE);
    log->has_commit_fd = log->commit_fd >= 0;
    log->published_commit_index = log->has_commit_fd ? read_hint(log) : 0;
    store_log_commit(log, log->framed_commit_index);
    store_log_commit(log, log->published_commit_index);
}

void store__log_commit_close(struct store_log *log) {
    if (log->has_commit_fd)
        (void)close(log->commit_fd); /* nothing depends on what was written */
}

void store_log_commit(struct store_log *log, raft_index index) {
    if (index > log->commit_index)
        log->commit_index = least(index, store__log_index_last(&log->index));
}

void store_log_commit_publish(struct store_log *log) {
    uint8_t hint[HINT_BYTES];
    raft_index index = log->commit_index;
    bool is_news = index > log->framed_commit_index && index > log->published_commit_index;
    /* Not pwrite(): in a trace of system calls, that means a write which must be synced. */
    if (is_news && log->has_commit_fd && encode(log, index, hint) &&
        pwritev(log->commit_fd, &(struct iovec){hint, sizeof hint}, 1, 0) == (ssize_t)sizeof hint)
        log->published_commit_index = index;
}
