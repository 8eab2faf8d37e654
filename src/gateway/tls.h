/* TLS on a non-blocking socket. Certificates, their renewal and the policy for clients are those of
 * the listener's credentials, which gRPC uses too. */
#ifndef PHALANX_GATEWAY_TLS_H
#define PHALANX_GATEWAY_TLS_H

#include "gateway/buffer.h"
#include "gateway/gateway.h"

#include <sys/types.h>

struct ssl_st;

/* The first reads do the handshake. NULL: no memory. */
struct ssl_st *gateway__tls_accept(struct gateway_listener_config *listener, int fd);
/* Leaves the socket open. NULL is fine. */
void gateway__tls_close(struct ssl_st *tls);

/* Like recv() and send(), with EAGAIN. */
ssize_t gateway__tls_read(struct ssl_st *tls, uint8_t *data, size_t capacity);
ssize_t gateway__tls_write(struct ssl_st *tls, struct bytes data);

/* Add the common name of the client's verified certificate as a binary field, if there is one. */
void gateway__tls_add_common_name(const struct ssl_st *tls, struct gateway__buffer *fields,
                                  const char *field_name);

#endif
