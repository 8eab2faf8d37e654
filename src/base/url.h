/* Comma-separated lists of the URLs of listeners and members: a scheme and an address each. */
#ifndef PHALANX_BASE_URL_H
#define PHALANX_BASE_URL_H

#include "base/bounds.h"

#include <stdbool.h>

/* A list, with its final zero. */
#define URLS_BYTES_MAX ((size_t)2048)

struct url {
    bool has_tls;
    char address[ADDRESS_BYTES_MAX]; /* without a final slash; its form is not checked */
};

/* Read the first URL of a list, and move `*list` to the next. False: the list is empty, or the item
 * is too long or begins with neither http:// nor https://. */
bool url_take(const char **list, struct url *ret_url);

/* Whether a URL of the list has this host:port, with any scheme. */
bool urls_have_address(const char *list, const char *address);

/* Sort the list in place, bytewise. */
void urls_sort(char list[static URLS_BYTES_MAX]);

#endif
