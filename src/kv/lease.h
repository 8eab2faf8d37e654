/* Leases: keys that are attached to one are deleted when it ends.
 *
 *     KV_TABLE_LEASE      key    lease id (8, big-endian)
 *                         body   varints: granted seconds, index of the entry that granted it,
 *                                and only with a checkpoint: the logged time at which it ends
 *     KV_TABLE_LEASE_KEY  key    lease id, revision (8, big-endian), place (4, big-endian)
 *                         body   empty
 *
 * No lease ends by itself: the leader decides that (src/replica/leases.h), and revokes it by a
 * command. */
#ifndef PHALANX_KV_LEASE_H
#define PHALANX_KV_LEASE_H

#include "kv/change.h"

/* As etcd's. */
#define KV_LEASE_TTL_S_MIN 2
#define KV_LEASE_TTL_S_MAX INT64_C(9000000000)

/* A lease from its sealed record. STATUS_CORRUPT. */
enum status kv__lease_decode(struct bytes key, struct bytes record, struct kv_lease *ret_lease);

/* STATUS_NOT_FOUND: there is no such lease. */
enum status kv__lease_find(struct kv_machine *m, int64_t id, struct kv_lease *ret_lease);

/* Visits the keys of a lease in the order in which they were attached, from `*next` on, which it
 * advances. The visitor may end the walk with STATUS_STALE, which counts as OK. STATUS_BUSY: the
 * command that is being applied has to pause; reads never get it. */
typedef enum status kv_key_visit(void *context, struct bytes key);
enum status kv__lease_each_key(struct kv_machine *m, int64_t id, struct kv_place *next,
                               kv_key_visit *visit, void *context);

/* A list of borrowed keys that grows in `memory`. */
struct kv_keys {
    struct arena *memory;
    struct bytes *keys;
    size_t count;
    size_t capacity;
};
enum status kv__keys_add(struct kv_keys *keys, struct bytes key);
void kv__keys_sort(struct kv_keys *keys);

/* A key's newest version was `old` and is now `new`: attach it to its lease. */
enum status kv__lease_move(struct kv_machine *m, const struct kv_entry *old,
                           const struct kv_entry *new);

enum status kv__lease_grant(struct kv_machine *m, const struct kv_request *request,
                            raft_index index, struct kv_response *response);

/* Removes a lease that has no keys left. */
enum status kv__lease_remove(struct kv_machine *m, int64_t id);

enum status kv__lease_checkpoint(struct kv_machine *m, struct bytes items);

/* Answers a lease read or list, but for the time that is left. */
void kv__lease_read(struct kv_machine *m, const struct kv_request *request,
                    struct kv_response *response);

#endif
