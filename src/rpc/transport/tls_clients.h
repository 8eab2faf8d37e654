/* The accepted connections that have shown a certificate. A handshake verifies it only once, so it
 * is verified again here when it expires, is revoked, or the listener's files change. All functions
 * may be called on any thread. */
#ifndef PHALANX_RPC_TRANSPORT_TLS_CLIENTS_H
#define PHALANX_RPC_TRANSPORT_TLS_CLIENTS_H

#include "node/node_clients.h"
#include "rpc/transport/connections.h"

struct ssl_st;
struct x509_st;

/* Drops the entry for a descriptor that a new connection has reused. */
void rpc__tls_clients_forget(int fd);

/* The handshake is complete. The connection is listed until `ssl` is freed. */
void rpc__tls_clients_add(struct ssl_st *ssl, struct rpc__socket socket, const char *host);

/* A handshake fails because `leaf` has expired. It counts as used while its client keeps trying. */
void rpc__tls_clients_add_expired(struct ssl_st *ssl, struct x509_st *leaf, const char *host);

/* Closes a listener's connections if its newest context, `context`, would refuse them. `generation`
 * changes with the context. */
void rpc__tls_clients_check(struct ssl_ctx_st *context, uint64_t generation);

/* The last version of the revocation list that did not cover the client's certificate; 0: none can
 * apply. A call keeps this, and counts as revoked if the list changes after its client left. */
uint64_t rpc__tls_client_spared_by(admission_client client);
bool rpc__tls_client_is_revoked(admission_client client, uint64_t spared);

/* Fills the certificates of `clients`. */
void rpc__tls_clients_read(struct node_clients *clients);

#endif
