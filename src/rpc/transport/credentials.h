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

/* Returns credentials for one channel to `host`; the caller releases them. They are not reloaded,
 * so if the generation has changed, replace the channel before it reconnects. */
grpc_channel_credentials *rpc__channel_credentials_new(struct rpc_credentials *credentials,
                                                       const char *host);
uint64_t rpc__credentials_generation(const struct rpc_credentials *credentials);

/* Describes the certificate in use. The credentials must include a certificate. */
struct node_certificate rpc__credentials_certificate(struct rpc_credentials *credentials);

/* The name that every server's certificate carries; NULL: that of the host dialled. */
const char *rpc__credentials_server_name(const struct rpc_credentials *credentials);

/* This process has a peer: see rpc_tls.is_alone. */
void rpc__credentials_expect_peers(void);

/* Whether the caller may act as a node; a refusal is logged. With TLS it needs a certificate with
 * the server name. If no name is set, any certificate or `admits_uncertified_nodes` will do. */
bool rpc__credentials_is_node(const struct rpc_credentials *credentials, grpc_call *call);

/* What is known of the certificate of a dialled server. All zeros: nothing yet. */
struct rpc__server_validity {
    uint64_t revocations_version;
    uint64_t until_s;
};
/* Whether the server's certificate is now expired or revoked. `call` must have had a response. */
bool rpc__credentials_server_has_lapsed(grpc_call *call, struct rpc__server_validity *known);

/* Copies the common name of the client's certificate and returns its length. 0: there is no name,
 * or it is longer than `capacity`. */
size_t rpc__credentials_common_name(grpc_call *call, uint8_t *name, size_t capacity);

/* Returns the token as a metadata value, which the caller owns. gRPC sends only printable ASCII.
 * Other text is never a valid token, and is replaced by a value that every server rejects. */
grpc_slice rpc__credentials_token(const char *token);

#endif
