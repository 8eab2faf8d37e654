/* cert revoke. */
#include "os/clock.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "pki/describe.h"
#include "pki/pem.h"

#include <errno.h>
#include <unistd.h>

static void attempt(void *revocation, struct rpc_client *client, uint64_t timeout_ms,
                    struct rpc_outcome *ret_outcome) {
    rpc_client_revoke(client, revocation, timeout_ms, ret_outcome);
    if (ret_outcome->code == RPC_UNIMPLEMENTED)
        snprintf(ret_outcome->detail, sizeof ret_outcome->detail,
                 "nothing was revoked: upgrade all members to 2.4 or later first");
}

static enum cli_exit send_revocation(void *revocation, struct cli_caller *caller) {
    return cli_caller_read(caller, "cert revoke", true, attempt, revocation); /* safe to retry */
}

static bool read_certificate(const char *path, struct node_certificate *ret_certificate) {
    size_t len = 0;
    char *pem = pem_read(path, &len);
    const char *problem = pem != NULL ? pki_describe_pem(pem, ret_certificate) : strerror(errno);
    if (problem != NULL)
        cli_error("cert revoke: %s: %s%s", pem_shown(path), problem,
                  pem == NULL ? "; to revoke all certificates of a user, add -all" : "");
    pem_free(pem, len);
    return problem == NULL;
}

enum cli_exit cli_run_cert_revoke(const struct cli_invocation *invocation) {
    const char *argument = invocation->arguments[0], *suffix = strrchr(argument, '.');
    bool is_of_user = invocation->flags->given & CLI_FLAG_BIT(CLI_FLAG_ALL);
    struct node_certificate certificate = {0};
    if (is_of_user && suffix && (strcmp(suffix, ".pem") == 0 || strcmp(suffix, ".crt") == 0))
        return CLI_USAGE("cert revoke: -all takes the name of a user, not a file");
    if (!is_of_user && !read_certificate(argument, &certificate))
        return CLI_EXIT_USAGE;
    struct revocation revocation = {bytes_of_text(is_of_user ? argument : certificate.user),
                                    bytes_of_text(certificate.serial),
                                    is_of_user ? clock_unix_ms() : 0};
    enum cli_exit end = cli_caller_run(invocation->flags, send_revocation, &revocation);
    if (end != CLI_EXIT_OK || invocation->flags->is_json)
        return end;
    if (is_of_user)
        printf("revoked all certificates issued so far to ");
    else
        printf("revoked the certificate %s of ", certificate.serial);
    cli_print_escaped(stdout, revocation.user);
    putchar('\n');
    return CLI_EXIT_OK;
}
