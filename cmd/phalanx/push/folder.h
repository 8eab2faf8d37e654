/* Reads the files below a directory, as the keys and values that `phalanx push` writes. */
#ifndef PHALANX_CLI_PUSH_FOLDER_H
#define PHALANX_CLI_PUSH_FOLDER_H

#include "base/arena.h"
#include "base/check.h"

struct push_file {
    struct bytes key;
    struct bytes content;
    bool is_skipped; /* it has no content: a special file, an empty submodule, or a bad link */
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

/* Whether the key is that of a skipped file, or lies below one, as it does if the file is a link to
 * a directory. */
bool push_folder_skips(const struct push_folder *folder, struct bytes key);

#endif
