#include "server/settings/url.h"

#include <string.h>
#include <strings.h>

static bool skip(const char **text, const char *prefix) {
    size_t len = strlen(prefix);
    if (strncasecmp(*text, prefix, len) != 0)
        return false;
    *text += len;
    return true;
}

bool settings__url_take(const char **list, struct settings__url *ret_url) {
    const char *address = *list;
    bool has_tls = skip(&address, "https://");
    if (!has_tls && !skip(&address, "http://"))
        return false;
    size_t len = strcspn(address, ",");
    const char *next = address + len + (address[len] == ',');
    while (len > 0 && address[len - 1] == '/')
        len--;
    if (len >= sizeof ret_url->address)
        return false;
    *ret_url = (struct settings__url){.has_tls = has_tls};
    memcpy(ret_url->address, address, len);
    *list = next;
    return true;
}
