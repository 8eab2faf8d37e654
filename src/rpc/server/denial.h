/* Names the user of a request that was denied. etcd's error texts stay as they are. */
#ifndef PHALANX_RPC_SERVER_DENIAL_H
#define PHALANX_RPC_SERVER_DENIAL_H

#include "rpc/server/call.h"

/* The error's text; with the user, if it is a denial of the native API. Lives as long as the
 * call. */
const char *rpc__denial_detail(struct rpc_call *call, struct rpc__error error);

/* Adds the user to the trailers of an op from rpc__ending_init(). The CLI shows it. */
void rpc__denial_add_trailer(grpc_op *op, const struct rpc__caller *caller);

#define RPC__USERS_LAG_TEXT "this member has not caught up with a change of users: try again"

/* Whether the client's certificate names a user, which was ignored because authentication was
 * disabled when the call or its stream began. */
bool rpc__has_unread_certificate(const struct rpc_call *call);

/* A member that has not applied `auth enable` yet takes no user from a certificate. If the call
 * then fails for lack of a user, this makes its response one that clients retry. Queue's thread. */
void rpc__denial_excuse_lag(struct rpc_call *call);

#endif
