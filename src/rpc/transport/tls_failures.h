/* Counts TLS handshakes that fail, and logs those of incoming connections with their address and
 * reason. Whoever makes an outgoing connection gets the reason as the status of its call. All
 * functions may be called on any thread. */
#ifndef PHALANX_RPC_TRANSPORT_TLS_FAILURES_H
#define PHALANX_RPC_TRANSPORT_TLS_FAILURES_H

#include "base/check.h"

#include <stdbool.h>

struct ssl_st;
struct x509_store_ctx_st;

/* The outcome of a failure, in etcd's words, which operators search for and alert on. */
#define RPC__REJECTED "rejected connection"
#define RPC__REJECTED_CLIENT RPC__REJECTED " on client endpoint"
#define RPC__REJECTED_PEER RPC__REJECTED " on peer endpoint"

/* Call in the ClientHello callback. A failed handshake is then logged with the static text
 * `outcome`, and a complete one is listed in tls_clients.h. False: unknown socket, so refuse. */
MUST_USE bool rpc__tls_observe(struct ssl_st *ssl, const char *outcome);
/* Explains why an observed handshake is about to fail: "the certificate" and `reason`. */
void rpc__tls_refuse_certificate(struct x509_store_ctx_st *store, const char *reason);

/* A connection uses TLS on a plaintext port, or the reverse. */
void rpc__tls_report_scheme(int fd, bool has_tls);
/* Any other refusal of an incoming connection from `address`, host:port. */
void rpc__tls_report(const char *address, const char *reason, const char *outcome);

void rpc__tls_count_outgoing(void);

#endif
