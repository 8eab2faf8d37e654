#include "server/credentials.h"

#include "os/logger.h"

static bool has_tls(const struct settings *settings, enum credentials_use use) {
    if (use == CREDENTIALS_CLIENTS)
        return settings_has_tls(settings);
    if (use == CREDENTIALS_DIAL)
        return settings_dials_with_tls(settings);
    for (size_t i = 0; i < settings->listener_count; i++)
        if (settings->listeners[i].services == SETTINGS_SERVES_PEERS &&
            settings->listeners[i].has_tls)
            return true;
    return false;
}

bool credentials_describe(const struct settings *settings, enum credentials_use use,
                          struct rpc_tls *ret_tls) {
    if (!has_tls(settings, use))
        return false;
    const struct settings_tls side =
        use == CREDENTIALS_CLIENTS ? settings_client_tls(settings) : settings_peer_tls(settings);
    *ret_tls = (struct rpc_tls){
        .certificate_path = use == CREDENTIALS_DIAL ? side.dial_certificate : side.certificate,
        .key_path = use == CREDENTIALS_DIAL ? side.dial_key : side.key,
        .ca_path = side.ca,
        .server_name = settings->tls_name,
        .admits_uncertified = !side.needs_certificate,
        .ignores_certificates =
            use == CREDENTIALS_CLIENTS && settings_ignores_client_certificates(settings),
        .admits_uncertified_nodes = use == CREDENTIALS_PEERS && !side.needs_certificate,
        .common_names = side.common_names,
        .hosts = side.hosts,
        .crl_path = side.crl,
        .ciphers = settings->tls_ciphers,
        .refuses_tls_1_2 = settings->tls_version_min == SETTINGS_TLS_1_3,
        .refuses_tls_1_3 = settings->tls_version_max == SETTINGS_TLS_1_2,
    };
    return true;
}

enum status credentials_init(struct credentials *credentials, const struct settings *settings) {
    char problem[RPC_PROBLEM_BYTES_MAX];
    struct rpc_tls tls;
    *credentials = (struct credentials){0};
    for (enum credentials_use use = 0; use < CREDENTIALS_USES; use++) {
        if (credentials_describe(settings, use, &tls) &&
            rpc_credentials_new(&tls, problem, &credentials->of[use]) != STATUS_OK) {
            log_error("cannot use TLS", log_text("problem", problem));
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

void credentials_close(struct credentials *credentials) {
    for (size_t i = 0; i < CREDENTIALS_USES; i++)
        rpc_credentials_free(credentials->of[i]);
}
