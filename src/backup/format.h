/* The archive's format: object names, the envelope of each object, and the records of a segment. */
#ifndef PHALANX_BACKUP_FORMAT_H
#define PHALANX_BACKUP_FORMAT_H

#include "backup/archive.h"
#include "backup/buffer.h"
#include "node/shared_key.h"

/* Call before the other functions. Repeated calls are safe. */
void backup__init_format(void);

/* ---- Names --------------------------------------------------------------------------------- */

enum backup_kind {
    BACKUP_BASE, /* the manifest of a snapshot, written after its parts */
    BACKUP_PART,
    BACKUP_LOG,  /* a small segment, which may be merged */
    BACKUP_PACK, /* a full or merged segment */
    /* Notes: empty objects whose names carry the information. */
    BACKUP_CLAIM, /* a writer starts to use a tag; `first` is the term of the entry at its index */
    BACKUP_VOID,  /* a copied cluster wrote this claim: ignore all objects with its tag */
    BACKUP_CLOCK, /* the leader's clock jumped, or was wrong, by `first` milliseconds */
    /* The lineage, since 2.4 (lineage.c). These notes never expire. */
    BACKUP_FACTS,
    BACKUP_SOURCE,
    BACKUP_PREDECESSOR,
    BACKUP_SEAL,
    BACKUP_FAILOVER, /* since 2.5 */
    BACKUP_OTHER,    /* any other name in a cluster's folder, such as the heartbeat's */
};

struct backup_object {
    uint64_t cluster_id;
    uint64_t first; /* segment: its first index; base: its count of parts; part: its number */
    struct backup_point end; /* a part sets only `at_ms`, to the time of its base */
    uint64_t id;             /* a writer's tag, then random; a base shares it with its parts */
    enum backup_kind kind;
    /* Not in the name: */
    bool is_read;
    bool is_corrupt;
    bool is_removed;
    bool is_refuted; /* a claim that the archived log contradicts */
    uint64_t bytes;
};

static inline bool backup__is_segment(const struct backup_object *object) {
    return object->kind == BACKUP_LOG || object->kind == BACKUP_PACK;
}

#define BACKUP_NAME_BYTES 128
const char *backup__print_name(char name[BACKUP_NAME_BYTES], const struct backup_object *object);
bool backup__parse_name(const char *name, struct backup_object *ret_object);

uint64_t backup__new_id(uint32_t writer);
static inline uint32_t backup__writer_of(const struct backup_object *object) {
    return (uint32_t)(object->id >> 32);
}

/* ---- The envelope -------------------------------------------------------------------------- */

#define BACKUP_KEYS_MAX ((size_t)8)

/* The first key encrypts, and any key can decrypt. Without keys, objects are not encrypted. */
struct backup_keys {
    size_t count;
    uint8_t keys[BACKUP_KEYS_MAX][SHARED_KEY_BYTES];
};

enum backup_protection { BACKUP_PLAINTEXT, BACKUP_FIRST_KEY, BACKUP_OLDER_KEY, BACKUP_UNKNOWN_KEY };

/* Identifies a key without revealing it. */
uint64_t backup__key_id(const uint8_t key[SHARED_KEY_BYTES]);

/* Compress `content`, and encrypt it with the first key if there is one. False: no memory. */
MUST_USE bool backup__seal(const struct backup_keys *keys, const char *name, struct bytes content,
                           struct backup_buffer *ret_sealed);

/* Decrypts and decompresses `sealed`, which it overwrites. Returns NULL, or what is wrong with the
 * object. `ret_protection` is also set if the key is what is wrong. */
MUST_USE const char *backup__unseal(const struct backup_keys *keys, const char *name,
                                    struct backup_buffer *sealed, struct backup_buffer *ret_content,
                                    enum backup_protection *ret_protection);

/* ---- Segments ------------------------------------------------------------------------------ */

/* The state after an entry, and when it was reached. A mark precedes the entries that it dates. */
struct backup_mark {
    struct backup_point point;
    uint64_t hash;
    uint64_t late_ms;       /* how much earlier the entries may have been acknowledged */
    uint64_t applied_at_ms; /* on clock_ms(); not stored */
};

/* The wall clock counts as having jumped once it differs from clock_ms() by this much. */
#define BACKUP_CLOCK_JUMP_MS 2000

static inline uint64_t backup__earliest_ms(const struct backup_mark *mark) {
    return mark->point.at_ms - least(mark->late_ms, mark->point.at_ms);
}

/* False: as for backup__reserve(). */
MUST_USE bool backup__put_mark(struct backup_buffer *segment, const struct backup_mark *mark);
MUST_USE bool backup__put_entry(struct backup_buffer *segment, const struct raft_entry *entry);

/* Starts as zeros, with a segment's content in `rest`. */
struct backup_cursor {
    struct bytes rest;
    struct raft_entry entry;
    struct backup_mark mark; /* at or after `entry` */
};

/* False: there is no further entry. The segment is malformed unless `rest` is then empty. */
bool backup__next_entry(struct backup_cursor *cursor);

#endif
