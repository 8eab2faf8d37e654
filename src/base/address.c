#include "base/address.h"

#include <stdlib.h>
#include <string.h>
#include <sys/un.h>

static bool parse_port(const char *text, uint16_t *ret_port) {
    size_t len = strlen(text);
    if (len == 0 || len > 5 || strspn(text, "0123456789") != len)
        return false;
    unsigned long port = strtoul(text, NULL, 10);
    *ret_port = (uint16_t)port;
    return port <= UINT16_MAX;
}

bool address_split(const char *text, struct address *ret_address) {
    struct address address = {0};
    const char *colon = strrchr(text, ':');
    if (!colon || !parse_port(colon + 1, &address.port))
        return false;
    size_t len = (size_t)(colon - text);
    address.has_brackets = len >= 2 && text[0] == '[' && text[len - 1] == ']';
    if (address.has_brackets) {
        text++;
        len -= 2;
    }
    if (len >= sizeof address.host)
        return false;
    memcpy(address.host, text, len);
    if (!address.has_brackets && strpbrk(address.host, ":[]"))
        return false;
    *ret_address = address;
    return true;
}

const char *address_socket_path(const char *text) {
    if (strncmp(text, ADDRESS_SOCKET_PREFIX, strlen(ADDRESS_SOCKET_PREFIX)) != 0)
        return NULL;
    const char *path = text + strlen(ADDRESS_SOCKET_PREFIX);
    size_t len = 0;
    while ((unsigned char)path[len] >= ' ' && path[len] != 0x7f && path[len] != ',')
        len++;
    bool fits = len > 0 && len < sizeof((struct sockaddr_un *)0)->sun_path;
    return fits && path[len] == '\0' ? path : NULL;
}

bool address_is_wildcard(const struct address *address) {
    const char *host = address->host;
    return host[0] == '\0' || strcmp(host, "::") == 0 || strcmp(host, "0.0.0.0") == 0;
}
