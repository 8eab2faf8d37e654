#include "server/credentials.h"

#include "base/address.h"
#include "os/logger.h"

#include <ifaddrs.h>
#include <limits.h>
#include <netdb.h>
#include <unistd.h>

/* ---- This node's names ----------------------------------------------------------------------- */

/* A host is left out if it is repeated, or does not fit. */
static void put_host(struct text_writer *w, const char *prefix, const char *host) {
    char item[ADDRESS_BYTES_MAX + 5];
    size_t len = (size_t)snprintf(item, sizeof item, ",%s%s,", prefix, host);
    if (host[0] != '\0' && len < sizeof item && memmem(w->data, w->len, item, len) == NULL)
        text_put(w, item + 1);
}

static void put_address(struct text_writer *w, const char *text) {
    struct address address;
    if (address_split(text, &address) && !address_is_wildcard(&address))
        put_host(w, "", address.host);
}

static void put_urls(struct text_writer *w, const char *urls) {
    struct url url;
    while (url_take(&urls, &url))
        put_address(w, url.address);
}

/* Where the settings tell peers to dial this node. */
static void put_peer_hosts(struct text_writer *w, const struct settings *settings) {
    for (size_t i = 0; i < settings->peer_count; i++)
        if (strcmp(settings->peers_list[i].name, settings->node_id) == 0 &&
            strcmp(settings->peers_list[i].address, settings->advertise_peer_address) != 0)
            put_address(w, settings->peers_list[i].address);
    put_urls(w, settings->advertise_peer_urls);
    if (settings->listen_peer_urls[0] == '\0')
        put_address(w, settings->advertise_address);
}

static void put_interfaces(struct text_writer *w) {
    struct ifaddrs *all;
    if (getifaddrs(&all) != 0)
        return;
    for (const struct ifaddrs *one = all; one != NULL; one = one->ifa_next) {
        char host[NI_MAXHOST];
        if (one->ifa_addr != NULL &&
            getnameinfo(one->ifa_addr, sizeof(struct sockaddr_in6), host, sizeof host, NULL, 0,
                        NI_NUMERICHOST) == 0 &&
            strchr(host, '%') == NULL) /* link-local */
            put_host(w, "", host);
    }
    freeifaddrs(all);
}

/* Fly.io's names below APP.internal that one wildcard does not cover. */
static void put_fly_names(struct text_writer *w, const char *domain) {
    const char *top = strchr(domain, '.');
    if (top == NULL || strcmp(top, ".internal") != 0)
        return;
    put_host(w, "*.nearest.of.", domain);
    put_host(w, "*.vm.", domain);
    put_host(w, "*.process.", domain);
}

/* Kubernetes' DNS search path lets clients shorten [POD.]SERVICE.NAMESPACE.svc[.DOMAIN], and a pod
 * also serves the name of its Service. */
static void put_kubernetes_names(struct text_writer *w, const char *host) {
    char name[ADDRESS_BYTES_MAX + 1];
    snprintf(name, sizeof name, "%.*s.", (int)ADDRESS_BYTES_MAX - 1, host);
    char *suffix = NULL; /* the last, because a namespace may be named svc */
    for (char *at = name; (at = strstr(at, ".svc.")) != NULL; at++)
        suffix = at;
    if (suffix == NULL || host[0] == '*')
        return;
    put_host(w, "", host);
    suffix[strlen(".svc")] = '\0';
    put_host(w, "", name);
    size_t label_count = 0;
    for (char *dot; (dot = strrchr(name, '.')) != NULL; label_count++) {
        *dot = '\0';
        put_host(w, "", name);
    }
    if (label_count == 3)
        put_kubernetes_names(w, host + strlen(name) + 1);
}

/* All names by which a client may dial this node. etcdctl cannot override the name to verify. */
static void find_hosts(const struct settings *settings, char ret_hosts[PKI_HOSTS_BYTES_MAX]) {
    struct text_writer w = text_writer_of(ret_hosts, PKI_HOSTS_BYTES_MAX - 1);
    char host[HOST_NAME_MAX + 1] = "";
    (void)gethostname(host, sizeof host); /* on failure it stays empty */
    text_put(&w, CLUSTER_KEY_NODE_NAME ",localhost,127.0.0.1,::1,");
    put_host(&w, "", settings->tls_name);
    put_peer_hosts(&w, settings);
    put_address(&w, settings->advertise_address);
    put_urls(&w, settings->advertise_client_urls);
    put_host(&w, "", settings->discovery_dns);
    if (strchr(settings->discovery_dns, '.') != NULL)
        put_host(&w, "*.", settings->discovery_dns); /* pods, and regions of Fly.io */
    put_fly_names(&w, settings->discovery_dns);
    for (size_t i = 0; i < settings->listener_count; i++)
        put_address(&w, settings->listeners[i].address);
    put_host(&w, "", host);
    char full_names[PKI_HOSTS_BYTES_MAX];
    snprintf(full_names, sizeof full_names, "%.*s", (int)w.len, ret_hosts);
    for (char *rest = full_names; rest != NULL;)
        put_kubernetes_names(&w, strsep(&rest, ","));
    put_interfaces(&w);
    ret_hosts[w.len] = '\0';
}

/* ---- From settings to credentials ------------------------------------------------------------ */

/* Whether a TLS listener with these credentials serves peers. */
static bool serves_peers(const struct settings *settings, enum credentials_use use) {
    for (size_t i = 0; i < settings->listener_count; i++) {
        unsigned services = settings->listeners[i].services;
        if (settings->listeners[i].has_tls && (services & SETTINGS_SERVES_PEERS) &&
            use == (services == SETTINGS_SERVES_PEERS ? CREDENTIALS_PEERS : CREDENTIALS_CLIENTS))
            return true;
    }
    return false;
}

static bool has_tls(const struct settings *settings, enum credentials_use use) {
    if (use == CREDENTIALS_CLIENTS)
        return settings_has_tls(settings);
    return use == CREDENTIALS_DIAL ? settings_dials_with_tls(settings)
                                   : serves_peers(settings, use);
}

/* Peers are dialled by the rules of the listener that accepts them. */
static struct settings_tls side_of(const struct settings *settings, enum credentials_use use) {
    bool is_shared = use == CREDENTIALS_DIAL && serves_peers(settings, CREDENTIALS_CLIENTS);
    return use == CREDENTIALS_CLIENTS || is_shared ? settings_client_tls(settings)
                                                   : settings_peer_tls(settings);
}

/* A certificate that both serves and dials is checked for both, so both uses reload together. */
static void describe_roles(const struct credentials *credentials, const struct settings *settings,
                           enum credentials_use use, struct rpc_tls *tls) {
    const struct settings_tls side = side_of(settings, use);
    bool is_one = strcmp(side.certificate, side.dial_certificate) == 0;
    bool dials = settings_dials_with_tls(settings);
    bool serves = use == CREDENTIALS_DIAL ? is_one : serves_peers(settings, use);
    tls->is_node = true;
    tls->serves_clients = use == CREDENTIALS_CLIENTS;
    tls->serves_peers = serves;
    tls->own_hosts = credentials->own_hosts;
    tls->dials_peers = use == CREDENTIALS_DIAL || (serves && dials && is_one);
    tls->is_alone = settings_is_alone(settings) && settings->tls_name[0] == '\0';
}

/* The result borrows strings from `credentials` and `settings`. */
static struct rpc_tls describe(const struct credentials *credentials,
                               const struct settings *settings, enum credentials_use use) {
    const struct settings_tls side = side_of(settings, use);
    struct rpc_tls tls = {
        .certificate_path = use == CREDENTIALS_DIAL ? side.dial_certificate : side.certificate,
        .key_path = use == CREDENTIALS_DIAL ? side.dial_key : side.key,
        .ca_path = side.ca,
        .server_name = settings->tls_name,
        .accepts_as_etcd = settings->is_etcd && !settings_has_cluster_key(settings),
        .admits_uncertified = !side.needs_certificate,
        .ignores_certificates = use == CREDENTIALS_CLIENTS && !settings_has_cluster_key(settings) &&
                                settings_ignores_client_certificates(settings),
        .admits_uncertified_nodes = use == CREDENTIALS_PEERS && !side.needs_certificate,
        .common_names = side.common_names,
        .hosts = side.hosts,
        .crl_path = side.crl,
        .ciphers = settings->tls_ciphers,
        .refuses_tls_1_2 = settings->tls_version_min == SETTINGS_TLS_1_3,
        .refuses_tls_1_3 = settings->tls_version_max == SETTINGS_TLS_1_2,
    };
    describe_roles(credentials, settings, use, &tls);
    if (settings->has_unverified_peers && use != CREDENTIALS_CLIENTS) {
        tls.ignores_certificates = tls.trusts_any_server = true;
        tls.serves_peers = tls.dials_peers = false;
    }
    if (settings_has_cluster_key(settings)) {
        tls.certificate_path = credentials->keyring->issued->certificate;
        tls.key_path = credentials->keyring->issued->key;
        tls.ca_path = credentials->keyring->issued->ca;
        tls.server_name = CLUSTER_KEY_NODE_NAME;
    }
    return tls;
}

/* The settings parser has already validated the keys. */
static void prepare(struct credentials *credentials, const struct settings *settings) {
    *credentials = (struct credentials){0};
    struct text_writer w =
        text_writer_of(credentials->own_hosts, sizeof credentials->own_hosts - 1);
    put_peer_hosts(&w, settings);
    credentials->own_hosts[w.len > 0 && !w.is_cut ? w.len - 1 : 0] = '\0';
    char hosts[PKI_HOSTS_BYTES_MAX] = "";
    if (settings_has_cluster_key(settings))
        find_hosts(settings, hosts);
    credentials->keyring = keyring_new(settings, hosts);
}

enum status credentials_check(const struct settings *settings, bool checks_hosts,
                              char ret_problem[static RPC_PROBLEM_BYTES_MAX]) {
    struct credentials credentials;
    prepare(&credentials, settings);
    if (!checks_hosts)
        credentials.own_hosts[0] = '\0';
    enum status status = STATUS_OK;
    for (enum credentials_use use = 0; use < CREDENTIALS_USES && status == STATUS_OK; use++) {
        const struct rpc_tls tls = describe(&credentials, settings, use);
        status = has_tls(settings, use) ? rpc_check_tls(&tls, ret_problem) : STATUS_OK;
    }
    credentials_close(&credentials);
    return status;
}

enum status credentials_probe_peer(const struct settings *settings, const char *address,
                                   char ret_reason[static RPC_PROBLEM_BYTES_MAX]) {
    struct credentials credentials;
    prepare(&credentials, settings);
    const struct rpc_tls tls = describe(&credentials, settings, CREDENTIALS_DIAL);
    enum status status = rpc_probe_certificate(&tls, address, ret_reason);
    credentials_close(&credentials);
    return status;
}

enum status credentials_init(struct credentials *credentials, const struct settings *settings) {
    char problem[RPC_PROBLEM_BYTES_MAX];
    prepare(credentials, settings);
    for (enum credentials_use use = 0; use < CREDENTIALS_USES; use++) {
        const struct rpc_tls tls = describe(credentials, settings, use);
        if (has_tls(settings, use) &&
            rpc_credentials_new(&tls, problem, &credentials->of[use]) != STATUS_OK) {
            log_error("cannot use TLS", log_text("problem", problem));
            return STATUS_INVALID;
        }
    }
    if (settings_lists_none(settings))
        log_warn("CLUSTER_KEY or GOSSIP_KEY lists none: connections without the key are accepted "
                 "until it is removed");
    return STATUS_OK;
}

void credentials_close(struct credentials *credentials) {
    for (size_t i = 0; i < CREDENTIALS_USES; i++)
        rpc_credentials_free(credentials->of[i]);
    keyring_free(credentials->keyring);
}
