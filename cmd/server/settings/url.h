/* The URLs of listeners and members: a scheme and an address, nothing else. Pure. */
#ifndef PHALANX_SERVER_SETTINGS_URL_H
#define PHALANX_SERVER_SETTINGS_URL_H

#include "base/bounds.h"

#include <stdbool.h>

struct settings__url {
    bool has_tls;
    char address[ADDRESS_BYTES_MAX]; /* without a final slash; its form is not checked */
};

/* Read the first URL of a comma-separated list, and move `*list` to the next. False: the list is
 * empty, or the item is too long or begins with neither http:// nor https://. */
bool settings__url_take(const char **list, struct settings__url *ret_url);

#endif
