/* Reads the files below a directory, as the folder that `phalanx push` writes. */
#ifndef PHALANX_CLI_PUSH_FILES_H
#define PHALANX_CLI_PUSH_FILES_H

#include "phalanx/shared/folder/folder.h"

/* Adds the items in no order. Follows symbolic links that stay inside the directory. `.git`, and
 * the own files of a mirror or a Kubernetes volume, are ignored. A special file, an empty submodule
 * or a bad link becomes an item with an omission, and is named on stderr.
 *
 * False: a line on stderr says what is unreadable. Without `includes_private`, it also fails for a
 * file that fewer users may read than the directory, and for one that git ignores. Outside
 * of a repository, the .gitignore files decide. */
MUST_USE bool push_files_read(const char *path, bool includes_private, struct cli_folder *folder);

/* Whether the item was omitted as an empty directory that may be a git submodule. */
bool push_is_submodule(const struct cli_folder_item *item);

/* Whether this is the name of a directory with files. */
bool push_has_files_below(const struct cli_folder *folder, struct bytes name);

#endif
