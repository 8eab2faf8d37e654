/* This node's TLS credentials, one for each purpose, as the settings describe them. */
#ifndef PHALANX_SERVER_CREDENTIALS_H
#define PHALANX_SERVER_CREDENTIALS_H

#include "rpc/rpc.h"
#include "server/settings/settings.h"

enum credentials_use {
    CREDENTIALS_CLIENTS, /* client and metrics listeners, and those that peers share with clients */
    CREDENTIALS_PEERS,   /* listeners for peers only */
    CREDENTIALS_DIAL,    /* connections to other nodes */
    CREDENTIALS_USES,
};

struct credentials {
    struct rpc_credentials *of[CREDENTIALS_USES]; /* NULL: that use has no TLS */
};

/* The files and policy for one use, borrowed from the settings. False: it has no TLS. */
bool credentials_describe(const struct settings *settings, enum credentials_use use,
                          struct rpc_tls *ret_tls);

/* Loads them all, and logs a failure. credentials_close() follows in either case. */
MUST_USE enum status credentials_init(struct credentials *credentials,
                                      const struct settings *settings);
void credentials_close(struct credentials *credentials);

#endif
