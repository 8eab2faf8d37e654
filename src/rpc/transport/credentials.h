/* Who this process is to others, and whom it believes. Private to the room. */
#ifndef PHALANX_RPC_CREDENTIALS_H
#define PHALANX_RPC_CREDENTIALS_H

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#include <stdbool.h>

/* For one channel or server; the caller's to release. In the clear without rpc_use_tls(). */
grpc_channel_credentials *rpc__channel_credentials_new(void);
grpc_server_credentials *rpc__server_credentials_new(void);

/* Whether everything goes over TLS. */
bool rpc__credentials_has_tls(void);

/* The name that every server's certificate carries; NULL: that of the host dialled. */
const char *rpc__credentials_server_name(void);

/* Whether the other side, caller or called, may speak as a node. With TLS it needs a certificate,
 * and the name in it if there is one. The core would also take a wildcard's server for it, or a
 * subject's. */
bool rpc__credentials_is_node(grpc_call *call);

/* The common name in the certificate of who calls; returns its length. 0: there is none, or it is
 * longer than `capacity`. */
size_t rpc__credentials_common_name(grpc_call *call, uint8_t *name, size_t capacity);

/* A token as the value of metadata; the caller's. gRPC sends printable ASCII only. Any other text
 * is no token, and becomes one that no server takes. */
grpc_slice rpc__credentials_token(const char *token);

/* Before the library is shut down. */
void rpc__credentials_close(void);

#endif
