/* When certificates expire, and which of them are near their end. */
#ifndef PHALANX_RPC_TLS_EXPIRY_H
#define PHALANX_RPC_TLS_EXPIRY_H

#include "node/node_certificate.h"
#include "rpc/transport/tls_context.h"

struct rpc__lifetime {
    uint64_t due_at_s; /* see node_certificate_due_at_s() */
    uint64_t expires_at_s;
};

/* A CA and a chain. Of a longer chain, the certificates that expire last are left out. */
#define RPC__LIFETIMES_MAX ((size_t)8)

struct rpc__lifetimes {
    size_t count;
    struct rpc__lifetime list[RPC__LIFETIMES_MAX]; /* the first to expire comes first */
};

struct rpc__lifetime rpc__lifetime_of(const struct node_certificate *certificate);

/* Of the chain, and of the CA that expires last. */
struct rpc__lifetimes rpc__lifetimes_of(const struct rpc__tls_files *files);

/* Adds a certificate to those that `expiry` describes. */
void rpc__expiry_add(struct rpc_expiry *expiry, struct rpc__lifetime lifetime, uint64_t now_s);

#endif
