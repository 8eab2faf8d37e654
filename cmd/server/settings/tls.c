#include "server/settings/tls.h"

#include "base/url.h"
#include "gossip/gossip.h"
#include "pki/pem.h"

static const char *or_else(const char *text, const char *fallback) {
    return text[0] != '\0' ? text : fallback;
}

struct settings_tls settings_client_tls(const struct settings *s) {
    return (struct settings_tls){
        .certificate = s->tls_certificate,
        .key = s->tls_key,
        .dial_certificate = s->tls_certificate,
        .dial_key = s->tls_key,
        .ca = s->tls_ca,
        .crl = s->tls_crl,
        .needs_certificate = s->tls_client_auth || s->tls_client_hosts[0] != '\0',
        .common_names = "",
        .hosts = s->tls_client_hosts,
    };
}

bool settings_ignores_client_certificates(const struct settings *s) {
    for (size_t i = 0; i < s->listener_count; i++)
        if ((s->listeners[i].services & SETTINGS_SERVES_PEERS) &&
            s->listeners[i].services != SETTINGS_SERVES_PEERS)
            return false;
    return s->is_etcd && !s->tls_client_auth && s->tls_crl[0] == '\0' &&
           s->peer_tls_ca[0] == '\0' && strcmp(s->tls_ca, s->tls_certificate) == 0;
}

struct settings_tls settings_peer_tls(const struct settings *s) {
    const char *certificate = or_else(s->peer_tls_certificate, s->tls_certificate);
    const char *key = or_else(s->peer_tls_key, s->tls_key);
    bool has_names = s->peer_tls_common_names[0] != '\0' || s->peer_tls_hosts[0] != '\0';
    /* Anybody can get a certificate from a public CA, so those count only with allowed names. */
    bool has_no_ca = s->tls_ca[0] == '\0' || settings_ignores_client_certificates(s);
    return (struct settings_tls){
        .certificate = certificate,
        .key = key,
        .dial_certificate = or_else(s->peer_dial_certificate, certificate),
        .dial_key = or_else(s->peer_dial_key, key),
        .ca = or_else(s->peer_tls_ca, has_names && has_no_ca ? pem_system_bundle() : s->tls_ca),
        .crl = s->peer_tls_ca[0] != '\0' ? s->peer_tls_crl : or_else(s->peer_tls_crl, s->tls_crl),
        .needs_certificate = s->peer_tls_auth || has_names,
        .common_names = s->peer_tls_common_names,
        .hosts = s->peer_tls_hosts,
    };
}

/* Returns no keys if `text` is empty, as it is until a key file has been read. */
static struct gossip_keys keys_of(const char *text) {
    struct gossip_keys keys = {0};
    return gossip_keys_parse_with_none(text, &keys) == STATUS_OK ? keys : (struct gossip_keys){0};
}

static bool accepts_plaintext_peers(const struct settings *s) {
    for (size_t i = 0; i < s->listener_count; i++)
        if ((s->listeners[i].services & SETTINGS_SERVES_PEERS) && s->listeners[i].has_plaintext)
            return true;
    return false;
}

bool settings_dials_with_tls(const struct settings *s) {
    const char *urls = s->advertise_peer_urls;
    struct url url;
    if (settings_has_cluster_key(s))
        return !keys_of(s->cluster_keys).sends_plaintext;
    return (url_take(&urls, &url) && url.has_tls) || !accepts_plaintext_peers(s);
}

bool settings_lists_none(const struct settings *s) {
    return keys_of(s->cluster_keys).accepts_plaintext || keys_of(s->gossip_keys).accepts_plaintext;
}

bool settings_is_guarded(const struct settings *s) {
    struct gossip_keys gossip = keys_of(s->gossip_keys);
    bool has_node_name = s->tls_name[0] != '\0' || settings_has_cluster_key(s);
    return (gossip.count > 0 && !gossip.accepts_plaintext) ||
           (has_node_name && !accepts_plaintext_peers(s));
}

void settings__apply_cluster_key(struct settings *s) {
    for (size_t i = 0; i < s->listener_count && keys_of(s->cluster_keys).accepts_plaintext; i++)
        s->listeners[i].has_plaintext = true;
}

/* ---- Checks -------------------------------------------------------------------------------- */

static bool is_set(const struct settings *s, enum setting_id id) {
    return settings__text(s, id)[0] != '\0';
}

/* Returns the first of `ids` whose is_set() is `is_wanted_set`. `ids` ends with SETTING_COUNT. */
static enum setting_id find(const struct settings *s, const enum setting_id *ids,
                            bool is_wanted_set) {
    while (*ids != SETTING_COUNT && is_set(s, *ids) != is_wanted_set)
        ids++;
    return *ids;
}

static bool check_client_files(const struct settings *s, struct settings__conflict *ret_conflict) {
    static const enum setting_id files[] = {SETTING_TLS_CERT, SETTING_TLS_KEY, SETTING_TLS_CA,
                                            SETTING_COUNT};
    enum setting_id given = find(s, files, true);
    enum setting_id missing = find(s, files, false);
    if (given == SETTING_COUNT && is_set(s, SETTING_TLS_NAME) &&
        !is_set(s, SETTING_PEER_TLS_CERT) && !settings_has_cluster_key(s))
        given = SETTING_TLS_NAME;
    if (given == SETTING_COUNT || missing == SETTING_COUNT)
        return true;
    return settings__conflict(ret_conflict, given,
                              "given together with TLS_CERT, TLS_KEY and TLS_CA: %s is missing",
                              settings__table[missing].name);
}

/* The key provides all certificates, and decides alone who is a node. */
static bool check_cluster_key(const struct settings *s, struct settings__conflict *ret_conflict) {
    static const enum setting_id replaced[] = {SETTING_TLS_CERT,         SETTING_TLS_KEY,
                                               SETTING_TLS_CA,           SETTING_TLS_CRL,
                                               SETTING_TLS_CLIENT_HOSTS, SETTING_PEER_TLS_CERT,
                                               SETTING_PEER_TLS_KEY,     SETTING_PEER_TLS_CA,
                                               SETTING_PEER_TLS_CRL,     SETTING_PEER_TLS_CNS,
                                               SETTING_PEER_TLS_HOSTS,   SETTING_PEER_DIAL_CERT,
                                               SETTING_PEER_DIAL_KEY,    SETTING_COUNT};
    enum setting_id given = find(s, replaced, true);
    if (is_set(s, SETTING_CLUSTER_KEY) && is_set(s, SETTING_CLUSTER_KEY_FILE))
        given = SETTING_CLUSTER_KEY_FILE;
    return !settings_has_cluster_key(s) || given == SETTING_COUNT ||
           settings__conflict(ret_conflict, given, "given without CLUSTER_KEY");
}

bool settings__check_tls(const struct settings *s, struct settings__conflict *ret_conflict) {
    static const struct {
        enum setting_id id;
        enum setting_id needed;
    } needs[] = {
        {SETTING_TLS_CLIENT_HOSTS, SETTING_TLS_CERT},
        {SETTING_TLS_CRL, SETTING_TLS_CERT},
        {SETTING_PEER_TLS_CERT, SETTING_PEER_TLS_KEY},
        {SETTING_PEER_TLS_KEY, SETTING_PEER_TLS_CERT},
        {SETTING_PEER_DIAL_CERT, SETTING_PEER_DIAL_KEY},
        {SETTING_PEER_DIAL_KEY, SETTING_PEER_DIAL_CERT},
    };
    if (!check_cluster_key(s, ret_conflict))
        return false;
    for (size_t i = 0; i < sizeof needs / sizeof needs[0]; i++)
        if (is_set(s, needs[i].id) && !is_set(s, needs[i].needed))
            return settings__conflict(ret_conflict, needs[i].id, "given together with %s",
                                      settings__table[needs[i].needed].name);
    if (is_set(s, SETTING_PEER_TLS_CERT) && settings_peer_tls(s).ca[0] == '\0')
        return settings__conflict(ret_conflict, SETTING_PEER_TLS_CERT,
                                  "given together with PEER_TLS_CA, or with PEER_TLS_CNS or "
                                  "PEER_TLS_HOSTS if a public CA has signed it");
    if (s->tls_version_max < s->tls_version_min)
        return settings__conflict(ret_conflict, SETTING_TLS_MAX_VERSION,
                                  "at least TLS_MIN_VERSION");
    return check_client_files(s, ret_conflict);
}

/* Whether PEER_TLS_* apply: peers have a TLS listener, and share none with clients. */
static bool has_peer_tls_listener(const struct settings *s) {
    bool has_one = false;
    for (size_t i = 0; i < s->listener_count; i++) {
        const struct settings_listener *listener = &s->listeners[i];
        if (listener->services == SETTINGS_SERVES_PEERS)
            has_one |= listener->has_tls;
        else if (listener->services & SETTINGS_SERVES_PEERS)
            return false;
    }
    return has_one;
}

static bool has_tls_listener(const struct settings *s) {
    for (size_t i = 0; i < s->listener_count; i++)
        if (s->listeners[i].has_tls)
            return true;
    return false;
}

/* An http client URL is accepted as deliberate if there is also an https client URL. */
static bool check_cluster_key_use(const struct settings *s,
                                  struct settings__conflict *ret_conflict) {
    bool has_client_tls = false;
    for (size_t i = 0; i < s->listener_count; i++)
        has_client_tls |=
            s->listeners[i].has_tls && (s->listeners[i].services & SETTINGS_SERVES_GRPC);
    if (has_client_tls && !accepts_plaintext_peers(s))
        return true;
    bool is_of_peers = accepts_plaintext_peers(s) && is_set(s, SETTING_LISTEN_PEER);
    return settings__conflict(
        ret_conflict, is_of_peers ? SETTING_LISTEN_PEER : SETTING_LISTEN_CLIENT,
        "https URLs with CLUSTER_KEY; CLUSTER_KEY=none,KEY also accepts plaintext");
}

bool settings__check_tls_use(const struct settings *s, struct settings__conflict *ret_conflict) {
    static const enum setting_id of_peers[] = {SETTING_PEER_TLS_CERT,  SETTING_PEER_TLS_CA,
                                               SETTING_PEER_TLS_CRL,   SETTING_PEER_TLS_CNS,
                                               SETTING_PEER_TLS_HOSTS, SETTING_PEER_DIAL_CERT,
                                               SETTING_COUNT};
    enum setting_id given = find(s, of_peers, true);
    if (settings_has_cluster_key(s))
        return check_cluster_key_use(s, ret_conflict);
    if (given != SETTING_COUNT && !has_peer_tls_listener(s))
        return settings__conflict(ret_conflict, given,
                                  "given with an https URL in LISTEN_PEER, on a port of its own");
    if (settings_has_tls(s) && !has_tls_listener(s))
        return settings__conflict(ret_conflict, SETTING_TLS_CERT,
                                  "given with an https URL in LISTEN_CLIENT");
    if (settings_dials_with_tls(s) && settings_peer_tls(s).certificate[0] == '\0')
        return settings__conflict(
            ret_conflict, SETTING_ADVERTISE_PEER,
            "given with a certificate: https needs PEER_TLS_CERT (etcd's --peer-cert-file)");
    return true;
}
