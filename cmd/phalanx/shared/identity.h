/* As whom the cluster knows this command line. */
#ifndef PHALANX_CLI_IDENTITY_H
#define PHALANX_CLI_IDENTITY_H

#include "node/node_certificate.h"
#include "phalanx/client/caller.h"

struct cli_identity {
    bool has_auth; /* authentication is enabled */
    /* Without authentication, the name in the certificate. Empty: there is none. */
    char user[KEY_BYTES_MAX + 1];
    uint64_t token_expires_at_s;         /* as in struct rpc_caller */
    struct node_certificate certificate; /* zeros: there is none, or the cluster key signed it */
};

/* Fails as cli_caller_read(). */
enum cli_exit cli_identity_read(struct cli_caller *caller, const char *command,
                                const struct cli_flags *flags, struct cli_identity *ret_identity);

/* The user that the credentials name, without a request; empty: none. False: only a server can
 * tell, as for a token. */
[[nodiscard]] bool cli_identity_claimed(const struct cli_flags *flags,
                                        char ret_user[static KEY_BYTES_MAX + 1]);

#endif
