#include "base/networks.h"

#include <stdlib.h>

/* An IPv4-mapped address has so many bits before its IPv4 address. */
#define MAPPED_BITS 96

static const struct network loopback[] = {
    {{IP_V4_BYTES, {127}}, 8},
    {{IP_V6_BYTES, {[15] = 1}}, 128},
};

static const struct network unrouted[] = {
    {{IP_V4_BYTES, {10}}, 8},          {{IP_V4_BYTES, {172, 16}}, 12},
    {{IP_V4_BYTES, {192, 168}}, 16},   {{IP_V4_BYTES, {169, 254}}, 16}, /* link-local */
    {{IP_V4_BYTES, {100, 64}}, 10},    /* shared address space, as in Tailscale */
    {{IP_V4_BYTES, {198, 18}}, 15},    /* for benchmarks; some pod networks use it */
    {{IP_V4_BYTES, {240}}, 4},         /* reserved; likewise */
    {{IP_V6_BYTES, {0xfc}}, 7},        /* unique local, as on Fly.io */
    {{IP_V6_BYTES, {0xfe, 0x80}}, 10}, /* link-local */
};

/* ---- Matching -------------------------------------------------------------------------------- */

static bool network_has(const struct network *network, const struct ip *ip) {
    size_t whole_bytes = network->bits / 8;
    unsigned rest_bits = network->bits % 8;
    if (ip->len != network->ip.len || memcmp(ip->data, network->ip.data, whole_bytes) != 0)
        return false;
    return rest_bits == 0 ||
           (ip->data[whole_bytes] ^ network->ip.data[whole_bytes]) >> (8 - rest_bits) == 0;
}

static bool any_has(const struct network *list, size_t count, const struct ip *ip) {
    for (size_t i = 0; i < count; i++)
        if (network_has(&list[i], ip))
            return true;
    return false;
}

bool ip_is_loopback(const struct ip *ip) {
    return any_has(loopback, sizeof loopback / sizeof loopback[0], ip);
}

bool ip_is_private(const struct ip *ip) {
    return ip_is_loopback(ip) || any_has(unrouted, sizeof unrouted / sizeof unrouted[0], ip);
}

bool networks_have(const struct networks *networks, const struct ip *ip) {
    return networks->has_all || (networks->has_private ? ip_is_private(ip) : ip_is_loopback(ip)) ||
           any_has(networks->list, networks->count, ip);
}

/* ---- Parsing --------------------------------------------------------------------------------- */

/* ADDRESS or ADDRESS/BITS. It changes `item`. */
static bool parse_network(char *item, struct network *ret_network) {
    char *digits = item;
    const char *address = strsep(&digits, "/");
    const struct ip ip = ip_parse(address);
    long bits = 8L * ip.len;
    if (digits != NULL) {
        bool is_mapped = ip.len == IP_V4_BYTES && strchr(address, ':') != NULL;
        if (digits[0] == '\0' || digits[strspn(digits, "0123456789")] != '\0')
            return false;
        bits = strtol(digits, NULL, 10) - (is_mapped ? MAPPED_BITS : 0);
    }
    if (ip.len == 0 || bits < 0 || bits > 8L * ip.len)
        return false;
    *ret_network = (struct network){ip, (uint8_t)bits};
    return true;
}

static bool add_item(struct networks *networks, char *item) {
    if (strcmp(item, "all") == 0)
        networks->has_all = true;
    else if (strcmp(item, "private") == 0)
        networks->has_private = true;
    else if (strcmp(item, "loopback") != 0)
        return networks->count < NETWORKS_MAX &&
               parse_network(item, &networks->list[networks->count++]);
    return true;
}

bool networks_parse(const char *text, struct networks *ret_networks) {
    struct networks networks = {0};
    for (const char *rest = text; rest != NULL;) {
        char item[IP_TEXT_BYTES + sizeof "/128"] = "";
        size_t len = strcspn(rest, ",");
        if (len >= sizeof item || !add_item(&networks, memcpy(item, rest, len)))
            return false;
        rest = rest[len] == ',' ? rest + len + 1 : NULL;
    }
    *ret_networks = networks;
    return true;
}

bool networks_are_valid(const char *text) {
    struct networks unused;
    return networks_parse(text, &unused);
}

struct ip ip_of_v6(const uint8_t data[static IP_V6_BYTES]) {
    static const uint8_t mapped[MAPPED_BITS / 8] = {[10] = 0xff, 0xff};
    struct ip ip = {.len = memcmp(data, mapped, sizeof mapped) == 0 ? IP_V4_BYTES : IP_V6_BYTES};
    memcpy(ip.data, data + IP_V6_BYTES - ip.len, ip.len);
    return ip;
}

struct ip ip_of_authority(struct bytes authority) {
    static const uint8_t zeros[IP_V6_BYTES];
    char text[IP_TEXT_BYTES + sizeof "%5B%5D:65535"] = "";
    if (authority.len == 0 || authority.len >= sizeof text)
        return (struct ip){0};
    memcpy(text, authority.data, authority.len);
    /* Some releases of gRPC escape the brackets. */
    size_t bracket_len = strncmp(text, "%5B", strlen("%5B")) == 0 ? strlen("%5B") : text[0] == '[';
    char *host = text + bracket_len;
    host[strcspn(host, bracket_len > 0 ? "]%" : ":")] = '\0';
    const struct ip ip = ip_parse(host);
    return memcmp(ip.data, zeros, sizeof zeros) != 0 ? ip : (struct ip){0};
}
