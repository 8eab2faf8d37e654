#include "base/url.h"

#include "base/address.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

static bool skip(const char **text, const char *prefix) {
    size_t len = strlen(prefix);
    if (strncasecmp(*text, prefix, len) != 0)
        return false;
    *text += len;
    return true;
}

bool url_take(const char **list, struct url *ret_url) {
    const char *address = *list;
    const char *prefix = "";
    bool has_tls = skip(&address, "https://");
    if (!has_tls && !skip(&address, "http://")) {
        has_tls = skip(&address, "unixs:");
        if (!has_tls && !skip(&address, "unix:"))
            return false;
        (void)skip(&address, "//"); /* optional */
        prefix = ADDRESS_SOCKET_PREFIX;
    } else if (skip(&address, ADDRESS_SOCKET_PREFIX)) {
        return false;
    }
    size_t len = strcspn(address, ",");
    const char *next = address + len + (address[len] == ',');
    while (len > 0 && address[len - 1] == '/')
        len--;
    if (strlen(prefix) + len >= sizeof ret_url->address)
        return false;
    *ret_url = (struct url){.has_tls = has_tls};
    memcpy(stpcpy(ret_url->address, prefix), address, len);
    *list = next;
    return true;
}

bool url_take_tcp(const char **list, struct url *ret_url) {
    while (url_take(list, ret_url))
        if (!address_socket_path(ret_url->address))
            return true;
    return false;
}

void url_put(struct text_writer *w, const char *address, bool has_tls) {
    const char *path = address_socket_path(address);
    text_put(w, path ? "unix" : "http");
    text_put(w, has_tls ? "s://" : "://");
    text_put(w, path ? path : address);
}

bool urls_have_address(const char *list, const char *address) {
    struct url url;
    while (url_take(&list, &url))
        if (strcasecmp(url.address, address) == 0)
            return true;
    return false;
}

static int compare_items(const void *left, const void *right) {
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

void urls_sort(char list[static URLS_BYTES_MAX]) {
    char copy[URLS_BYTES_MAX], *rest = NULL;
    const char *items[URLS_BYTES_MAX / 2];
    size_t count = 0;
    memcpy(copy, list, strlen(list) + 1);
    for (char *item = strtok_r(copy, ",", &rest); item; item = strtok_r(NULL, ",", &rest))
        items[count++] = item;
    qsort(items, count, sizeof items[0], compare_items);
    struct text_writer w = text_writer_of(list, URLS_BYTES_MAX - 1);
    for (size_t i = 0; i < count; i++) {
        text_put(&w, i > 0 ? "," : "");
        text_put(&w, items[i]);
    }
    list[w.len] = '\0';
}
