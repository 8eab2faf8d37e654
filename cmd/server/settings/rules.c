#include "server/settings/rules.h"

#include "base/address.h"
#include "base/bounds.h"
#include "base/url.h"
#include "gossip/gossip.h"

#include <arpa/inet.h>
#include <string.h>

#define HOST_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789.-"
#define NAME_CHARACTERS HOST_CHARACTERS "_"
#define DIGITS "0123456789"

/* An item of a list: an address with a name or a scheme before it. */
#define ITEM_BYTES_MAX (NAME_BYTES_MAX + ADDRESS_BYTES_MAX)

/* The first `len` bytes of a text, as a text of its own; false: too long. */
static bool copy_part(const char *text, size_t len, char part[ITEM_BYTES_MAX]) {
    if (len >= ITEM_BYTES_MAX)
        return false;
    memcpy(part, text, len);
    part[len] = '\0';
    return true;
}

static bool is_ipv4(const char *text) {
    struct in_addr parsed;
    return inet_pton(AF_INET, text, &parsed) == 1;
}

static bool is_ipv6(const char *text) {
    struct in6_addr parsed;
    return inet_pton(AF_INET6, text, &parsed) == 1;
}

/* A host name, or an IPv4 address; what looks like an address must be one. */
static bool is_host(const char *text) {
    size_t len = strlen(text);
    if (len == 0 || len >= ADDRESS_BYTES_MAX || strspn(text, NAME_CHARACTERS) != len)
        return false;
    if (strspn(text, DIGITS ".") == len)
        return is_ipv4(text);
    return text[0] != '-' && text[0] != '.';
}

static bool has_sound_host(const struct address *address) {
    return address->has_brackets ? is_ipv6(address->host) : is_host(address->host);
}

/* What another node calls, so that a free port will not do. */
static bool is_peer_address(const char *text) {
    struct address address;
    return strlen(text) < ADDRESS_BYTES_MAX && address_split(text, &address) &&
           has_sound_host(&address) && address.port != 0;
}

bool settings__is_name(const char *text) {
    size_t len = strlen(text);
    return len > 0 && len < NAME_BYTES_MAX && strspn(text, NAME_CHARACTERS) == len;
}

bool settings__is_short_name(const char *text) {
    return settings__is_name(text) && strlen(text) < SHORT_NAME_BYTES_MAX;
}

bool settings__is_path(const char *text) {
    for (const char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' || *at == 0x7f)
            return false;
    return text[0] != '\0';
}

bool settings__is_listen_address(const char *text) {
    struct address address;
    return strlen(text) < ADDRESS_BYTES_MAX && address_split(text, &address) &&
           (text[0] == ':' || has_sound_host(&address));
}

bool settings__is_debug_address(const char *text) {
    return strcmp(text, "off") == 0 || settings__is_listen_address(text);
}

bool settings__is_call_address(const char *text) {
    return text[0] != ':' && settings__is_listen_address(text);
}

bool settings__is_ip(const char *text) {
    return is_ipv4(text) || is_ipv6(text);
}

/* Each item between the commas must be allowed; spaces around it are not. */
static bool is_list(const char *text, size_t items_max, bool (*item_is_allowed)(const char *item)) {
    for (size_t count = 1; count <= items_max; count++) {
        char item[ITEM_BYTES_MAX];
        size_t len = strcspn(text, ",");
        if (!copy_part(text, len, item) || !item_is_allowed(item))
            return false;
        if (text[len] == '\0')
            return true;
        text += len + 1;
    }
    return false;
}

bool settings__is_listen_addresses(const char *text) {
    return is_list(text, SETTINGS_LISTEN_MAX, settings__is_listen_address);
}

static bool is_listen_url(const char *item) {
    struct url url;
    return url_take(&item, &url) &&
           (address_socket_path(url.address) || settings__is_listen_address(url.address));
}

bool settings__is_listen_urls(const char *text) {
    return is_list(text, SETTINGS_LISTEN_MAX, is_listen_url);
}

static bool is_advertised_url(const char *item) {
    struct url url;
    return url_take(&item, &url) &&
           (address_socket_path(url.address) || settings__is_call_address(url.address));
}

bool settings__is_advertised_urls(const char *text) {
    return is_list(text, SETTINGS_LISTEN_MAX, is_advertised_url);
}

bool settings__is_words(const char *text) {
    return is_list(text, SIZE_MAX, settings__is_path);
}

static bool is_peer(const char *item) {
    const char *equals = strchr(item, '=');
    char name[ITEM_BYTES_MAX];
    if (!equals)
        return settings__is_name(item);
    return copy_part(item, (size_t)(equals - item), name) && settings__is_name(name) &&
           (address_socket_path(equals + 1) || is_peer_address(equals + 1));
}

bool settings__is_peers(const char *text) {
    return is_list(text, MEMBERS_MAX, is_peer);
}

static bool is_seed(const char *item) {
    return is_host(item) || is_ipv6(item) || settings__is_call_address(item);
}

bool settings__is_seeds(const char *text) {
    return is_list(text, MEMBERS_MAX, is_seed);
}

bool settings__is_host(const char *text) {
    return is_host(text) && !is_ipv4(text);
}

bool settings__is_hosts(const char *text) {
    return is_list(text, MEMBERS_MAX, settings__is_host);
}

static bool is_server(const char *item) {
    struct address address;
    return settings__is_ip(item) || (address_split(item, &address) &&
                                     settings__is_ip(address.host) && has_sound_host(&address));
}

bool settings__is_servers(const char *text) {
    return is_list(text, MEMBERS_MAX, is_server);
}

bool settings__is_key_ring(const char *text) {
    struct gossip_keys keys;
    return gossip_keys_parse_with_none(text, &keys) == STATUS_OK && keys.count > 0;
}
