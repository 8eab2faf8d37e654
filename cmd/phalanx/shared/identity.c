#include "phalanx/shared/identity.h"

#include "phalanx/client/login.h"
#include "pki/describe.h"
#include "pki/pem.h"

static void ask(void *context, struct rpc_client *client, uint64_t timeout_ms,
                struct rpc_outcome *ret_outcome) {
    rpc_client_caller(client, timeout_ms, context, ret_outcome);
}

/* The connection has already proved that the file is valid. */
static void read_certificate(const char *source, struct node_certificate *ret_certificate) {
    size_t len = 0;
    char *pem = source[0] != '\0' ? pem_read(source, &len) : NULL;
    if (pem != NULL)
        (void)pki_describe_pem(pem, ret_certificate);
    pem_free(pem, len);
}

enum cli_exit cli_identity_read(struct cli_caller *caller, const char *command,
                                const struct cli_flags *flags, struct cli_identity *ret_identity) {
    struct rpc_caller known = {0};
    enum cli_exit end = cli_caller_read(caller, command, true, ask, &known);
    if (end != CLI_EXIT_OK)
        return end;
    *ret_identity =
        (struct cli_identity){known.has_auth, .token_expires_at_s = known.token_expires_at_s};
    read_certificate(flags->tls_cert, &ret_identity->certificate);
    const struct bytes user =
        known.has_auth ? known.user : bytes_of_text(ret_identity->certificate.user);
    if (user.len > 0)
        memcpy(ret_identity->user, user.data, least(user.len, KEY_BYTES_MAX));
    return CLI_EXIT_OK;
}

bool cli_identity_claimed(const struct cli_flags *flags, char ret_user[static KEY_BYTES_MAX + 1]) {
    struct cli_login login = cli_login_of(flags);
    struct node_certificate certificate = {};
    bool has_token = login.token[0] != '\0';
    read_certificate(flags->tls_cert, &certificate);
    if (login.user[0] != '\0')
        (void)snprintf(ret_user, KEY_BYTES_MAX + 1, "%.*s", (int)strcspn(login.user, ":"),
                       login.user);
    else
        (void)snprintf(ret_user, KEY_BYTES_MAX + 1, "%s", certificate.user);
    cli_login_close(&login);
    return !has_token;
}
