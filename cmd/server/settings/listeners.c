#include "server/settings/listeners.h"

#include "base/address.h"
#include "base/url.h"
#include "server/settings/rules.h"

#include <stdio.h>

_Static_assert(SETTINGS_LISTENERS_MAX >= (size_t)5 * SETTINGS_LISTEN_MAX, "five lists fit");

struct builder {
    struct settings *settings;
    enum setting_id origins[SETTINGS_LISTENERS_MAX]; /* the setting that named each listener */
    struct settings__conflict *conflict;
};

/* :9000 listens on all addresses, as [::]:9000 does. */
static void complete_address(char address[ADDRESS_BYTES_MAX]) {
    char port[ADDRESS_BYTES_MAX];
    if (address[0] != ':')
        return;
    memcpy(port, address, ADDRESS_BYTES_MAX);
    snprintf(address, ADDRESS_BYTES_MAX, "[::]%.8s", port);
}

/* Whether two listeners would take the same port. Port 0 is a different one for each. */
static bool is_one_port(const char *one, const char *other) {
    struct address a;
    struct address b;
    if (address_socket_path(one) || address_socket_path(other))
        return strcmp(one, other) == 0;
    CHECK(address_split(one, &a) && address_split(other, &b)); /* already validated */
    bool is_one_host =
        strcmp(a.host, b.host) == 0 || address_is_wildcard(&a) || address_is_wildcard(&b);
    return a.port != 0 && a.port == b.port && is_one_host;
}

static bool check_port(const struct builder *b, enum setting_id id, const char *address) {
    for (size_t i = 0; i < b->settings->listener_count; i++) {
        if (!is_one_port(address, b->settings->listeners[i].address))
            continue;
        if (b->origins[i] == id)
            return settings__conflict(b->conflict, id,
                                      "addresses of which none takes another's port");
        return settings__conflict(b->conflict, id, "on another port than %s",
                                  settings__table[b->origins[i]].name);
    }
    return true;
}

/* One list may name an address with both schemes. Two lists may share it with the same scheme. */
static struct settings_listener *find_shared(const struct builder *b, enum setting_id id,
                                             const struct url *url) {
    for (size_t i = 0; id != SETTING_GRPC_ADDR && i < b->settings->listener_count; i++) {
        struct settings_listener *listener = &b->settings->listeners[i];
        bool is_compatible = b->origins[i] == id || listener->has_plaintext != url->has_tls;
        if (is_compatible && strcmp(listener->address, url->address) == 0 &&
            is_one_port(listener->address, url->address))
            return listener;
    }
    return NULL;
}

static bool add(struct builder *b, enum setting_id id, const struct url *url, unsigned services) {
    struct settings_listener *listener = find_shared(b, id, url);
    if (!listener) {
        if (!check_port(b, id, url->address))
            return false;
        b->origins[b->settings->listener_count] = id;
        listener = &b->settings->listeners[b->settings->listener_count++];
        memcpy(listener->address, url->address, sizeof listener->address);
    }
    listener->services |= services;
    listener->has_tls |= url->has_tls;
    listener->has_plaintext |= !url->has_tls;
    return true;
}

static bool add_urls(struct builder *b, enum setting_id id, unsigned services) {
    bool is_peer = id == SETTING_LISTEN_PEER;
    struct settings_tls tls =
        is_peer ? settings_peer_tls(b->settings) : settings_client_tls(b->settings);
    const char *list = settings__text(b->settings, id);
    struct url url;
    while (url_take(&list, &url)) {
        if (url.has_tls && tls.certificate[0] == '\0' && !settings_has_cluster_key(b->settings))
            return settings__conflict(b->conflict, id, "given with a certificate: https needs %s",
                                      is_peer ? "PEER_TLS_CERT (etcd's --peer-cert-file)"
                                              : "TLS_CERT (etcd's --cert-file)");
        complete_address(url.address);
        if (!add(b, id, &url, services))
            return false;
    }
    return true;
}

static bool is_listed(const char *urls, const char *address) {
    struct url url;
    while (url_take(&urls, &url)) {
        complete_address(url.address);
        if (strcmp(url.address, address) == 0)
            return true;
    }
    return false;
}

static bool add_grpc_addresses(struct builder *b, unsigned services) {
    const struct settings *s = b->settings;
    for (const char *list = s->grpc_addresses; *list != '\0';) {
        struct url url = {.has_tls = settings_has_tls(s)};
        size_t len = strcspn(list, ",");
        snprintf(url.address, sizeof url.address, "%.*s", (int)len, list);
        complete_address(url.address);
        list += len + (list[len] == ',');
        bool has_url =
            s->listen_client_urls[0] != '\0' && (is_listed(s->listen_client_urls, url.address) ||
                                                 is_listed(s->listen_peer_urls, url.address));
        if (!has_url && !add(b, SETTING_GRPC_ADDR, &url, services))
            return false;
    }
    return true;
}

static void list_grpc_addresses(struct settings *s) {
    memset(s->grpc_addresses, 0, sizeof s->grpc_addresses);
    struct text_writer w = text_writer_of(s->grpc_addresses, sizeof s->grpc_addresses - 1);
    unsigned listed = SETTINGS_SERVES_GRPC;
    if (s->listen_client_urls[0] != '\0')
        listed |= SETTINGS_SERVES_PEERS;
    for (size_t i = 0; i < s->listener_count; i++) {
        if (!(s->listeners[i].services & listed) || address_socket_path(s->listeners[i].address))
            continue;
        text_put(&w, w.len == 0 ? "" : ",");
        text_put(&w, s->listeners[i].address);
    }
    memcpy(s->grpc_address, s->listeners[0].address, sizeof s->grpc_address);
}

/* Other hosts are told the first listener's address, and cannot reach a Unix socket. */
static bool put_tcp_first(struct builder *b) {
    struct settings *s = b->settings;
    for (size_t i = 0; i < s->listener_count; i++) {
        struct settings_listener listener = s->listeners[i];
        enum setting_id origin = b->origins[i];
        if (address_socket_path(listener.address))
            continue;
        s->listeners[i] = s->listeners[0];
        b->origins[i] = b->origins[0];
        s->listeners[0] = listener;
        b->origins[0] = origin;
        return true;
    }
    return settings_is_alone(s) || s->listen_peer_urls[0] != '\0' ||
           settings__conflict(b->conflict, SETTING_LISTEN_CLIENT,
                              "given with LISTEN_PEER if it has only Unix sockets");
}

static void default_addresses(struct settings *s) {
    const char *client_urls = s->advertise_client_urls;
    const char *peer_urls = s->advertise_peer_urls;
    struct url url;
    if (s->advertise_address[0] == '\0' && url_take_tcp(&client_urls, &url))
        memcpy(s->advertise_address, url.address, sizeof url.address);
    if (s->advertise_peer_address[0] == '\0' && url_take(&peer_urls, &url))
        memcpy(s->advertise_peer_address, url.address, sizeof url.address);
}

bool settings__make_listeners(struct settings *settings, struct settings__conflict *ret_conflict) {
    struct builder b = {.settings = settings, .conflict = ret_conflict};
    unsigned client = SETTINGS_SERVES_GRPC;
    if (settings->listen_http_urls[0] == '\0')
        client |= SETTINGS_SERVES_HTTP;
    if (settings->listen_peer_urls[0] == '\0')
        client |= SETTINGS_SERVES_PEERS;
    complete_address(settings->debug_address);
    if (!add_urls(&b, SETTING_LISTEN_CLIENT, client) || !add_grpc_addresses(&b, client) ||
        !put_tcp_first(&b) || !add_urls(&b, SETTING_LISTEN_PEER, SETTINGS_SERVES_PEERS) ||
        !add_urls(&b, SETTING_LISTEN_HTTP, SETTINGS_SERVES_HTTP) ||
        !add_urls(&b, SETTING_LISTEN_METRICS, SETTINGS_SERVES_METRICS) ||
        (strcmp(settings->debug_address, "off") != 0 &&
         !check_port(&b, SETTING_DEBUG_ADDR, settings->debug_address)))
        return false;
    list_grpc_addresses(settings);
    default_addresses(settings);
    return true;
}
