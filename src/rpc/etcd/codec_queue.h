/* Queues of keys, as the services Lock and Election and etcd's own clients know them, and the
 * messages of clients that want a place. Private to the room. */
#ifndef PHALANX_RPC_ETCD_CODEC_QUEUE_H
#define PHALANX_RPC_ETCD_CODEC_QUEUE_H

#include "rpc/etcd/codec.h"

/* The longest: a sign, 16 digits, and the zero. */
#define RPC__LEASE_TEXT_BYTES 18

/* All keys of a queue begin with its name and a slash. `memory` has a byte more than `name`. */
struct bytes rpc__etcd_queue_prefix(struct bytes name, uint8_t *memory);
/* The end of a key, as etcd's clients write it. Returns its length. */
size_t rpc__etcd_queue_lease_text(int64_t lease, char text[RPC__LEASE_TEXT_BYTES]);
/* The key that was created first. Borrows `prefix`, and `memory` of as many bytes. */
struct kv_range rpc__etcd_queue_first(struct bytes prefix, uint8_t *memory);

struct rpc__candidate {
    struct bytes name;
    struct bytes value;
    int64_t lease; /* 0: none was given */
};

/* A LockRequest or CampaignRequest, by `method`; the bytes lie in `body`. False: it is not. */
bool rpc__etcd_decode_candidate(const struct rpc__method *method, struct bytes body,
                                struct rpc__candidate *ret_candidate);

#endif
