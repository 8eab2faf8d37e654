/* Keeps secrets out of messages that quote what an operator typed, such as a key in place of its
 * file's path. */
#ifndef PHALANX_SECRET_H
#define PHALANX_SECRET_H

#include <stddef.h>

/* Replaces with "(hidden)": PEM text, keys in hexadecimal or base64, and the credentials before a
 * host's name. `line` has room for `capacity` bytes, and is cut if it outgrows them. */
void secret_hide(char *line, size_t capacity);

/* Returns `path` if it contains a slash or a dot, else "(hidden)". Use it for settings that name a
 * secret's file: an operator may have given the secret itself, which can have any form. */
const char *secret_path_shown(const char *path);

#endif
