#include "phalanx/client/login.h"

#include "phalanx/client/password.h"
#include "phalanx/client/retry.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- Who ------------------------------------------------------------------------------------- */

/* The result lives as long as the process. */
static bool complete(const char **user) {
    char password[CLI_PASSWORD_BYTES_MAX];
    char *text = NULL;
    if ((*user)[0] == '\0' || strchr(*user, ':') != NULL)
        return true;
    if (!cli_password_ask(*user, password))
        return false;
    CHECK(asprintf(&text, "%s:%s", *user, password) > 0);
    *user = text;
    return true;
}

bool cli_login_complete(struct cli_flags *flags) {
    return complete(&flags->user) && complete(&flags->source_user);
}

struct cli_login cli_login_of(const struct cli_flags *flags) {
    struct cli_login login = {.given = flags->user,
                              .reread_user = flags->reread_user,
                              .user = strdup(flags->user)};
    CHECK(login.user != NULL);
    login.is_done = login.user[0] == '\0';
    if (login.is_done)
        (void)snprintf(login.token, sizeof login.token, "%s", flags->token);
    return login;
}

void cli_login_close(struct cli_login *login) {
    free(login->user);
}

bool cli_login_reload(struct cli_login *login) {
    char *user = login->reread_user != NULL ? login->reread_user(login->given) : NULL;
    if (user == NULL || strcmp(user, login->user) == 0) {
        free(user);
        return false;
    }
    free(login->user);
    login->user = user;
    login->is_done = false;
    return true;
}

/* ---- Logging in ------------------------------------------------------------------------------ */

static bool log_in(struct cli_login *login, struct rpc_client *client, uint64_t timeout_ms,
                   struct rpc_outcome *ret_outcome) {
    (void)cli_login_reload(login);
    size_t len = strcspn(login->user, ":");
    struct bytes user = bytes_of(login->user, len);
    login->token[0] = '\0';
    rpc_client_set_token(client, "");
    rpc_client_login(client, user, bytes_of_text(login->user + len + 1), timeout_ms, login->token,
                     ret_outcome);
    ret_outcome->is_not_applied = true; /* whatever is asked for was not sent yet */
    login->is_done = cli_remedy_of(ret_outcome) == CLI_FINAL; /* also if nobody needs to log in */
    return login->is_done;
}

bool cli_login_use(struct cli_login *login, struct rpc_client *client, uint64_t timeout_ms,
                   struct rpc_outcome *ret_outcome) {
    bool is_done = login->is_done || log_in(login, client, timeout_ms, ret_outcome);
    rpc_client_set_token(client, login->token);
    return is_done;
}

bool cli_login_has_ended(struct cli_login *login, const struct rpc_outcome *outcome) {
    if (cli_remedy_of(outcome) != CLI_LOG_IN || login->user[0] == '\0')
        return false;
    login->is_done = false;
    return true;
}
