#include "debug/origin.h"

#include "base/bounds.h"

#include <arpa/inet.h>
#include <stddef.h>
#include <string.h>
#include <strings.h>

/* Names that no public name server answers for: RFC 6761, RFC 6762, and ICANN's .internal. */
static const char *const private_ends[] = {".localhost", ".local", ".internal"};

/* The host without its port, brackets and final dot, as a text; false: it is too long for one. */
static bool copy_host(const char *header, char host[ADDRESS_BYTES_MAX]) {
    bool is_bracketed = header[0] == '[';
    size_t len = is_bracketed ? strcspn(++header, "]") : strcspn(header, ":");
    if (!is_bracketed && len > 1 && header[len - 1] == '.')
        len--;
    if (len == 0 || len >= ADDRESS_BYTES_MAX)
        return false;
    memcpy(host, header, len);
    host[len] = '\0';
    return true;
}

static bool is_address(const char *host) {
    struct in6_addr parsed;
    return inet_pton(AF_INET, host, &parsed) == 1 || inet_pton(AF_INET6, host, &parsed) == 1;
}

static bool is_private(const char *host) {
    size_t len = strlen(host);
    if (!strchr(host, '.'))
        return true;
    for (size_t i = 0; i < sizeof private_ends / sizeof private_ends[0]; i++) {
        size_t end = strlen(private_ends[i]);
        if (len > end && strcasecmp(host + len - end, private_ends[i]) == 0)
            return true;
    }
    return false;
}

static bool is_listed(const char *host, const char *names) {
    size_t len = strlen(host);
    while (*names) {
        size_t name_len = strcspn(names, ",");
        if (name_len == len && strncasecmp(names, host, len) == 0)
            return true;
        names += name_len + (names[name_len] == ',');
    }
    return false;
}

bool debug__is_known_host(const char *header, const char *names) {
    char host[ADDRESS_BYTES_MAX];
    if (!header)
        return true;
    return copy_host(header, host) &&
           (is_address(host) || is_private(host) || is_listed(host, names));
}

/* "http://node-0:8080" is of "node-0:8080". */
static bool is_of_host(const char *origin, const char *host) {
    const char *authority = strstr(origin, "://");
    return authority && host && strcasecmp(authority + strlen("://"), host) == 0;
}

bool debug__is_from_elsewhere(const struct debug_origin *o) {
    if (o->origin && !is_of_host(o->origin, o->host))
        return true;
    bool is_other_site = o->fetch_site && (strcmp(o->fetch_site, "cross-site") == 0 ||
                                           strcmp(o->fetch_site, "same-site") == 0);
    return is_other_site && !(o->fetch_mode && strcmp(o->fetch_mode, "navigate") == 0);
}
