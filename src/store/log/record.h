/* The format of the log's records in LMDB: everything but entries and votes, which are in the
 * segments (segment_format.h). Numbers are little-endian, except in keys, where they are big-endian
 * so that they sort.
 *
 *     key 1, 1            hard state, as of the start of the segments' frames
 *     key 1, 2            identity
 *     key 1, 3            cut point: the last entry that was cut
 *     key 1, 4            generation of the current state
 *     key 1, 5            segments: where their frames start, and the newest one
 *     key 1, 6            the configuration that this node bootstrapped its cluster with
 *     key 1, 7            how often this node has started
 *     key 2, group        the nonces of STORE_LOG_STARTS_GROUP starts in a row, 8 bytes each
 *     key 4, name         a note: a small value of another room
 *
 * A group in a key is a big-endian u64, from 0. Every record is sealed (kv/record.h). A format
 * version of one byte follows the seal. */
#ifndef PHALANX_STORE_LOG_RECORD_H
#define PHALANX_STORE_LOG_RECORD_H

#include "kv/record.h"
#include "store/log/segment_format.h"
#include "store/store.h"

enum store_log_meta {
    STORE_LOG_HARD = 1,
    STORE_LOG_IDENTITY = 2,
    STORE_LOG_CUT = 3,
    STORE_LOG_STATE = 4,
    STORE_LOG_SEGMENTS = 5,
    STORE_LOG_BOOTSTRAP = 6,
    STORE_LOG_STARTS = 7,
};

/* Starts that share a record. It is 1 KiB long, so a start writes little more than its nonce. */
#define STORE_LOG_STARTS_GROUP ((size_t)128)

#define STORE_LOG_META_BYTES_MAX ((size_t)96 + RAFT_CONFIGURATION_BYTES_MAX)
#define STORE_LOG_META_KEY_BYTES ((size_t)2)
#define STORE_LOG_STARTS_KEY_BYTES ((size_t)9)
#define STORE_LOG_NOTE_KEY_BYTES_MAX (1 + STORE_NOTE_KEY_BYTES_MAX)
#define STORE_LOG_HEAD_BYTES ((size_t)5) /* seal and version */

/* The last entry that was cut; index 0: none was. */
struct store_cut_point {
    raft_index index;
    raft_term term;
    struct raft_configuration configuration; /* the newest at or below `index`; count 0: none */
    raft_term configuration_term;            /* of its entry, at most */
};

/* Which segments there are, and the place of the first frame that still counts. */
struct store_segments {
    uint64_t first;
    struct store_segment_place start; /* in segment `first` */
    uint64_t newest;
};

/* Build a key in the caller's memory. */
struct bytes store__log_meta_key(enum store_log_meta meta,
                                 uint8_t memory[STORE_LOG_META_KEY_BYTES]);
struct bytes store__log_starts_key(uint64_t group, uint8_t memory[STORE_LOG_STARTS_KEY_BYTES]);
struct bytes store__log_note_key(struct bytes name, uint8_t memory[STORE_LOG_NOTE_KEY_BYTES_MAX]);

/* The note's name in a key. False: the key belongs to another table. */
bool store__log_name_of_note(struct bytes key, struct bytes *ret_name);

/* Build a complete sealed record in the caller's memory. */
struct bytes store__log_hard_record(const struct raft_hard_state *hard,
                                    uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_identity_record(const struct kv_identity *identity,
                                        uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_cut_record(const struct store_cut_point *cut,
                                   uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_state_record(uint64_t generation, uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_start_count_record(uint64_t count,
                                           uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_segments_record(const struct store_segments *segments,
                                        uint8_t memory[STORE_LOG_META_BYTES_MAX]);
struct bytes store__log_bootstrap_record(const struct raft_configuration *configuration,
                                         uint8_t memory[STORE_LOG_META_BYTES_MAX]);

/* Seal a value under a key, for notes and start nonces. `record` has STORE_LOG_HEAD_BYTES plus the
 * value's length. */
void store__log_value_encode(struct bytes value, struct bytes key, uint8_t *record);

/* Decode a sealed record. STATUS_CORRUPT: the checksum does not match, or the content makes no
 * sense. STATUS_UNSUPPORTED: a newer version wrote it. */
enum status store__log_hard_decode(struct bytes record, struct raft_hard_state *ret_hard);
enum status store__log_identity_decode(struct bytes record, struct kv_identity *ret_identity);
enum status store__log_cut_decode(struct bytes record, struct store_cut_point *ret_cut);
enum status store__log_state_decode(struct bytes record, uint64_t *ret_generation);
enum status store__log_start_count_decode(struct bytes record, uint64_t *ret_count);

enum status store__log_segments_decode(struct bytes record, struct store_segments *ret_segments);
enum status store__log_bootstrap_decode(struct bytes record,
                                        struct raft_configuration *ret_configuration);

/* If `*record` is a valid meta record of version 1.0, rebuild it in today's format in `memory`, and
 * return true. The secret key of such an identity is meaningless. */
bool store__log_record_upgrade(struct bytes key, struct bytes *record,
                               uint8_t memory[STORE_LOG_META_BYTES_MAX]);

/* The value borrows from `record`. */
enum status store__log_value_decode(struct bytes key, struct bytes record, struct bytes *ret_value);

#endif
