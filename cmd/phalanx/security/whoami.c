/* whoami: as whom the cluster treats this command line, and what that user may do. */
#include "base/date.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/security/grants.h"
#include "pki/describe.h"
#include "pki/pem.h"

struct whoami {
    const struct cli_flags *flags;
    struct rpc_caller caller;
    char user[KEY_BYTES_MAX + 1];        /* a copy of the caller's */
    struct node_certificate certificate; /* zeros: there is none, or the cluster key signed it */
    struct cli_grants grants;
};

static void ask(void *context, struct rpc_client *client, uint64_t timeout_ms,
                struct rpc_outcome *ret_outcome) {
    struct whoami *w = context;
    rpc_client_caller(client, timeout_ms, &w->caller, ret_outcome);
}

/* The connection has already proved that the file is valid. */
static void read_certificate(struct whoami *w) {
    size_t len = 0;
    char *pem = w->flags->tls_cert[0] != '\0' ? pem_read(w->flags->tls_cert, &len) : NULL;
    if (pem != NULL)
        (void)pki_describe_pem(pem, &w->certificate);
    pem_free(pem, len);
}

/* The earlier end of the certificate and the token, in seconds since 1970; 0: neither has one. A
 * password gets a new token whenever it needs one. */
static uint64_t expires_at_s(const struct whoami *w) {
    uint64_t token_s = w->flags->user[0] == '\0' ? w->caller.token_expires_at_s : 0;
    uint64_t certificate_s = w->certificate.expires_at_s;
    return token_s != 0 && (certificate_s == 0 || token_s < certificate_s) ? token_s
                                                                           : certificate_s;
}

static const char *user_of(const struct whoami *w) {
    return w->caller.has_auth ? w->user : w->certificate.user;
}

static bool may_do_all(const struct whoami *w) {
    return !w->caller.has_auth || cli_grants_has_role(&w->grants, bytes_of_text("root"));
}

static void print_json(const struct whoami *w) {
    char time[DATE_TEXT_BYTES];
    struct json json = cli_json_begin();
    json_text(&json, "address", w->flags->addresses);
    json_bool(&json, "auth_enabled", w->caller.has_auth);
    cli_json_bytes(&json, "user", bytes_of_text(user_of(w)), CLI_RAW);
    if (expires_at_s(w) != 0)
        json_text(&json, "expires_at", date_print_ms(time, 1000 * expires_at_s(w)));
    else
        json_null(&json, "expires_at");
    json_open(&json, "roles", '[');
    for (size_t i = 0; i < w->grants.role_count; i++)
        cli_json_bytes(&json, NULL, w->grants.roles[i], CLI_RAW);
    json_close(&json, ']');
    json_bool(&json, "all_permissions", may_do_all(w));
    json_open(&json, "permissions", '[');
    for (size_t i = 0; i < w->grants.permission_count; i++)
        cli_permission_json(&json, &w->grants.permissions[i], w->flags->encoding);
    json_close(&json, ']');
    cli_json_end(&json);
}

static void print_permissions(const struct whoami *w) {
    if (may_do_all(w)) {
        printf("%-10s all keys, and may administer the cluster\n", "readwrite");
        return;
    }
    if (w->grants.permission_count == 0)
        printf("%-10s no keys\n", "readwrite");
    for (size_t i = 0; i < w->grants.permission_count; i++) {
        printf("%-10s ", cli_permission_kinds[w->grants.permissions[i].kind]);
        cli_print_span(&w->grants.permissions[i].span, w->flags->encoding);
        putchar('\n');
    }
}

static void print_text(const struct whoami *w) {
    char time[DATE_TEXT_BYTES];
    printf("%-10s ", "address");
    cli_print_escaped(stdout, bytes_of_text(w->flags->addresses));
    printf("\n%-10s ", "user");
    cli_print_escaped(stdout, bytes_of_text(*user_of(w) ? user_of(w) : "none"));
    printf("%s\n", w->caller.has_auth ? "" : " (authentication is not enabled)");
    printf("%-10s %s\n", "expires",
           expires_at_s(w) != 0 ? date_print_ms(time, 1000 * expires_at_s(w)) : "never");
    print_permissions(w);
}

static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct whoami *w = context;
    enum cli_exit end = cli_caller_read(caller, "whoami", true, ask, w);
    if (end == CLI_EXIT_OK && w->caller.user.len > 0) {
        memcpy(w->user, w->caller.user.data, least(w->caller.user.len, KEY_BYTES_MAX));
        end = cli_grants_read(&w->grants, caller, "whoami", bytes_of_text(w->user));
    }
    if (end != CLI_EXIT_OK)
        return end;
    read_certificate(w);
    if (w->flags->is_json)
        print_json(w);
    else
        print_text(w);
    return CLI_EXIT_OK;
}

enum cli_exit cli_run_whoami(const struct cli_invocation *invocation) {
    struct whoami w = {.flags = invocation->flags};
    enum cli_exit end = cli_caller_run(invocation->flags, run, &w);
    cli_grants_close(&w.grants);
    return end;
}
