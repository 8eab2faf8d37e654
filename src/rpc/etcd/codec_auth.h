/* Messages of etcd's service Auth as bytes. Private to the room. */
#ifndef PHALANX_RPC_ETCD_CODEC_AUTH_H
#define PHALANX_RPC_ETCD_CODEC_AUTH_H

#include "auth/auth.h"
#include "rpc/etcd/codec.h"

/* As rpc__etcd_decode() does, for the methods of this service. */
struct rpc__error rpc__etcd_auth_decode(const struct rpc__method *method, struct bytes body,
                                        struct kv_request *ret_request, void **ret_memory);

/* Copy the password out of a request that has one, or else its hash if it has that. False: nobody
 * can have such a password or hash. */
MUST_USE bool rpc__etcd_password_read(const struct auth *auth, const struct rpc__method *method,
                                      struct bytes body, struct auth_password *ret_password,
                                      bool *ret_has_password);

/* The same request with the hash instead of the password. */
grpc_slice rpc__etcd_password_replace(const struct rpc__method *method, struct bytes body,
                                      const char *hash);

/* AuthenticateResponse. Of `response`, only what is in the header. */
grpc_slice rpc__etcd_token_encode(const struct rpc__etcd_member *member,
                                  const struct kv_response *response, const char *token);

#endif
