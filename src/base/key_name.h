/* The one meaning of a name that a user gives for some keys, in every command and on the server.
 *
 *   shop/prod    the key shop/prod, and all keys in the folder shop/prod/; never shop/prod-eu
 *   shop/prod/   only that folder
 *   (empty)      all keys */
#ifndef PHALANX_BASE_KEY_NAME_H
#define PHALANX_BASE_KEY_NAME_H

#include "base/prefix.h"

/* Whether the name selects only a folder, and so every key that begins with it. */
static inline bool key_name_is_folder(struct bytes name) {
    return name.len == 0 || name.data[name.len - 1] == '/';
}

static inline bool key_name_selects(struct bytes name, struct bytes key) {
    return has_prefix(key, name) &&
           (key_name_is_folder(name) || key.len == name.len || key.data[name.len] == '/');
}

#endif
