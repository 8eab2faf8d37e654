/* The keys of locks and elections. Clients do not mark them, so they are recognized by their form.
 *
 * A lock can be held for longer than its revision is kept. So the origin of each lock key with a
 * lease is stored once more, until the key is deleted. Like the other origins (origin.h), the
 * record lies in KV_TABLE_CONFIGURATION. Only commands of KV_FORMAT_2_4 add or remove it, so
 * kv__lock_form() of a key with a lease is a part of that format.
 *
 *     key    0xfb, create revision (8, big-endian), CRC-32C of the key (4, big-endian)
 *     body   u8 whether the lock was free, varint time, address, user */
#ifndef PHALANX_KV_LOCK_KEY_H
#define PHALANX_KV_LOCK_KEY_H

#include "kv/key_index.h"

enum kv_lock_form {
    KV_LOCK_NONE,
    /* NAME/LEASE, a place in a queue. The lease is in hexadecimal, or in decimal for the elections
     * of Node's etcd3. After an import the key has lost its lease, and still blocks the queue. */
    KV_LOCK_QUEUED,
    /* The key is the whole lock: any key under /locks/ for Python's etcd3, and for Node's a key
     * with a lease and no value. */
    KV_LOCK_SINGLE,
};

enum kv_lock_form kv__lock_form(struct bytes key, int64_t lease, uint64_t value_bytes);

/* Returns the key up to and including its last slash; empty if the key has no slash. */
struct bytes kv__lock_folder(struct bytes key);

/* The command that is being applied has changed the entry of `key` from `old` to `new`. */
enum status kv__lock_key_changed(struct kv_machine *m, struct bytes key, const struct kv_entry *old,
                                 const struct kv_entry *new);

/* The origin of the key's creation, borrowed from the state, and whether it got the lock at once.
 * STATUS_NOT_FOUND: the key has no lease, or was created before all members ran 2.4. */
enum status kv__lock_key_origin(struct kv_machine *m, struct bytes key, int64_t create_revision,
                                struct kv_origin *ret_origin, bool *ret_was_free);

#endif
