/* Comma-separated lists of the URLs of listeners and members: a scheme and an address each. */
#ifndef PHALANX_BASE_URL_H
#define PHALANX_BASE_URL_H

#include "base/bounds.h"
#include "base/text.h"

#include <stdbool.h>

/* The longest list, including its final zero. */
#define URLS_BYTES_MAX ((size_t)2048)

struct url {
    bool has_tls;
    /* As in address.h, without a final slash; its form is not checked. */
    char address[ADDRESS_BYTES_MAX];
};

/* Read the first URL of a list, and move `*list` to the next. False: the list is empty, or the item
 * is too long or has another scheme than http, https, unix and unixs. As in etcd, all that follows
 * unix:// is the path: unix://localhost:2379 is a file in the working directory. */
bool url_take(const char **list, struct url *ret_url);

/* Likewise, but skips Unix sockets. */
bool url_take_tcp(const char **list, struct url *ret_url);

/* Write the URL of an address, which may be a Unix socket's. */
void url_put(struct text_writer *w, const char *address, bool has_tls);

/* Whether a URL of the list has this host:port, with any scheme. */
bool urls_have_address(const char *list, const char *address);

/* Sort the list in place, bytewise. */
void urls_sort(char list[static URLS_BYTES_MAX]);

#endif
