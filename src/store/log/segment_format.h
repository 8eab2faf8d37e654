/* The format of a segment, a file of the log. All numbers are little-endian.
 *
 *     file     head, frames, zeros
 *     head     one page: magic, version, CRC32C of the page, struct store_segment_head, zeros
 *     frames   one after the other; each is written and synced at once, and has a group of batches
 *     zeros    up to the end of what is allocated, at least STORE_SEGMENT_SLACK_BYTES
 *
 *     frame    u32 CRC32C, u32 magic, u64 number, u32 bytes of records, u32 count of records,
 *              u32 count of zero sectors, u32 magic; then its records
 *     record   u32 CRC32C, u32 bytes of payload, u64 index, u64 term, u8 type, 3 zeros,
 *              u32 bytes since the frame's start; then the payload, zeros up to a multiple of 8
 *
 * The checksums of frames and records also cover the segment's salt and their own offset, so bytes
 * that were copied from elsewhere never pass the check. Frames are numbered through all segments.
 *
 * How a start tells an interrupted write from damage: when a frame is written, only zeros follow
 * the last one, and the disk writes a sector completely or not at all. So an interrupted frame
 * lacks whole sectors, which are zero where the frame has other bytes. It was never acknowledged,
 * and is dropped. Any other frame that fails its check is damaged. So is one that another frame
 * follows, since that was written only after the first one's sync. One case cannot be told apart: a
 * sector of the very last frame that the disk itself turned into zeros looks like an interrupted
 * write. */
#ifndef PHALANX_STORE_LOG_SEGMENT_FORMAT_H
#define PHALANX_STORE_LOG_SEGMENT_FORMAT_H

#include "kv/record.h"

#define STORE_SEGMENT_HEAD_BYTES ((size_t)4096)
#define STORE_SEGMENT_SLACK_BYTES ((size_t)4096)
#define STORE_SEGMENT_FRAME_BYTES ((size_t)32)
#define STORE_SEGMENT_RECORD_BYTES ((size_t)32)

/* The types of records that are not entries. Their numbers differ from those of enum
 * raft_entry_type. */
enum store_segment_type {
    STORE_SEGMENT_HARD = 16,     /* hard state; index: the vote, term: the term */
    STORE_SEGMENT_TRUNCATE = 17, /* removes the entries from `index` on */
};

/* A truncation at this index removes nothing, and its term is a commit index. */
#define STORE_SEGMENT_COMMIT_INDEX UINT64_MAX

struct store_segment_head {
    uint64_t number;       /* from 1 */
    uint64_t salt;         /* random */
    uint64_t node;         /* identity of the node that wrote it */
    uint64_t previous_end; /* of the frames in the segment before it */
    uint64_t first_frame;  /* number of its first frame */
};

struct store_segment_record {
    uint8_t type; /* enum raft_entry_type or enum store_segment_type */
    uint64_t index;
    uint64_t term;
    struct bytes payload;
    uint32_t back; /* bytes since its frame's start */
};

/* The place of a frame, or of the next one to write. */
struct store_segment_place {
    uint64_t offset;
    uint64_t frame; /* its number */
};

void store__segment_head_encode(const struct store_segment_head *head,
                                uint8_t page[STORE_SEGMENT_HEAD_BYTES]);
/* STATUS_CORRUPT; STATUS_UNSUPPORTED: a newer version wrote it. */
enum status store__segment_head_decode(struct bytes page, struct store_segment_head *ret_head);

/* The size of a record with its padding. */
size_t store__segment_record_bytes(size_t payload_len);

/* Builds one frame in the caller's memory: begin, add its records, end. */
struct store_frame_writer {
    uint8_t *memory;
    size_t capacity;
    size_t len;
    uint32_t records;
    uint64_t salt;
    struct store_segment_place place;
};

struct store_frame_writer store__frame_begin(const struct store_segment_head *head,
                                             const struct store_segment_place *place,
                                             uint8_t *memory, size_t capacity);
/* Returns the record's offset in the segment. Fills in `back`. */
uint64_t store__frame_add(struct store_frame_writer *w, const struct store_segment_record *record);
struct bytes store__frame_end(struct store_frame_writer *w);

/* The head of the frame at `offset`. False: there is no frame. */
struct store_frame_head {
    uint64_t number;
    uint32_t body_bytes;
    uint32_t records;
    uint32_t zero_sectors;
};

bool store__frame_head_decode(uint64_t salt, uint64_t offset, struct bytes bytes,
                              struct store_frame_head *ret_head);

/* Decode the record at `offset`, which is at the start of `bytes`. The payload borrows from them.
 * STATUS_NOT_FOUND: `bytes` are too few, and `*ret_bytes` are needed. STATUS_CORRUPT. */
enum status store__segment_record_decode(uint64_t salt, uint64_t offset, struct bytes bytes,
                                         struct store_segment_record *ret_record,
                                         size_t *ret_bytes);

/* Reads `back` from a record's head without checking it. The caller must check what it finds
 * there. */
uint32_t store__segment_record_back(const uint8_t head[STORE_SEGMENT_RECORD_BYTES]);

/* ---- Scanning a whole file (segment_scan.c) ------------------------------------------------ */

/* Pass the records of all intact frames from `*place` on to `visit`, and move `*place` behind them.
 * `ret_last` is the offset of the last frame. Stops at the first status that is not OK and returns
 * it. */
typedef enum status store_segment_visit(void *context, const struct store_segment_record *record,
                                        uint64_t offset);
enum status store__segment_scan(const struct store_segment_head *head, struct bytes file,
                                struct store_segment_place *place, uint64_t *ret_last,
                                store_segment_visit *visit, void *context);

/* Check what follows the last intact frame of the newest segment: nothing, or an interrupted write.
 * `ret_end` is the offset after its last byte that is not zero. STATUS_CORRUPT: something that was
 * acknowledged is damaged or missing. */
enum status store__segment_check_tail(const struct store_segment_head *head, struct bytes file,
                                      const struct store_segment_place *end, uint64_t *ret_end);

#endif
