/* The format of a snapshot stream. All numbers are little-endian.
 *
 *     preamble   "PHLXSNAP", u32 version
 *     frames     u8 type, u32 length, u32 CRC32C, payload
 *
 * A frame has at most 64 KiB with its head. Its CRC32C covers its number in the stream (u64, from
 * 0), its type and its payload, so no frame can be lost, repeated or swapped unnoticed.
 *
 *     'H'  once, first: u64 cluster id, then the body of the meta record (kv/record.h)
 *     'R'  records, in key order, without the meta record: for each, u16 key length, u32 record
 *          length, the internal key, the sealed record. A record may continue in the next frame.
 *     'E'  once, last: u64 count of records, u64 their hash
 *
 * A tail may follow: zeros up to a multiple of 512 bytes, then 32 bytes. These are etcdctl's
 * digest, or a stamp: "PHLXTIME", u64 seconds since 1970, u64 missing entries, u32 whether it was
 * current, u32 CRC32C of the tail. */
#ifndef PHALANX_STORE_SNAPSHOT_STREAM_H
#define PHALANX_STORE_SNAPSHOT_STREAM_H

#include "kv/record.h"
#include "store/store.h"

#define STORE_STREAM_MAGIC_BYTES ((size_t)8)
#define STORE_STREAM_VERSION 2
#define STORE_STREAM_VERSION_1 1 /* of version 1.0: keys without history */
#define STORE_STREAM_PREAMBLE_BYTES (STORE_STREAM_MAGIC_BYTES + 4)
#define STORE_FRAME_BYTES_MAX (64 * KIB)
#define STORE_FRAME_HEAD_BYTES ((size_t)9)
#define STORE_FRAME_PAYLOAD_MAX (STORE_FRAME_BYTES_MAX - STORE_FRAME_HEAD_BYTES)
#define STORE_RECORD_HEAD_BYTES ((size_t)6)
#define STORE_TAIL_PAGE_BYTES ((size_t)512)
#define STORE_TAIL_END_BYTES ((size_t)32)

enum store_frame { STORE_FRAME_HEADER = 'H', STORE_FRAME_RECORDS = 'R', STORE_FRAME_END = 'E' };

uint32_t store__frame_crc(uint64_t number, uint8_t type, struct bytes payload);

/* False: the stamp is corrupt. A tail without a stamp leaves `ret_stamp` as it is. */
MUST_USE bool store__stamp_decode(struct bytes tail, struct store_stamp *ret_stamp);

/* A stream of format 1 may wrap one of today's format, in records that older versions keep and
 * ignore. Today's readers use only the wrapped stream.
 *
 *     KV_TABLE_SESSION alone           first; u64 cluster ID. If it is not the header's, an older
 *                                      version has restored the wrapper, and it is obsolete
 *     KV_TABLE_CONFIGURATION, number   the parts of the wrapped stream */
static inline bool store__is_wrapper(struct bytes key) {
    return key.data[0] == (key.len == 1 ? KV_TABLE_SESSION : KV_TABLE_CONFIGURATION);
}

/* Reads a stream piece by piece and checks its frames, seals, key order, count and hash. */
struct store_stream;

/* `visit` receives each record after it was checked. NULL: only check the stream. */
enum status store__stream_new(kv_record_visit *visit, void *context,
                              struct store_stream **ret_stream);
void store__stream_free(struct store_stream *stream);

/* STATUS_CORRUPT, STATUS_UNSUPPORTED, or what `visit` returned. After a failure all further calls
 * return the same status. */
enum status store__stream_write(struct store_stream *stream, struct bytes chunk);

/* The stream has ended. STATUS_OK: it was complete. STATUS_CORRUPT: a part is missing. */
enum status store__stream_finish(struct store_stream *stream);

/* What is known so far: cluster id and meta from the first record on. */
const struct store_snapshot_info *store__stream_info(const struct store_stream *stream);

#endif
