/* This node's TLS credentials, one for each purpose, as the settings describe them. */
#ifndef PHALANX_SERVER_CREDENTIALS_H
#define PHALANX_SERVER_CREDENTIALS_H

#include "server/keyring.h"

enum credentials_use {
    CREDENTIALS_CLIENTS, /* client and metrics listeners, and those that peers share with clients */
    CREDENTIALS_PEERS,   /* listeners for peers only */
    CREDENTIALS_DIAL,    /* connections to other nodes */
    CREDENTIALS_USES,
};

struct credentials {
    struct rpc_credentials *of[CREDENTIALS_USES]; /* NULL: that use has no TLS */
    /* The credentials in `of` borrow strings from the next two fields. */
    struct keyring *keyring;
    char own_hosts[4 * ADDRESS_BYTES_MAX];
};

/* What --check-config does: loads the files, and verifies this node's certificate as its peers
 * would, with `checks_hosts` also against its peer URLs.
 *
 * STATUS_INVALID: `ret_problem` says why it fails. */
enum status credentials_check(const struct settings *settings, bool checks_hosts,
                              char ret_problem[static RPC_PROBLEM_BYTES_MAX]);

/* rpc_probe_certificate() with the rules by which this node connects to its peers. */
enum status credentials_probe_peer(const struct settings *settings, const char *address,
                                   char ret_reason[static RPC_PROBLEM_BYTES_MAX]);

/* Loads all credentials and logs any failure. Call credentials_close() even if this fails. */
enum status credentials_init(struct credentials *credentials, const struct settings *settings);
void credentials_close(struct credentials *credentials);

#endif
