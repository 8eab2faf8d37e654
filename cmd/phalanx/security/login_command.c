/* login: prints the token of a login. */
#include "phalanx/client/caller.h"
#include "phalanx/client/password.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"

#include <stdio.h>

struct command {
    const struct cli_invocation *invocation;
    char password[CLI_PASSWORD_BYTES_MAX];
    char token[RPC_TOKEN_BYTES_MAX];
};

static void attempt(void *context, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    struct command *command = context;
    rpc_client_login(client, bytes_of_text(command->invocation->arguments[0]),
                     bytes_of_text(command->password), timeout_ms, command->token, ret_outcome);
}

static enum cli_exit print_token(void *context, struct cli_caller *caller) {
    struct command *command = context;
    enum cli_exit end = cli_caller_read(caller, "login", true, attempt, command);
    if (end != CLI_EXIT_OK)
        return end;
    if (!command->invocation->flags->is_json) {
        puts(command->token);
        return end;
    }
    struct json json = cli_json_begin();
    json_text(&json, "token", command->token);
    cli_json_end(&json);
    return end;
}

enum cli_exit cli_run_login(const struct cli_invocation *invocation) {
    struct command command = {.invocation = invocation};
    struct cli_flags flags = *invocation->flags;
    flags.user = flags.token = ""; /* nobody's login is needed for the next one */
    if (!cli_password_read(invocation->arguments[0], command.password))
        return CLI_EXIT_USAGE;
    return cli_caller_run(&flags, print_token, &command);
}
