/* The names that a mirror can give to files. `push` refuses all others. */
#ifndef PHALANX_CLI_FILE_NAME_H
#define PHALANX_CLI_FILE_NAME_H

#include "base/bytes.h"

#include <sys/stat.h>

/* Names that begin like this hold the state of a mirror. */
#define MIRROR_STATE_PREFIX ".phalanx-mirror"

/* Whether `name` is a relative path without an empty, reserved or overlong part, "." or "..". */
bool mirror_name_is_valid(struct bytes name);

/* Opens the directory that holds `name`, for use with basename(name). It follows no symbolic link.
 * Returns -1 on failure. */
int mirror_parent_open(int root, const char *name);

/* As `mkdir -p`. False: errno says why. */
bool mirror_create_directories(const char *path, mode_t mode);

#endif
