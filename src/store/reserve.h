/* Reserved disk space: a store's file has more allocated blocks than it uses, so that writes that
 * must not fail (a vote, a cut, a flush) succeed on a full disk.
 *
 * LMDB cannot do this for us: it turns a short write into EIO, which we take for a broken device.
 * So space is allocated before anything is written, and a write that gets no space is refused
 * cleanly. */
#ifndef PHALANX_STORE_RESERVE_H
#define PHALANX_STORE_RESERVE_H

#include "base/check.h"
#include "base/status.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct store_reserve {
    int fd;
    _Atomic uint64_t allocated; /* bytes from the start of the file that have allocated blocks */
    bool can_allocate;          /* fallocate() works here; otherwise ask for free space */
};

/* The status for `errno` after a system call that needed disk space. */
enum status store__disk_status(void);

/* Free bytes on the disk; 0 also when that is unknown. */
uint64_t store__disk_free_bytes(int fd);

/* Allocate blocks for the bytes `from` to `bytes` of the file, holes included, and make the file at
 * least `bytes` long. Does not touch what is before `from`. Statuses as for
 * store__reserve_extend(). */
enum status store__reserve_open(struct store_reserve *reserve, int fd, uint64_t from,
                                uint64_t bytes);

/* Make sure that the first `bytes` of the file have blocks; `used` of them are already written.
 * Makes no system call if they have. From any thread.
 *
 * STATUS_DISK_FULL  the disk has no space for them.
 * STATUS_IO         the device failed. */
enum status store__reserve_extend(struct store_reserve *reserve, uint64_t bytes, uint64_t used);

#endif
