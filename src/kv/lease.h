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
MUST_USE enum status kv__lease_decode(struct bytes key, struct bytes record,
                                      struct kv_lease *ret_lease);

/* STATUS_NOT_FOUND: there is no such lease. */
MUST_USE enum status kv__lease_find(struct kv_machine *m, int64_t id, struct kv_lease *ret_lease);

/* The keys that are attached to it, sorted; none if there is no such lease. In the scratch
 * memory. */
MUST_USE enum status kv__lease_keys(struct kv_machine *m, int64_t id, const struct bytes **ret_keys,
                                    size_t *ret_count);

/* A key's newest version was `old` and is now `new`: attach it to its lease. */
MUST_USE enum status kv__lease_move(struct kv_machine *m, const struct kv_entry *old,
                                    const struct kv_entry *new);

MUST_USE enum status kv__lease_grant(struct kv_machine *m, const struct kv_request *request,
                                     raft_index index, struct kv_response *response);

/* Also deletes its keys, in order and under one revision. */
MUST_USE enum status kv__lease_revoke(struct kv_machine *m, const struct kv_request *request,
                                      struct kv_response *response);

MUST_USE enum status kv__lease_checkpoint(struct kv_machine *m, struct bytes items);

/* Answers a lease read or list, but for the time that is left. */
void kv__lease_read(struct kv_machine *m, const struct kv_request *request,
                    struct kv_response *response);

#endif
