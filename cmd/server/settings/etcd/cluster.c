/* Translates the member's name, data directory and URLs, and the bootstrap flags. */
#include "server/settings/etcd/internal.h"

#include "base/address.h"
#include "base/mix.h"
#include "base/url.h"
#include "server/settings/rules.h"

#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* ---- The data directory -------------------------------------------------------------------- */

bool etcd__holds(const char *directory, const char *name) {
    char path[PATH_MAX];
    if (!directory || directory[0] == '\0')
        return false;
    snprintf(path, sizeof path, "%s/%s", directory, name);
    return access(path, F_OK) == 0;
}

/* Version 2.1 dropped these characters from the file's data-dir, and took `null` for a name. Its
 * data is still there, and a start in the correct directory would serve an empty store. */
static void check_misread_directory(struct etcd__options *o, const char *directory) {
    char misread[SETTINGS_PATH_BYTES_MAX];
    size_t len = 0;
    for (const char *at = o->written_data_dir; *at; at++)
        if (!strchr(" []\"'", *at))
            misread[len++] = *at;
    misread[len] = '\0';
    if (etcd__holds(misread, "log"))
        etcd__refuse(o, "data-dir",
                     ": version 2.1 stored this member's data in \"%s\": move it to \"%s\"",
                     misread, directory);
}

static void set_directory(struct etcd__options *o, const char *name) {
    char fallback[SETTINGS_PATH_BYTES_MAX];
    snprintf(fallback, sizeof fallback, "%s.etcd", name);
    etcd__set(o, SETTING_DATA_DIR, "data-dir", etcd__text(o, "data-dir", fallback));
    const char *directory = etcd__setting(o, SETTING_DATA_DIR);
    if (directory && !etcd__holds(directory, "log"))
        check_misread_directory(o, directory);
}

/* ---- Listeners ----------------------------------------------------------------------------- */

static void set_default(struct etcd__options *o, enum setting_id id, const char *flag,
                        const char *value) {
    if (!etcd__setting(o, id))
        etcd__set(o, id, flag, value);
}

static void set_listeners(struct etcd__options *o) {
    set_default(o, SETTING_DEBUG_ADDR, NULL,
                "localhost:0"); /* etcd's users reserve no port for it */
    if (settings__flag_value(&o->native, SETTING_GRPC_ADDR)) {
        etcd__set(o, SETTING_LISTEN_CLIENT, NULL, "");
        etcd__set(o, SETTING_LISTEN_PEER, NULL, "");
        return;
    }
    etcd__set(o, SETTING_GRPC_ADDR, NULL, "");
    set_default(o, SETTING_LISTEN_CLIENT, "listen-client-urls", "http://localhost:2379");
    set_default(o, SETTING_LISTEN_PEER, "listen-peer-urls", "http://localhost:2380");
}

/* ---- Bootstrap ----------------------------------------------------------------------------- */

/* Bootstrap flags matter only while there is no data. A directory with a log may still be blank,
 * which the server finds out when it opens it. */
static void complain(struct etcd__options *o, const char *problem, const char *subject) {
    const char *directory = etcd__setting(o, SETTING_DATA_DIR);
    if (etcd__holds(directory, "log") || etcd__holds(directory, "member/snap/db"))
        snprintf(o->bootstrap_problem, sizeof o->bootstrap_problem, "--initial-cluster: %s%.400s",
                 problem, subject);
    else
        etcd__refuse(o, "initial-cluster", ": %s%s", problem, subject);
}

struct members {
    const char *names[MEMBERS_MAX];
    size_t count;
    struct text_writer peers;    /* name=host:port, with the first URL of each */
    struct text_writer own_urls; /* this member's peer URLs */
};

static void put_item(struct text_writer *w, const char *text) {
    text_put(w, w->len > 0 ? "," : "");
    text_put(w, text);
}

/* Parses `item` (name=URL) and truncates it to the name. Unstarted members have no name. */
static void add_member(struct etcd__options *o, struct members *members, char *item) {
    char peer[NAME_BYTES_MAX + ADDRESS_BYTES_MAX + 2] = "";
    struct url url;
    size_t name_len = strcspn(item, "=");
    const char *own_url = item + name_len + (item[name_len] == '=');
    const char *rest = own_url;
    if (name_len == 0)
        return;
    if (url_take(&rest, &url))
        snprintf(peer, sizeof peer, "%.*s=%s", (int)least(name_len, NAME_BYTES_MAX), item,
                 url.address);
    if (!settings__is_peers(peer)) {
        complain(o, "must have name=http://host:port or name=https://host:port, not ", item);
        return;
    }
    item[name_len] = '\0';
    if (strcmp(item, o->derived[SETTING_NODE_ID]) == 0)
        put_item(&members->own_urls, own_url);
    for (size_t i = 0; i < members->count; i++)
        if (strcmp(members->names[i], item) == 0)
            return;
    if (members->count == MEMBERS_MAX) {
        complain(o, "has too many members, from ", item);
        return;
    }
    members->names[members->count++] = item;
    put_item(&members->peers, peer);
}

static void set_members(struct etcd__options *o, const char *list) {
    char peers[SETTINGS_PEERS_BYTES_MAX] = "";
    char own_urls[SETTINGS_LIST_BYTES_MAX] = "";
    struct members members = {.peers = text_writer_of(peers, sizeof peers - 1),
                              .own_urls = text_writer_of(own_urls, sizeof own_urls - 1)};
    char *copy = strdup(list);
    CHECK(copy != NULL);
    for (char *rest = copy; rest;)
        add_member(o, &members, strsep(&rest, ","));
    free(copy);
    CHECK(!members.peers.is_cut);
    if (own_urls[0] == '\0')
        complain(o, "must name this node, --name=", o->derived[SETTING_NODE_ID]);
    etcd__set(o, SETTING_PEERS, "initial-cluster", peers);
    set_default(o, SETTING_ADVERTISE_PEER, "initial-cluster", own_urls);
}

/* A token may be any text. A token that is not a valid label is hashed. */
static void set_label(struct etcd__options *o, const char *token) {
    char hash[17];
    snprintf(hash, sizeof hash, "%016" PRIx64, mix_fnv(MIX_FNV_BASIS, bytes_of_text(token)));
    etcd__set(o, SETTING_CLUSTER, "initial-cluster-token",
              settings__is_short_name(token) ? token : hash);
}

void etcd__translate_cluster(struct etcd__options *o) {
    const char *name = etcd__text(o, "name", "default");
    const char *members = etcd__text(o, "initial-cluster", NULL);
    const char *token = etcd__text(o, "initial-cluster-token", NULL);
    const char *state = etcd__text(o, "initial-cluster-state", "new");
    etcd__set(o, SETTING_NODE_ID, "name", name);
    set_directory(o, name);
    set_listeners(o);
    if (members)
        set_members(o, members);
    if (members && token)
        set_label(o, token);
    if (strcasecmp(state, "existing") == 0)
        etcd__set(o, SETTING_JOIN_EXISTING, "initial-cluster-state", "on");
    else if (strcasecmp(state, "new") != 0)
        etcd__refuse(o, "initial-cluster-state", "=%s: must be new or existing", state);
}

/* ---- Advertised URLs ----------------------------------------------------------------------- */

static bool is_loopback(const char *address) {
    static const char *const starts[] = {"localhost:", "127.", "[::1]:"};
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++)
        if (strncmp(address, starts[i], strlen(starts[i])) == 0)
            return true;
    return false;
}

/* The server itself finds out how others reach a wildcard address or a free port. */
static void default_to_listener(struct etcd__options *o, enum setting_id id,
                                enum setting_id listener) {
    const char *urls = etcd__setting(o, listener);
    struct url url;
    struct address address;
    if (!urls)
        return;
    for (const char *rest = urls; url_take_tcp(&rest, &url);)
        if (!address_split(url.address, &address) || address_is_wildcard(&address) ||
            address.port == 0)
            return;
    set_default(o, id, NULL, urls);
}

/* Other hosts connect to ADVERTISE_ADDR, so a non-loopback peer address is preferred to a
 * loopback client address. */
void etcd__translate_advertised(struct etcd__options *o) {
    const char *client_urls = etcd__text(o, "advertise-client-urls", "");
    const char *peer_urls = etcd__text(o, "initial-advertise-peer-urls", "");
    struct url client;
    struct url peer;
    bool has_client = url_take_tcp(&client_urls, &client);
    bool has_peer = url_take_tcp(&peer_urls, &peer);
    if (!etcd__setting(o, SETTING_ADVERTISE_ADDR)) {
        default_to_listener(o, SETTING_ADVERTISE_CLIENT, SETTING_LISTEN_CLIENT);
        default_to_listener(o, SETTING_ADVERTISE_PEER, SETTING_LISTEN_PEER);
    }
    if (has_peer && (!has_client || (is_loopback(client.address) && !is_loopback(peer.address))))
        etcd__set(o, SETTING_ADVERTISE_ADDR, "initial-advertise-peer-urls", peer.address);
    else if (has_client)
        etcd__set(o, SETTING_ADVERTISE_ADDR, "advertise-client-urls", client.address);
}
