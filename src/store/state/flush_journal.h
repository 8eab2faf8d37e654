/* The redo journal of a flush: an immutable memtable in one file, mostly without the new versions
 * of keys (flush_part.h). It is complete and synced before the first of several transactions writes
 * these records to the state. A crash between the transactions leaves a partly written flush. The
 * next start then writes all records of the journal, which is safe to repeat.
 *
 * There is one file beside the state's. Each flush that needs it overwrites it. It keeps its
 * blocks, so that a flush on a full disk has them.
 *
 * The format, little-endian:
 *
 *     head     8 bytes magic, u32 version, u64 bytes of body, u32 CRC32C of the body,
 *              the body of the meta record (kv/record.h), u32 CRC32C of the head before it
 *     body     for each record, in key order: u16 length of the key, u32 length of the record
 *              (UINT32_MAX: a tombstone), key, record */
#ifndef PHALANX_STORE_STATE_FLUSH_JOURNAL_H
#define PHALANX_STORE_STATE_FLUSH_JOURNAL_H

#include "store/reserve.h"
#include "store/state/flush_part.h"
#include "store/store.h"

struct store_journal {
    int fd;
    bool is_version_1; /* only for reading: its head has the shorter meta of version 1.0 */
    uint64_t reserve_bytes;
    struct store_reserve reserve;
};

/* Open `<folder>/flush.journal` or create it, with a durable name. Allocate `reserve_bytes` if the
 * disk has space. STATUS_IO, STATUS_INVALID: the path is too long. */
enum status store__journal_open(const char *folder, uint64_t reserve_bytes,
                                struct store_journal *ret_journal);
void store__journal_close(struct store_journal *journal);

/* Frees the disk space of a journal that no flush needs, before it is closed. */
void store__journal_trim(struct store_journal *journal);

/* Whether its blocks are allocated; allocates them again when the disk has space. From any
 * thread. */
bool store__journal_has_room(struct store_journal *journal);

/* Write the records of `part` as the complete journal and sync it. STATUS_DISK_FULL: nothing was
 * written. STATUS_IO. */
enum status store__journal_write(struct store_journal *journal, const struct kv_flush *flush,
                                 const struct store_flush_part *part);

/* Read the last journal. `ret_body` has its records; the caller frees it.
 *
 * STATUS_NOT_FOUND            none was ever written.
 * STATUS_CORRUPT              it is incomplete or damaged.
 * STATUS_UNSUPPORTED          a newer version wrote it.
 * STATUS_IO, STATUS_NO_MEMORY */
enum status store__journal_read(const struct store_journal *journal, struct kv_meta *ret_meta,
                                uint8_t **ret_body, size_t *ret_len);

/* Read the next record of a body and advance `body`. STATUS_NOT_FOUND: there are no more records.
 * STATUS_CORRUPT: the format is wrong. */
enum status store__journal_next(struct wire_reader *body, struct bytes *ret_key,
                                struct bytes *ret_record);

#endif
