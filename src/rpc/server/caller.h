/* Who sends a call. Private to the module. */
#ifndef PHALANX_RPC_CALLER_H
#define PHALANX_RPC_CALLER_H

#include "auth/auth.h"
#include "rpc/server/call.h"
#include "rpc/server/sender.h"

/* A user identified by a token, a certificate or a forwarding member. Shared by a stream and its
 * requests. An anonymous client that writes also gets this struct, for `sender`. */
struct rpc__caller {
    atomic_uint refs;
    bool has_ended; /* invalid token: no user is set, and the first response reports it */
    struct auth_login login;
    struct kv_sender sender;
    uint8_t message[KV_MESSAGE_BYTES_MAX + 1]; /* of `sender`; one byte more shows it too long */
};

/* The call's caller, which is not shared yet. Makes one without a user if there is none. */
struct rpc__caller *rpc__caller_own(struct rpc_call *call);

/* These accept NULL, which stands for an anonymous caller. */
struct rpc__caller *rpc__caller_ref(struct rpc__caller *caller);
void rpc__caller_unref(struct rpc__caller *caller);
struct kv_caller rpc__caller_of(const struct rpc__caller *caller);

/* Whether authentication is enabled in this node's state. */
bool rpc__has_auth(const struct rpc_server *server);

/* Whether another member reports an `auth enable` that this node has yet to apply. */
bool rpc__has_missed_auth(struct rpc_server *server);

/* Whether authentication is known to be disabled. A node that has not caught up since its start
 * cannot tell: it asks the state machine, which waits for that. */
bool rpc__is_open_to_all(struct rpc_server *server);

/* The response to a read of local state while another member reports an `auth enable` that this
 * node has yet to apply. NULL for any other call. */
const struct kv_response *rpc__stale_read_refusal(const struct rpc_call *call);

/* Whether the call needs its caller's login, and that has ended since its check. Any thread. */
bool rpc__call_has_lost_login(const struct rpc_call *call);

/* Writes the signed identity of the call's user to `ret_text`, for the node that the call is
 * forwarded to. False: authentication is not enabled. */
bool rpc__caller_sign(const struct rpc_call *call, char ret_text[static AUTH_TOKEN_BYTES_MAX]);

#endif
