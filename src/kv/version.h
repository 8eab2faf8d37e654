/* Versions: what a key was from one revision to the next. Each version is written once, under its
 * revision, and never changes:
 *
 *     key    revision (8, big-endian), place within the revision (4, big-endian)
 *     body   u8 flags, then varints: revision - create revision, version, lease, the places of
 *            `previous` and `jump`; then the client's key with its length, then the value
 *
 * The versions of a key form a chain from the newest to the oldest. To find the one of an old
 * revision in few steps, each version also points further back: a jump over 1, 3, 7, 15 ...
 * versions. Number n, counted from 1, is the sum of such lengths, the largest first; it jumps over
 * the last one (Myers, "An applicative random-access stack", 1983). From any of n versions to any
 * older one it takes at most 3 log2(n) steps. */
#ifndef PHALANX_KV_VERSION_H
#define PHALANX_KV_VERSION_H

#include "kv/machine.h"

struct kv_version {
    struct kv_place place;
    bool is_tombstone; /* the key was deleted; then only places and key are set */
    int64_t create_revision;
    int64_t version;
    int64_t lease;
    struct kv_place previous; /* of the same key; revision 0: none */
    struct kv_place jump;
    struct bytes key;
    struct bytes value;
};

/* Appends a place to an internal key, in 12 bytes that sort like it; and reads it from the end of
 * one. */
void kv__key_add_place(struct kv_internal_key *key, struct kv_place place);
struct kv_place kv__key_place(struct bytes key);

/* The internal key of the version at `place`. */
void kv__version_key(struct kv_place place, struct kv_internal_key *ret_key);

/* Decode a version from its sealed record, where its key and its value stay. STATUS_CORRUPT. */
enum status kv__version_decode(struct bytes key, struct bytes record,
                               struct kv_version *ret_version);

enum status kv__version_put(struct kv_machine *m, const struct kv_version *version);

/* The same, but the sealed record goes to `write` instead of the memtable. */
enum status kv__version_emit(struct kv_machine *m, const struct kv_version *version,
                             kv_record_visit *write, void *context);

/* STATUS_NOT_FOUND: there is none, or it was compacted. What `ret_version` points to is borrowed
 * until the base is renewed or a memtable is dropped; later writes do not change it. */
enum status kv__version_get(struct kv_machine *m, struct kv_place place,
                            struct kv_version *ret_version);

/* The version in force at `revision`, going back from the one at `newest`. STATUS_NOT_FOUND: the
 * key did not exist then. */
enum status kv__version_at(struct kv_machine *m, struct kv_place newest, int64_t revision,
                           struct kv_version *ret_version);

/* The same, but a tombstone is returned too. */
enum status kv__version_until(struct kv_machine *m, struct kv_place newest, int64_t revision,
                              struct kv_version *ret_version);

/* `is_counted`: the version is a part of `history_bytes`, unless it is a tombstone. */
enum status kv__version_remove(struct kv_machine *m, struct kv_place place, bool is_counted);

/* The first version at or after `place`. STATUS_NOT_FOUND: there is none. */
enum status kv__version_seek(struct kv_machine *m, struct kv_place place,
                             struct kv_version *ret_version);

static inline struct kv_item kv__version_item(const struct kv_version *version) {
    return (struct kv_item){
        .key = version->key,
        .value = version->value,
        .create_revision = version->create_revision,
        .mod_revision = version->place.revision,
        .version = version->version,
        .lease = version->lease,
    };
}

#endif
