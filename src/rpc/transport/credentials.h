/* Applies struct rpc_credentials to gRPC. NULL stands for plaintext throughout. */
#ifndef PHALANX_RPC_CREDENTIALS_H
#define PHALANX_RPC_CREDENTIALS_H

#include "node/node_certificate.h"
#include "rpc/rpc.h"
#include "rpc/transport/grpc_release.h"

#include <grpc/grpc.h>
#include <stdbool.h>

/* Adds a port to a server that has not started. Each handshake uses the newest valid files. */
void rpc__credentials_add_port(struct rpc_credentials *credentials, grpc_server *server,
                               const char *address);

/* For one channel to `host`; the caller's to release. They keep the files as they are now, so the
 * channel has to be replaced before it reconnects if the generation has changed. */
grpc_channel_credentials *rpc__channel_credentials_new(struct rpc_credentials *credentials,
                                                       const char *host);
uint64_t rpc__credentials_generation(const struct rpc_credentials *credentials);

/* The one in use. They must have one. */
struct node_certificate rpc__credentials_certificate(struct rpc_credentials *credentials);

/* The name that every server's certificate carries; NULL: that of the host dialled. */
const char *rpc__credentials_server_name(const struct rpc_credentials *credentials);

/* This process has a peer: see rpc_tls.is_alone. */
void rpc__credentials_expect_peers(void);

/* Whether a caller may speak as a node; if not, that is logged. With TLS it needs a certificate,
 * and the name in it if there is one. */
bool rpc__credentials_is_node(const struct rpc_credentials *credentials, grpc_call *call);

/* What is known of the certificate of a dialled server. All zeros: nothing yet. */
struct rpc__server_validity {
    uint64_t revocations_version;
    uint64_t until_s;
};
/* Whether it has expired or was revoked since the handshake. The server has responded to `call`. */
bool rpc__credentials_server_has_lapsed(grpc_call *call, struct rpc__server_validity *known);

/* The common name in the certificate of who calls; returns its length. 0: there is none, or it is
 * longer than `capacity`. */
size_t rpc__credentials_common_name(grpc_call *call, uint8_t *name, size_t capacity);

/* A token as the value of metadata; the caller's. gRPC sends printable ASCII only. Any other text
 * is no token, and becomes one that no server takes. */
grpc_slice rpc__credentials_token(const char *token);

#endif
