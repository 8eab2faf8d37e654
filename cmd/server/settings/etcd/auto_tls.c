/* --auto-tls and --peer-auto-tls: certificates that are generated at each start, and handed to the
 * native settings as PEM text. They encrypt, and authenticate nobody. */
#include "server/settings/etcd/internal.h"

#include "base/address.h"
#include "base/url.h"
#include "pki/pki.h"

/* The flags and settings of clients, or of peers. */
struct side {
    const char *flag;
    enum setting_id certificate;
    enum setting_id key;
    enum setting_id listened;
    enum setting_id advertised;
};

static void put_hosts(struct text_writer *w, const char *urls) {
    struct url url;
    struct address address;
    while (urls && url_take_tcp(&urls, &url)) {
        if (!address_split(url.address, &address) || address_is_wildcard(&address))
            continue;
        text_put(w, ",");
        text_put(w, address.host);
    }
}

static void generate(struct etcd__options *o, const struct side *side) {
    char hosts[PKI_HOSTS_BYTES_MAX] = "";
    struct text_writer w = text_writer_of(hosts, sizeof hosts - 1);
    struct pki_identity identity;
    text_put(&w, "localhost,127.0.0.1,::1");
    put_hosts(&w, etcd__setting(o, side->listened));
    put_hosts(&w, etcd__setting(o, side->advertised));
    pki_issue_untrusted(hosts, &identity);
    etcd__set(o, side->certificate, side->flag, identity.certificate);
    etcd__set(o, side->key, side->flag, identity.key);
    etcd__warn(o, side->flag,
               " encrypts connections but authenticates nobody: anyone on the network can pose as "
               "%s. Use certificates of a CA, or CLUSTER_KEY",
               side->certificate == SETTING_TLS_CERT ? "this server" : "a member");
}

/* As in etcd, a certificate that is given wins. */
static bool applies(struct etcd__options *o, const struct side *side, bool has_https) {
    if (!etcd__is_on(o, side->flag))
        return false;
    bool has_own = etcd__setting(o, side->certificate) || etcd__setting(o, side->key) ||
                   etcd__setting(o, SETTING_CLUSTER_KEY) ||
                   etcd__setting(o, SETTING_CLUSTER_KEY_FILE);
    if (has_own)
        etcd__warn(o, side->flag, " is ignored: a certificate or CLUSTER_KEY is configured");
    else if (!has_https)
        etcd__warn(o, side->flag, " is ignored: no listen URL has https");
    return !has_own && has_https;
}

/* Refuses flags that verify peers, which etcd would silently ignore with --peer-auto-tls. */
static void refuse_peer_checks(struct etcd__options *o, const char *flag) {
    static const enum setting_id checks[] = {SETTING_PEER_TLS_CA,    SETTING_PEER_TLS_CRL,
                                             SETTING_PEER_TLS_CNS,   SETTING_PEER_TLS_HOSTS,
                                             SETTING_PEER_DIAL_CERT, SETTING_TLS_NAME};
    static const char conflict[] = " verifies no peer, and cannot be combined with %s%s";
    if (etcd__is_on(o, "peer-client-cert-auth") || etcd__is_switched_on(o, SETTING_PEER_TLS_AUTH))
        etcd__refuse(o, flag, conflict, "--", "peer-client-cert-auth");
    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++) {
        const char *origin = o->origins[checks[i]];
        if (etcd__setting(o, checks[i]))
            etcd__refuse(o, flag, conflict, origin ? "--" : "",
                         origin ? origin : settings__table[checks[i]].name);
    }
}

void etcd__translate_auto_tls(struct etcd__options *o, bool clients_have_https,
                              bool peers_have_https) {
    static const struct side clients = {"auto-tls", SETTING_TLS_CERT, SETTING_TLS_KEY,
                                        SETTING_LISTEN_CLIENT, SETTING_ADVERTISE_CLIENT};
    static const struct side peers = {"peer-auto-tls", SETTING_PEER_TLS_CERT, SETTING_PEER_TLS_KEY,
                                      SETTING_LISTEN_PEER, SETTING_ADVERTISE_PEER};
    if (applies(o, &clients, clients_have_https))
        generate(o, &clients);
    if (!applies(o, &peers, peers_have_https))
        return;
    refuse_peer_checks(o, peers.flag);
    generate(o, &peers);
    etcd__set(o, SETTING_PEER_TLS_AUTH, NULL, "off");
    o->has_unverified_peers = true;
}
