/* A segment of the log, as a file: create it, write frames to it, read it, remove it.
 * segment_format.h has the format. */
#ifndef PHALANX_STORE_LOG_SEGMENT_H
#define PHALANX_STORE_LOG_SEGMENT_H

#include "store/directory.h"
#include "store/log/segment_format.h"
#include "store/reserve.h"

/* The file is written with zeros beyond the last frame, at most this far. So the sync of most small
 * frames finds blocks that are already written, and has no change of the file's metadata to make
 * durable. */
#define STORE_SEGMENT_AHEAD_BYTES (256 * KIB)

/* Frames of this size or more are written without zeros after them. The zeros would double the
 * bytes, and such a frame has many entries to share the cost of one change of metadata, from
 * allocated to written blocks. Both kinds of blocks read as zeros after a crash. */
#define STORE_SEGMENT_LARGE_BYTES (2 * KIB)

struct store_segment {
    struct store_segment_head head;
    int fd;
    struct store_reserve reserve;
    uint64_t size;          /* length of the file when it was opened or created */
    uint64_t recovered_end; /* of the frames that the start found; 0 in a new segment */
    uint64_t zeroed;        /* the file is written up to here, with frames or zeros */
    uint64_t small_bytes; /* in frames below STORE_SEGMENT_LARGE_BYTES since the last larger one */
    unsigned users;       /* readers; guarded by the log's mutex */
    bool is_dropped;      /* the last reader closes it; guarded by the log's mutex */
    /* The last result of store__segment_disk_bytes(), and `reserve.allocated` at that time. */
    _Atomic uint64_t disk_bytes; /* 0: to be measured again */
    uint64_t measured_allocated; /* guarded by the log's mutex */
};

/* Create an empty file in `folder`, with a durable name. It takes no blocks.
 *
 * STATUS_OVERLOAD, STATUS_NO_MEMORY  no descriptor or no memory is free at the moment.
 * STATUS_DISK_FULL, STATUS_IO        the disk is full, or the device failed.
 *
 * After any of these there is no file. */
enum status store__segment_prepare(const char *folder, uint64_t number,
                                   struct store_segment **ret_segment);
/* Write the head of an empty file and allocate `room_bytes` for frames, both durable. Needs no
 * further descriptor. STATUS_DISK_FULL: the file is empty again. STATUS_IO. */
enum status store__segment_begin(struct store_segment *segment,
                                 const struct store_segment_head *head, uint64_t room_bytes);
/* Close a segment without frames and remove its file. NULL is fine. */
void store__segment_discard(struct store_segment *segment, const char *folder);

/* store__segment_prepare() and store__segment_begin() in one call. After a failure there is no
 * file. */
enum status store__segment_create(const char *folder, const struct store_segment_head *head,
                                  uint64_t room_bytes, struct store_segment **ret_segment);

/* Open the file and sync it, so that what a killed process wrote is on the disk. STATUS_NOT_FOUND,
 * STATUS_CORRUPT, STATUS_UNSUPPORTED, STATUS_IO. */
enum status store__segment_open(const char *folder, uint64_t number, bool is_read_only,
                                struct store_segment **ret_segment);
void store__segment_close(struct store_segment *segment);

/* Remove the file. It is fine if there is none. */
enum status store__segment_remove(const char *folder, uint64_t number);

/* Whether the file has no first frame. */
enum status store__segment_is_blank(const char *folder, uint64_t number, bool *ret_is_blank);

/* Call `visit` with the number of each segment in `folder`, in any order. */
typedef enum status store_segment_name_visit(void *context, const char *folder, uint64_t number);
enum status store__segment_each(const char *folder, store_segment_name_visit *visit, void *context);

/* Read the file into memory, which the caller frees. The part before `from` is not read, and is
 * zeros. STATUS_IO, STATUS_NO_MEMORY. */
enum status store__segment_load(struct store_segment *segment, uint64_t from, uint8_t **ret_memory,
                                struct bytes *ret_file);

/* Allocate the missing blocks between the last frame and the end of the file. It is no error if the
 * disk has no space for them at a start: they are allocated later, before they are needed. */
enum status store__segment_settle(struct store_segment *segment, uint64_t end);

/* Allocate blocks for frames up to `end`, for the zeros after them, and for `keep_bytes` more.
 * `used` bytes are already written. From any thread. STATUS_DISK_FULL, STATUS_IO. */
enum status store__segment_make_room(struct store_segment *segment, uint64_t used, uint64_t end,
                                     uint64_t keep_bytes);

/* Write `len` bytes at `offset` and sync. `memory` has STORE_SEGMENT_AHEAD_BYTES more, which the
 * call may overwrite. The space was allocated before.
 *
 * STATUS_DISK_FULL  there was no space after all, on a file system that cannot guarantee it. The
 *                   place is zeros again, unless it held the same frame before.
 * STATUS_IO         what is in the file is unknown. */
enum status store__segment_write(struct store_segment *segment, uint64_t offset, uint8_t *memory,
                                 size_t len);

/* Overwrite the bytes `from` to `to` with zeros, and sync. */
enum status store__segment_clear(struct store_segment *segment, uint64_t from, uint64_t to);

/* Free the blocks after the last frame, or those of the frames before `offset`. Where the file
 * system cannot do that, they are freed when the file is removed. */
void store__segment_trim(struct store_segment *segment, uint64_t end);
void store__segment_punch(struct store_segment *segment, uint64_t offset);

/* The caller holds the log's mutex. */
uint64_t store__segment_disk_bytes(struct store_segment *segment);

#endif
