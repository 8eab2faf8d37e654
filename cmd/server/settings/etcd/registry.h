/* The client of etcd's v3 discovery service. That is another cluster, in which new members register
 * under a token until their number reaches the token's size key. */
#ifndef PHALANX_SERVER_SETTINGS_ETCD_REGISTRY_H
#define PHALANX_SERVER_SETTINGS_ETCD_REGISTRY_H

#include "base/text.h"
#include "rpc/rpc.h"

/* All texts are borrowed. */
struct registry_config {
    const char *endpoints; /* URLs or addresses, with commas */
    const char *token;
    const struct rpc_tls *tls; /* NULL: plaintext */
    const char *user;          /* empty: no login */
    const char *password;
    const char *entry; /* this member: name=URL for each of its peer URLs, with commas */
    bool only_looks;   /* asks once, and does not register */
};

/* Registers, and waits for the others however long that takes. Writes the members in the form of
 * --initial-cluster, or on failure the reason. Call it between rpc_init() and rpc_shutdown(). */
MUST_USE bool registry_join(const struct registry_config *config, struct text_writer *w);

#endif
