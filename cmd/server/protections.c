#include "server/protections.h"

#include "gossip/gossip.h"
#include "os/logger.h"
#include "store/protections.h"

#include <errno.h>
#include <stdio.h>

static void set(struct node_protections *protections, enum node_protection protection, bool is_on) {
    *(is_on ? &protections->on : &protections->off) |= UINT32_C(1) << protection;
}

static bool has_only_tls(const struct settings *settings, unsigned services) {
    for (size_t i = 0; i < settings->listener_count; i++)
        if ((settings->listeners[i].services & services) && settings->listeners[i].has_plaintext)
            return false;
    return true;
}

/* GOSSIP_KEY takes precedence over CLUSTER_KEY. */
static bool has_only_sealed_gossip(const struct settings *settings) {
    struct gossip_keys keys;
    const char *text = settings->gossip_keys[0] ? settings->gossip_keys : settings->cluster_keys;
    return gossip_keys_parse_with_none(text, &keys) == STATUS_OK && keys.count > 0 &&
           !keys.accepts_plaintext;
}

struct node_protections protections_of(const struct settings *settings, bool has_authentication) {
    struct node_protections protections = {0};
    bool has_client_tls = has_only_tls(settings, SETTINGS_SERVES_GRPC | SETTINGS_SERVES_HTTP);
    bool has_certificates = has_client_tls && settings_client_tls(settings).needs_certificate;
    bool has_open_pages = settings->has_debug_pages && strcmp(settings->debug_address, "off") != 0;
    set(&protections, NODE_CLIENT_TLS, has_client_tls);
    set(&protections, NODE_CLIENT_CERTIFICATES, has_certificates);
    set(&protections, NODE_PEER_TLS, has_only_tls(settings, SETTINGS_SERVES_PEERS));
    if (settings_has_gossip(settings))
        set(&protections, NODE_GOSSIP_ENCRYPTION, has_only_sealed_gossip(settings));
    set(&protections, NODE_AUTHENTICATION, has_authentication);
    /* The client port also serves the dashboard pages, to every client that it admits. */
    set(&protections, NODE_DASHBOARD_PROTECTION,
        !has_open_pages && (has_certificates || has_authentication));
    if (settings->backup_url[0] != '\0')
        set(&protections, NODE_BACKUP_ENCRYPTION,
            settings->backup_keys[0] != '\0' || settings->backup_key_file[0] != '\0');
    return protections;
}

bool protections_verify_peers(const struct settings *settings) {
    return has_only_tls(settings, SETTINGS_SERVES_PEERS) &&
           settings_peer_tls(settings).needs_certificate && !settings->has_unverified_peers;
}

/* ---- Across restarts ------------------------------------------------------------------------- */

static bool has(uint32_t protections, enum node_protection protection) {
    return (protections >> protection) & 1;
}

enum status protections_check_key(const struct settings *settings,
                                  char ret_error[static SETTINGS_ERROR_BYTES_MAX]) {
    uint32_t on = protections_of(settings, false).on;
    bool has_own_ca = has(on, NODE_CLIENT_CERTIFICATES) && has(on, NODE_PEER_TLS) &&
                      settings_peer_tls(settings).needs_certificate;
    if (settings_has_cluster_key(settings) || has_own_ca ||
        !store_protection_was_on(settings->data_dir, STORE_KEY_PROTECTION))
        return STATUS_OK;
    snprintf(ret_error, SETTINGS_ERROR_BYTES_MAX,
             "CLUSTER_KEY is unset or empty, but the node in %.200s had a cluster key, and would "
             "now serve everybody. Set CLUSTER_KEY or CLUSTER_KEY_FILE. To turn the key off, "
             "restart all nodes with CLUSTER_KEY=KEY,none, then with none,KEY, then without it "
             "(docs/reference/tls.md). If the key is lost, use a new one from `phalanx keygen`",
             settings->data_dir);
    return STATUS_INVALID;
}

struct protection {
    const char *name;
    bool is_on;
    bool is_waived; /* it does not apply, or is being turned off through `none` */
};

static void remember(const char *data_dir, struct protection protection,
                     struct node_report *report) {
    if (protection.is_on || protection.is_waived) {
        if (!store_protection_set(data_dir, protection.name, !protection.is_waived))
            log_error("cannot record a protection in the data directory",
                      log_text("protection", protection.name), log_errno("error", errno));
        return;
    }
    if (!store_protection_was_on(data_dir, protection.name))
        return;
    char file[64];
    size_t len = strlen(report->dropped_protections);
    snprintf(file, sizeof file, STORE_PROTECTION_PREFIX "%s", protection.name);
    snprintf(report->dropped_protections + len, sizeof report->dropped_protections - len, "%s%s",
             len > 0 ? ", " : "", protection.name);
    log_error("a protection of an earlier start is now off: restore its setting, or if this is "
              "intended, delete its file in the data directory and restart",
              log_text("protection", protection.name), log_text("file", file));
}

void protections_remember(const struct settings *s, struct node_report *report) {
    const struct node_protections now = protections_of(s, false);
    const struct settings_tls peer = settings_peer_tls(s);
    bool has_key = settings_has_cluster_key(s);
    bool lists_none = settings_lists_none(s);
    bool is_key_optional = has_key && lists_none && !has(now.on, NODE_PEER_TLS);
#define SHOWN(protection) node_protection_name(protection), has(now.on, protection)
    const struct protection protections[] = {
        {STORE_KEY_PROTECTION, has_key, !has_key || is_key_optional},
        {SHOWN(NODE_CLIENT_TLS), is_key_optional},
        {SHOWN(NODE_CLIENT_CERTIFICATES), is_key_optional},
        {SHOWN(NODE_PEER_TLS), is_key_optional},
        {SHOWN(NODE_GOSSIP_ENCRYPTION), lists_none || !settings_has_gossip(s)},
        {SHOWN(NODE_BACKUP_ENCRYPTION), s->backup_url[0] == '\0'},
        {node_protection_name(NODE_DASHBOARD_PROTECTION),
         has(protections_of(s, true).on, NODE_DASHBOARD_PROTECTION), is_key_optional || s->is_etcd},
        {"node_admission", settings_is_guarded(s), lists_none},
        {"peer_certificates", protections_verify_peers(s), is_key_optional},
        /* A cluster key replaces the next four. */
        {"client_crl", s->tls_crl[0] != '\0', has_key},
        {"client_names", s->tls_client_hosts[0] != '\0', has_key},
        {"peer_crl", peer.crl[0] != '\0', has_key},
        {"peer_names", peer.common_names[0] != '\0' || peer.hosts[0] != '\0', has_key},
        {"tls_1_3_only", s->tls_version_min == SETTINGS_TLS_1_3, !settings_has_tls(s)},
        {"http_hosts", s->http_hosts[0] != '\0', false},
    };
    report->dropped_protections[0] = '\0';
    for (size_t i = 0; i < sizeof protections / sizeof protections[0]; i++)
        remember(s->data_dir, protections[i], report);
}
