/* Proofs of who sent a hello or a snapshot: a signature with the sender's key (node_key.h), and a
 * tag made with GOSSIP_KEY if there is one. All functions may be called from any thread.
 *
 * A hello's signature covers all of its fields, the receiver's challenge, and which side has
 * dialled. So it is valid on one connection only. It also stops a relay that connects to two nodes
 * and passes on what each of them says: both nodes would have accepted a connection, and neither
 * would have dialled. */
#ifndef PHALANX_PEERS_PROOF_H
#define PHALANX_PEERS_PROOF_H

#include "kv/kv.h"
#include "peers/live_keys.h"
#include "replica/handshake.h"
#include "rpc/nodes.h"

/* The node that signs or checks. */
struct proof_self {
    const struct kv_identity *identity; /* borrowed */
    struct live_keys *keys;             /* borrowed; without any: every node is accepted */
};

/* What a member says of its cluster's members, for whoever was away while they were replaced. It is
 * passed on by others, also when its sender is gone. */
struct voucher {
    raft_id from;
    raft_index index; /* of that configuration, which is committed */
    raft_id ids[MEMBERS_MAX];
    size_t count;
    uint8_t key[NODE_KEY_BYTES];
    uint8_t signature[NODE_SIGNATURE_BYTES];
};

/* A random number that is not 0, for one connection. */
uint64_t proof_challenge(void);

/* Fills in hello->proof_of_sender if the hello answers a challenge. `has_dialled`: this node
 * dialled the connection. */
void proof_sign_hello(const struct proof_self *self, bool has_dialled, struct rpc_hello *hello);
/* `has_dialled`: the sender dialled the connection. */
enum handshake_seal proof_check_hello(const struct proof_self *self, bool has_dialled,
                                      const struct rpc_hello *hello);

void proof_sign_snapshot(const struct proof_self *self, struct rpc_install_head *head);
/* Whether head->from sent it, and for the present start of this node. */
bool proof_check_snapshot(const struct proof_self *self, const struct rpc_install_head *head);

void proof_sign_voucher(const struct proof_self *self, uint64_t cluster_id,
                        struct voucher *voucher);
bool proof_check_voucher(uint64_t cluster_id, const struct voucher *voucher);

#endif
