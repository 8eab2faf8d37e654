#include "store/reserve.h"

#include "base/bounds.h"
#include "base/bytes.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define BTRFS_EXTENT_BYTES (256 * KIB)

enum status store__disk_status(void) {
    switch (errno) {
    case ENOSPC:
    case EDQUOT:
    case EFBIG: return STATUS_DISK_FULL;
    default: return STATUS_IO;
    }
}

uint64_t store__disk_free_bytes(int fd) {
    struct statvfs info;
    return fstatvfs(fd, &info) == 0 ? (uint64_t)info.f_bavail * info.f_frsize : 0;
}

/* Ask for free space first: a failing fallocate() may keep the blocks that it got so far, and some
 * file systems try hard (a journal commit or three) before they fail. */
static enum status check_free(const struct store_reserve *reserve, uint64_t wanted) {
    struct statvfs info;
    if (fstatvfs(reserve->fd, &info) != 0)
        return STATUS_IO;
    return (uint64_t)info.f_bavail * info.f_frsize >= wanted ? STATUS_OK : STATUS_DISK_FULL;
}

/* The file is never shorter than LMDB assumes. So an opening recognizes a truncated file by its
 * size, before a read of the map faults. */
static enum status lengthen(const struct store_reserve *reserve, uint64_t bytes) {
    struct stat info;
    if (fstat(reserve->fd, &info) != 0)
        return STATUS_IO;
    if ((uint64_t)info.st_size >= bytes || ftruncate(reserve->fd, (off_t)bytes) == 0)
        return STATUS_OK;
    return store__disk_status();
}

/* btrfs makes an extent for each call, and frees it only as a whole. With large extents, a few
 * pages in use would keep the free ones from being lent to a defragmentation. A range that may not
 * fit stays one call, which fails without taking the space that other files need. */
static uint64_t piece_bytes(int fd, uint64_t bytes) {
    struct statfs info;
    bool is_btrfs = fstatfs(fd, &info) == 0 && info.f_type == BTRFS_SUPER_MAGIC;
    return is_btrfs && info.f_bavail * (uint64_t)info.f_frsize >= bytes ? BTRFS_EXTENT_BYTES
                                                                        : bytes;
}

static bool allocate_range(int fd, uint64_t from, uint64_t to) {
    uint64_t piece = piece_bytes(fd, to - from);
    while (from < to) {
        uint64_t len = least(piece, to - from);
        if (fallocate(fd, 0, (off_t)from, (off_t)len) == 0)
            from += len;
        else if (errno != EINTR)
            return false;
    }
    return true;
}

/* The first extent that overlaps the range, or an empty one at its end. SEEK_HOLE would take
 * preallocated blocks for holes. Without FIEMAP, as on NFS, only the block count is known. */
static struct fiemap_extent next_extent(int fd, uint64_t from, uint64_t to) {
    struct stat info;
    union {
        struct fiemap map;
        char memory[sizeof(struct fiemap) + sizeof(struct fiemap_extent)];
    } query = {.map = {.fm_start = from, .fm_length = to - from, .fm_extent_count = 1}};
    const struct fiemap_extent none = {.fe_logical = to};
    if (ioctl(fd, FS_IOC_FIEMAP, &query) == 0)
        return query.map.fm_mapped_extents > 0 ? query.map.fm_extents[0] : none;
    if (fstat(fd, &info) != 0 || (off_t)from >= info.st_size || info.st_blocks * 512 < info.st_size)
        return none;
    return (struct fiemap_extent){.fe_length = (uint64_t)info.st_size};
}

/* XFS wants free space for the whole range of fallocate(), even where it has blocks already. */
static enum status allocate_holes(const struct store_reserve *reserve, uint64_t from, uint64_t to) {
    while (from < to) {
        struct fiemap_extent extent = next_extent(reserve->fd, from, to);
        if (extent.fe_logical > from && !allocate_range(reserve->fd, from, extent.fe_logical))
            return store__disk_status();
        from = extent.fe_logical + extent.fe_length;
    }
    return lengthen(reserve, to); /* blocks may lie beyond the end of the file */
}

static enum status allocate(struct store_reserve *reserve, uint64_t from, uint64_t bytes) {
    if (allocate_range(reserve->fd, from, bytes))
        return STATUS_OK;
    if (errno == ENOSPC || errno == EDQUOT)
        return allocate_holes(reserve, from, bytes);
    if (errno != EOPNOTSUPP && errno != ENOSYS)
        return store__disk_status();
    reserve->can_allocate = false;
    return lengthen(reserve, bytes);
}

/* Two threads may extend the file at the same time; both get their blocks. */
static void raise_to(_Atomic uint64_t *value, uint64_t bytes) {
    uint64_t seen = atomic_load(value);
    while (seen < bytes && !atomic_compare_exchange_weak(value, &seen, bytes))
        continue;
}

enum status store__reserve_open(struct store_reserve *reserve, int fd, uint64_t from,
                                uint64_t bytes) {
    CHECK(from < bytes);
    reserve->fd = fd;
    reserve->can_allocate = true;
    atomic_init(&reserve->allocated, 0);
    enum status status = allocate(reserve, from, bytes);
    if (status == STATUS_OK && reserve->can_allocate)
        raise_to(&reserve->allocated, bytes);
    return status;
}

enum status store__reserve_extend(struct store_reserve *reserve, uint64_t bytes, uint64_t used) {
    uint64_t allocated = atomic_load(&reserve->allocated);
    if (bytes <= allocated)
        return STATUS_OK;
    uint64_t from = reserve->can_allocate ? allocated : used;
    enum status status = check_free(reserve, bytes > from ? bytes - from : 0);
    if (status != STATUS_OK)
        return status;
    if (!reserve->can_allocate)
        return lengthen(reserve, bytes);
    status = allocate(reserve, allocated, bytes);
    if (status == STATUS_OK && reserve->can_allocate)
        raise_to(&reserve->allocated, bytes);
    return status;
}
