/* As whom a caller sends its requests. It logs in when the first one is sent, and again when the
 * login has ended; every member of the cluster takes the same token. */
#ifndef PHALANX_CLI_LOGIN_H
#define PHALANX_CLI_LOGIN_H

#include "phalanx/line/flags.h"
#include "rpc/client/client.h"

struct cli_login {
    const char *given;            /* the user of the flags */
    cli_user_reader *reread_user; /* likewise */
    char *user;                   /* NAME:PASSWORD; empty: nobody who can log in */
    bool is_done;
    char token[RPC_TOKEN_BYTES_MAX]; /* once it is done; empty: nobody needs to log in */
};

/* Passwords that are not on the command line are asked for. Once, before there is a caller. False:
 * there is none; a line on stderr says so. */
MUST_USE bool cli_login_complete(struct cli_flags *flags);

struct cli_login cli_login_of(const struct cli_flags *flags);
void cli_login_close(struct cli_login *login);

/* Takes a new password from the context's file. False: there is none. */
bool cli_login_reload(struct cli_login *login);

/* Give the client the token, and log in before if need be. False: that failed, as the outcome
 * says. */
MUST_USE bool cli_login_use(struct cli_login *login, struct rpc_client *client, uint64_t timeout_ms,
                            struct rpc_outcome *ret_outcome);

/* Whether a request was refused for want of a login, and a new one may help. */
MUST_USE bool cli_login_has_ended(struct cli_login *login, const struct rpc_outcome *outcome);

#endif
