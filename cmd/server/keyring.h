/* CLUSTER_KEY and GOSSIP_KEY while the node runs: what is derived from them, and the reload of
 * their files, by which a key is rotated without a restart. */
#ifndef PHALANX_SERVER_KEYRING_H
#define PHALANX_SERVER_KEYRING_H

#include "node/node_report.h"
#include "peers/live_keys.h"
#include "pki/pki.h"
#include "rpc/rpc.h"
#include "server/settings/settings.h"

struct keyring_file {
    char in_use[SETTINGS_KEYS_BYTES_MAX];
    char last_read[SETTINGS_KEYS_BYTES_MAX];
};

struct keyring {
    const struct settings *settings;
    char hosts[PKI_HOSTS_BYTES_MAX]; /* the host names in this node's certificate */
    struct keyring_file cluster_file;
    struct keyring_file gossip_file;
    struct pki_identity *issued; /* from CLUSTER_KEY; the credentials borrow it */
    struct live_keys gossip;     /* GOSSIP_KEY, or else derived from CLUSTER_KEY */
    struct node_keys shown;      /* under the mutex of `gossip` */
};

/* Borrows `settings`, whose keys are valid. */
struct keyring *keyring_new(const struct settings *settings, const char *hosts);
void keyring_free(struct keyring *keyring);

/* Reloads the key files, and gives changed keys to the `count` credentials, skipping NULLs. Call it
 * once a second, on one thread, while the node holds its data directory. `ret_problem` is set only
 * if a file is invalid. */
void keyring_reload(struct keyring *keyring, struct rpc_credentials *const *credentials,
                    size_t count, char ret_problem[static RPC_PROBLEM_BYTES_MAX]);

/* Any thread. */
struct node_keys keyring_read(struct keyring *keyring);

#endif
