/* Makes gRPC's outgoing connections follow the same rules as the listeners. */
#ifndef PHALANX_RPC_TRANSPORT_TLS_CLIENT_H
#define PHALANX_RPC_TRANSPORT_TLS_CLIENT_H

#include "rpc/transport/grpc_release.h"
#include "rpc/transport/tls_verify.h"

/* Begins the status of a call whose server was refused; the verifier's reason follows. */
#define RPC__SERVER_REFUSED "TLS handshake failed: the certificate there "

/* Makes `options` verify servers by `rules` and by the CAs and revocation lists of `context`. The
 * caller may free both afterward.
 *
 * The versions and cipher suites of `context` apply from now on to all outgoing gRPC connections of
 * this process, which has one setting for each. */
void rpc__tls_client_configure(grpc_tls_credentials_options *options, SSL_CTX *context,
                               const struct rpc__tls_rules *rules);

/* How many certificates of servers this process has received. */
uint64_t rpc__tls_client_handshakes(void);

#endif
