#include "sim/files.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define SECTOR_BYTES ((uint64_t)512)
#define NEVER UINT64_MAX
#define PAGE_BYTES ((size_t)4096)
#define LARGE_BYTES ((size_t)64 * 1024)

/* A descriptor that was written to. Its extents keep it after it is closed. */
struct handle {
    size_t holders;
    ino_t file;
    int fd;         /* of its own */
    bool is_synced; /* O_DSYNC */
};

struct sim_extent {
    TAILQ_ENTRY(sim_extent) link;
    struct handle *handle;
    uint64_t offset;
    size_t len;
    bool is_dropped; /* its sync failed: no later one takes it along */
    size_t old_len;
    uint8_t old[]; /* what the disk has; zeros behind it */
};

static struct sim_files *used;

/* ---- Handles --------------------------------------------------------------------------------- */

/* By descriptor. Asking the kernel at each write would cost a quarter of a run. */
static struct handle **handles;
static size_t handle_count;

static struct handle *find_handle(int fd) {
    return (size_t)fd < handle_count ? handles[fd] : NULL;
}

static ino_t file_of(int fd) {
    struct stat info;
    if (find_handle(fd))
        return find_handle(fd)->file;
    CHECK(fstat(fd, &info) == 0);
    return info.st_ino;
}

/* The file is opened once more, to read from too: LMDB has a descriptor that only writes. A
 * duplicate would keep the locks of a process that was killed. */
static struct handle *handle_of(int fd) {
    char path[64];
    if (find_handle(fd))
        return find_handle(fd);
    while (handle_count <= (size_t)fd) {
        handles = realloc(handles, (handle_count + 1) * sizeof *handles);
        CHECK(handles);
        handles[handle_count++] = NULL;
    }
    struct handle *handle = malloc(sizeof *handle);
    CHECK(handle);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    *handle = (struct handle){.holders = 1,
                              .file = file_of(fd),
                              .fd = open(path, O_RDWR | O_CLOEXEC),
                              .is_synced = (fcntl(fd, F_GETFL) & O_DSYNC) == O_DSYNC};
    CHECK(handle->fd >= 0);
    return handles[fd] = handle;
}

static struct handle *hold(struct handle *handle) {
    handle->holders++;
    return handle;
}

static void release(struct handle *handle) {
    if (--handle->holders > 0)
        return;
    (void)syscall(SYS_close, handle->fd);
    free(handle);
}

int close(int fd) {
    if (find_handle(fd)) {
        release(handles[fd]);
        handles[fd] = NULL;
    }
    return (int)syscall(SYS_close, fd);
}

/* ---- Life ------------------------------------------------------------------------------------ */

void sim_files_open(struct sim_files *files, const char *root, uint64_t seed) {
    *files = (struct sim_files){.random = {.state = seed}, .calls_until_kill = NEVER};
    TAILQ_INIT(&files->unsynced);
    sim_names_open(&files->names, root);
}

static void forget(struct sim_files *files, struct sim_extent *extent) {
    TAILQ_REMOVE(&files->unsynced, extent, link);
    release(extent->handle);
    free(extent);
}

static void forget_all(struct sim_files *files) {
    while (!TAILQ_EMPTY(&files->unsynced))
        forget(files, TAILQ_FIRST(&files->unsynced));
}

void sim_files_close(struct sim_files *files) {
    forget_all(files);
    sim_names_close(&files->names);
}

void sim_files_use(struct sim_files *files) {
    used = files;
}

void sim_files_kill(struct sim_files *files, uint64_t calls) {
    files->calls_until_kill = calls;
}

void sim_files_revive(struct sim_files *files) {
    files->calls_until_kill = NEVER;
}

/* ---- Bytes ----------------------------------------------------------------------------------- */

/* What is behind the end of a file is zero. */
static void read_bytes(int fd, uint8_t *memory, size_t len, uint64_t offset) {
    long got = syscall(SYS_pread64, fd, memory, len, offset);
    size_t there = got > 0 ? (size_t)got : 0;
    memset(memory + there, 0, len - there);
}

static void write_bytes(int fd, const uint8_t *memory, size_t len, uint64_t offset) {
    CHECK(syscall(SYS_pwrite64, fd, memory, len, offset) == (long)len);
}

/* How much of what lies there may be other than zeros. Large writes are mostly zeros, to where none
 * was written before. */
static size_t used_len(int fd, size_t len, uint64_t offset) {
    if (len < LARGE_BYTES)
        return len;
    off_t place = lseek(fd, 0, SEEK_CUR);
    off_t hole = lseek(fd, (off_t)offset, SEEK_HOLE);
    off_t data = hole < 0 ? -1 : lseek(fd, hole, SEEK_DATA);
    bool is_all_used = data >= 0 && (uint64_t)data < offset + len;
    CHECK(lseek(fd, place, SEEK_SET) == place);
    if (hole < 0)
        return 0; /* behind the end */
    return is_all_used || (uint64_t)hole > offset + len ? len : (size_t)((uint64_t)hole - offset);
}

/* A file that is never synced would otherwise take an extent for each write. */
static bool is_remembered(ino_t file, size_t len, uint64_t offset) {
    const struct sim_extent *extent;
    TAILQ_FOREACH (extent, &used->unsynced, link)
        if (extent->handle->file == file && extent->offset == offset && extent->len == len &&
            !extent->is_dropped)
            return true;
    return false;
}

/* Before so many bytes are written over. */
static void remember(int fd, size_t len, uint64_t offset) {
    struct handle *handle = handle_of(fd);
    if (is_remembered(handle->file, len, offset))
        return;
    size_t old_len = used_len(fd, len, offset);
    struct sim_extent *extent = malloc(sizeof *extent + old_len);
    CHECK(extent);
    *extent = (struct sim_extent){.handle = hold(handle),
                                  .offset = offset,
                                  .len = len,
                                  .old_len = old_len};
    read_bytes(extent->handle->fd, extent->old, old_len, offset);
    TAILQ_INSERT_TAIL(&used->unsynced, extent, link);
}

/* ---- Syncs ----------------------------------------------------------------------------------- */

static bool overlap(const struct sim_extent *a, const struct sim_extent *b) {
    return a->handle->file == b->handle->file && a->offset < b->offset + b->len &&
           b->offset < a->offset + a->len;
}

/* Bytes from `from` on that the disk has, for a part of an extent. */
static void write_old(const struct sim_extent *extent, uint64_t offset, size_t len) {
    static const uint8_t zeros[4096];
    uint64_t known_end = extent->offset + extent->old_len;
    while (len > 0) {
        bool is_known = offset < known_end;
        uint64_t limit = is_known ? known_end - offset : sizeof zeros;
        size_t part = len < limit ? len : (size_t)limit;
        write_bytes(extent->handle->fd, is_known ? extent->old + (offset - extent->offset) : zeros,
                    part, offset);
        offset += part;
        len -= part;
    }
}

/* A part of an extent, as one of its own before it. */
static void split_off(struct sim_extent *extent, uint64_t from, uint64_t to) {
    uint64_t skip = from - extent->offset;
    size_t known = extent->old_len > skip ? extent->old_len - (size_t)skip : 0;
    known = known < to - from ? known : (size_t)(to - from);
    struct sim_extent *part = malloc(sizeof *part + known);
    CHECK(part);
    *part = (struct sim_extent){.handle = hold(extent->handle), .offset = from, .is_dropped = true};
    part->len = (size_t)(to - from);
    part->old_len = known;
    if (known > 0)
        memcpy(part->old, extent->old + skip, known);
    TAILQ_INSERT_BEFORE(extent, part, link);
}

/* Of a write whose sync failed, what lies in `synced` is on the disk by now: what is left of it
 * before and behind that are two extents. */
static void cover(struct sim_files *files, struct sim_extent *extent,
                  const struct sim_extent *synced) {
    uint64_t end = extent->offset + extent->len, synced_end = synced->offset + synced->len;
    if (synced_end < end)
        split_off(extent, synced_end, end);
    if (extent->offset < synced->offset)
        split_off(extent, extent->offset, synced->offset);
    forget(files, extent);
}

/* The disk gets what is in the file there: also where an earlier sync failed. */
static void settle(struct sim_files *files, const struct sim_extent *synced) {
    struct sim_extent *extent, *next;
    TAILQ_FOREACH_SAFE (extent, &files->unsynced, link, next)
        if (extent->is_dropped && overlap(extent, synced))
            cover(files, extent, synced);
}

static void sync_file(struct sim_files *files, ino_t file, bool is_failing) {
    struct sim_extent *extent, *next;
    TAILQ_FOREACH_SAFE (extent, &files->unsynced, link, next) {
        if (extent->handle->file != file || extent->is_dropped)
            continue;
        extent->is_dropped = is_failing;
        if (is_failing)
            continue;
        settle(files, extent);
        forget(files, extent);
    }
}

/* A start that finds a flush halfway relies on its journal, which was synced before; any other is
 * never read. Nor is a state that was replaced and removed. */
static bool is_relied_on(const struct sim_extent *extent) {
    char link[64], path[512];
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", extent->handle->fd);
    ssize_t len = readlink(link, path, sizeof path - 1);
    CHECK(len > 0);
    path[len] = '\0';
    if (strstr(path, " (deleted)"))
        return false;
    return strstr(path, ".seg") || (strstr(path, ".mdb") && !extent->is_dropped);
}

/* Whether the file still shows what the disk has there. */
static bool is_as_before(const struct sim_extent *extent) {
    uint8_t *shown = malloc(extent->len);
    bool is_same = true;
    CHECK(shown);
    read_bytes(extent->handle->fd, shown, extent->len, extent->offset);
    for (size_t i = 0; i < extent->len && is_same; i++)
        is_same = shown[i] == (i < extent->old_len ? extent->old[i] : 0);
    free(shown);
    return is_same;
}

bool sim_files_are_durable(const struct sim_files *files) {
    const struct sim_extent *extent;
    bool is_so = true;
    TAILQ_FOREACH (extent, &files->unsynced, link)
        is_so = is_so && (is_as_before(extent) || !is_relied_on(extent));
    return is_so;
}

/* ---- Power ----------------------------------------------------------------------------------- */

/* Whether a later write to the sector reached the disk. */
static bool is_kept(const struct sim_extent *extent, uint64_t offset, uint64_t salt) {
    for (; extent; extent = TAILQ_NEXT(extent, link))
        if (!extent->is_dropped && offset >= extent->offset &&
            offset < extent->offset + extent->len)
            return sim_mix(salt, offset / SECTOR_BYTES) & 1;
    return false;
}

static void restore(const struct sim_extent *extent, enum sim_power_loss loss, uint64_t salt) {
    uint64_t offset = extent->offset, end = offset + extent->len;
    while (offset < end) {
        uint64_t next = (offset / SECTOR_BYTES + 1) * SECTOR_BYTES;
        if (next > end || loss == SIM_LOSES_ALL)
            next = end;
        if (loss == SIM_LOSES_ALL || !is_kept(extent, offset, salt))
            write_old(extent, offset, (size_t)(next - offset));
        offset = next;
    }
}

void sim_files_lose_power(struct sim_files *files, enum sim_power_loss loss) {
    uint64_t salt = sim_random_next(&files->random);
    struct sim_extent *extent;
    TAILQ_FOREACH_REVERSE(extent, &files->unsynced, sim_extents, link)
    restore(extent, loss, salt);
    forget_all(files);
    sim_names_lose_power(&files->names, loss == SIM_LOSES_ALL, salt);
}

/* ---- The kernel's calls ---------------------------------------------------------------------- */

/* False: the process is no more. */
static bool lives(void) {
    used->calls++;
    if (used->calls_until_kill == NEVER)
        return true;
    if (used->calls_until_kill > 0) {
        used->calls_until_kill--;
        return true;
    }
    errno = EIO;
    return false;
}

ssize_t pwrite(int fd, const void *data, size_t len, off_t offset) {
    if (used && !lives())
        return -1;
    if (used)
        remember(fd, len, (uint64_t)offset);
    ssize_t written = syscall(SYS_pwrite64, fd, data, len, offset);
    bool is_synced = used && handle_of(fd)->is_synced;
    return is_synced && fdatasync(fd) != 0 ? -1 : written;
}

/* Zeros in memory from malloc: its whole pages are given back, and are zero when they are read. */
static void clear(uint8_t *memory, size_t len) {
    size_t head = -(uintptr_t)memory % PAGE_BYTES;
    size_t pages = len > head ? (len - head) / PAGE_BYTES * PAGE_BYTES : 0;
    if (pages == 0 || madvise(memory + head, pages, MADV_DONTNEED) != 0) {
        memset(memory, 0, len);
        return;
    }
#ifdef MADV_POPULATE_READ
    (void)madvise(memory + head, pages, MADV_POPULATE_READ); /* saves a fault for each page */
#endif
    memset(memory, 0, head);
    memset(memory + head + pages, 0, len - head - pages);
}

/* A start reads whole segments, which are mostly empty: that costs more than all else here. */
ssize_t pread(int fd, void *data, size_t len, off_t offset) {
    uint8_t *memory = data;
    struct stat info;
    if (!used || len < LARGE_BYTES)
        return syscall(SYS_pread64, fd, data, len, offset);
    off_t place = lseek(fd, 0, SEEK_CUR), hole = lseek(fd, offset, SEEK_HOLE);
    bool is_rest_empty = hole >= 0 && lseek(fd, hole, SEEK_DATA) < 0;
    CHECK(lseek(fd, place, SEEK_SET) == place && fstat(fd, &info) == 0);
    if (!is_rest_empty || hole - offset >= (off_t)len || info.st_size < offset + (off_t)len)
        return syscall(SYS_pread64, fd, data, len, offset);
    size_t filled = (size_t)(hole - offset);
    clear(memory + filled, len - filled);
    return syscall(SYS_pread64, fd, data, filled, offset) == (long)filled ? (ssize_t)len : -1;
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    size_t len = 0;
    if (used && !lives())
        return -1;
    for (int i = 0; i < count; i++)
        len += parts[i].iov_len;
    if (used)
        remember(fd, len, (uint64_t)lseek(fd, 0, SEEK_CUR));
    return syscall(SYS_writev, fd, parts, count);
}

/* Of files in memory the kernel has nothing to sync. */
int fdatasync(int fd) {
    if (!used)
        return (int)syscall(SYS_fdatasync, fd);
    if (!lives())
        return -1;
    bool is_failing = used->is_failing;
    used->is_failing = false;
    sync_file(used, file_of(fd), is_failing);
    errno = is_failing ? EIO : errno;
    return is_failing ? -1 : 0;
}

int fsync(int fd) {
    if (!used)
        return (int)syscall(SYS_fsync, fd);
    if (fdatasync(fd) != 0)
        return -1;
    sim_names_sync(&used->names, fd);
    return 0;
}

/* A killed process cannot clean up on its way out. */
int unlink(const char *path) {
    return used && !lives() ? -1 : unlinkat(AT_FDCWD, path, 0);
}

/* Blocks are but a length here: a file has them up to its end, and they take no memory. */
int fallocate(int fd, int mode, off_t offset, off_t len) {
    struct stat info;
    if (used && !lives())
        return -1;
    if (!used || mode != 0)
        return (int)syscall(SYS_fallocate, fd, mode, offset, len);
    CHECK(fstat(fd, &info) == 0);
    if (offset + len <= info.st_size)
        return 0;
    errno = ENOSPC;
    return used->is_full ? -1 : (int)syscall(SYS_ftruncate, fd, offset + len);
}

/* What is dropped from the page cache is read from the disk again. */
int posix_fadvise(int fd, off_t offset, off_t len, int advice) {
    struct sim_extent *extent, *before;
    if (!used || advice != POSIX_FADV_DONTNEED)
        return 0; /* advice */
    struct handle file = {.file = file_of(fd)};
    struct sim_extent range = {.handle = &file, .offset = (uint64_t)offset, .len = (size_t)len};
    TAILQ_FOREACH_REVERSE_SAFE(extent, &used->unsynced, sim_extents, link, before) {
        if (!extent->is_dropped || !overlap(extent, &range))
            continue;
        write_old(extent, extent->offset, extent->len);
        forget(used, extent);
    }
    return 0;
}

/* A number is one of a sequence. Whoever asks for more wants a secret, which decides nothing here:
 * libsodium asks once more when it is first used, and a replay must be the same. */
ssize_t getrandom(void *memory, size_t len, unsigned flags) {
    uint8_t *bytes = memory;
    if (!used)
        return syscall(SYS_getrandom, memory, len, flags);
    uint64_t value = used->random.state;
    if (len == sizeof value)
        value = sim_random_next(&used->random);
    for (size_t i = 0; i < len; i++)
        bytes[i] = (uint8_t)((i < sizeof value ? value : sim_mix(value, i)) >> 8 * (i % 8));
    return (ssize_t)len;
}
