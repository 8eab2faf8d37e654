/* The client's address, certificate name and message, for the origin of its writes. They are kept
 * with the call's caller, so the calls inside the server that share it have them too. Private to
 * the module. */
#ifndef PHALANX_RPC_SERVER_SENDER_H
#define PHALANX_RPC_SERVER_SENDER_H

#include "kv/kv.h"

struct rpc_call;

/* Metadata of a forwarded call: rpc__sender_encode(). It counts only with a member's ticket. */
#define RPC__SENDER "phalanx-sender-bin"

/* An inspection needs one for the record of reads (access.h). */
static inline bool rpc__needs_sender(const struct kv_request *request) {
    return kv_request_is_write(request) || request->operation == KV_INSPECT;
}

/* Find the sender of a call that has arrived on a connection, before its caller is shared. Does
 * nothing for a call inside the server. Queue's thread. */
void rpc__sender_find(struct rpc_call *call);

/* Whether a call of its own has the ticket of a member that is linked to this node. */
bool rpc__is_from_member(const struct rpc_call *call);

/* Notes whether a member has sent a call of its own on a detour. That still holds if the member's
 * link closes before the response. Queue's thread. */
void rpc__detour_find(struct rpc_call *call);

/* What a node says of the sender when it forwards a call that needs one. Borrows `memory`. */
#define RPC__SENDER_BYTES_MAX (4 + IP_V6_BYTES + KEY_BYTES_MAX + KV_MESSAGE_BYTES_MAX)
struct bytes rpc__sender_encode(const struct rpc_call *call,
                                uint8_t memory[static RPC__SENDER_BYTES_MAX]);

/* Sets the sender as reported by a forwarding member. Invalid bytes leave it unknown. */
void rpc__sender_take(struct rpc_call *call, struct bytes encoded);

#endif
