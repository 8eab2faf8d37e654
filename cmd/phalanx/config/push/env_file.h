/* Reads the variables of a .env or JSON file, as the folder that `phalanx push` writes. */
#ifndef PHALANX_CLI_PUSH_ENV_FILE_H
#define PHALANX_CLI_PUSH_ENV_FILE_H

#include "phalanx/shared/folder/folder.h"

/* Whether the argument of `push` is such a file: `-` for stdin, or anything but a directory. */
bool push_is_env_file(const char *path);

/* Adds the items in no order, and warns of those that `phalanx env` would refuse. False: stderr
 * says why the file is refused, as it is if it sets no variable, or is a regular file that is not
 * named like one of those. */
[[nodiscard]] bool push_env_file_read(const char *path, const struct cli_flags *flags,
                                      const struct cli_place *target, struct cli_folder *folder);

/* Whether a JSON file has this name of a key in the target. It then is a program's own file, which
 * was pushed with its folder, and the second function says how to update it. */
[[nodiscard]] bool push_env_file_is_stored_as(const char *path, struct bytes name);
void push_env_file_refuse_stored(const char *path, const struct cli_flags *flags,
                                 const struct cli_place *target, struct arena *arena);

#endif
