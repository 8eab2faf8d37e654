/* Reads the files below a directory, as the keys and values that `phalanx push` writes. */
#ifndef PHALANX_CLI_PUSH_FOLDER_H
#define PHALANX_CLI_PUSH_FOLDER_H

#include "base/arena.h"
#include "base/check.h"

struct push_file {
    struct bytes key;
    struct bytes content;
    bool is_skipped; /* it has no content: a special file, an empty submodule, or a bad link */
    bool is_submodule;
};

/* The caller sets the first two fields, zeroes the others, and closes `arena` at the end. */
struct push_folder {
    const char *path;
    const char *prefix;      /* of all keys; ends with a slash */
    struct push_file *files; /* sorted by key */
    size_t count;
    size_t capacity;
    size_t skipped_count;
    size_t bytes; /* of all contents */
    struct arena arena;
};

/* Follows symbolic links that stay inside the directory. `.git` and a mirror's own files are
 * ignored. Skipped files, and modes that the hosts will not get, are named on stderr. False:
 * something is unreadable, and a line on stderr says so. */
MUST_USE bool push_folder_read(struct push_folder *folder);

/* Returns the file that has the path of this key or of one of its parents, or NULL. */
const struct push_file *push_folder_find_above(const struct push_folder *folder, struct bytes key);

/* Whether the key has the path of a directory with files. */
bool push_folder_has_below(const struct push_folder *folder, struct bytes key);

#endif
