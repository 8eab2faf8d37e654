#include "server/protections.h"

#include "gossip/gossip.h"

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
    /* Whoever may call the client port gets the pages there. */
    set(&protections, NODE_DASHBOARD_PROTECTION,
        !has_open_pages && (has_certificates || has_authentication));
    if (settings->backup_url[0] != '\0')
        set(&protections, NODE_BACKUP_ENCRYPTION,
            settings->backup_keys[0] != '\0' || settings->backup_key_file[0] != '\0');
    return protections;
}
