/* whoami: as whom the cluster treats this command line, and what that user may do. */
#include "base/date.h"
#include "phalanx/client/caller.h"
#include "phalanx/commands.h"
#include "phalanx/output/output.h"
#include "phalanx/security/grants.h"
#include "phalanx/shared/identity.h"

struct whoami {
    const struct cli_flags *flags;
    struct cli_identity identity;
    struct cli_grants grants;
};

/* The earlier end of the certificate and the token, in seconds since 1970; 0: neither has one. A
 * password gets a new token whenever it needs one. */
static uint64_t expires_at_s(const struct whoami *w) {
    uint64_t token_s = w->flags->user[0] == '\0' ? w->identity.token_expires_at_s : 0;
    uint64_t certificate_s = w->identity.certificate.expires_at_s;
    return token_s != 0 && (certificate_s == 0 || token_s < certificate_s) ? token_s
                                                                           : certificate_s;
}

static bool may_do_all(const struct whoami *w) {
    return !w->identity.has_auth || cli_grants_has_role(&w->grants, bytes_of_text("root"));
}

static void print_json(const struct whoami *w) {
    char time[DATE_TEXT_BYTES];
    struct json json = cli_json_begin();
    json_text(&json, "address", w->flags->addresses);
    json_bool(&json, "auth_enabled", w->identity.has_auth);
    cli_json_bytes(&json, "user", bytes_of_text(w->identity.user), CLI_RAW);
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
    cli_print_escaped(stdout, bytes_of_text(*w->identity.user ? w->identity.user : "none"));
    printf("%s\n", w->identity.has_auth ? "" : " (authentication is not enabled)");
    printf("%-10s %s\n", "expires",
           expires_at_s(w) != 0 ? date_print_ms(time, 1000 * expires_at_s(w)) : "never");
    print_permissions(w);
}

static enum cli_exit run(void *context, struct cli_caller *caller) {
    struct whoami *w = context;
    enum cli_exit end = cli_identity_read(caller, "whoami", w->flags, &w->identity);
    if (end == CLI_EXIT_OK && w->identity.has_auth && w->identity.user[0] != '\0')
        end = cli_grants_read(&w->grants, caller, "whoami", bytes_of_text(w->identity.user));
    if (end != CLI_EXIT_OK)
        return end;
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
