/* Writes a file under a temporary name, and then renames it. So neither a reader nor a crash ever
 * finds a part of it under its real name. A function that returns false sets errno. */
#ifndef PHALANX_CLI_NEW_FILE_H
#define PHALANX_CLI_NEW_FILE_H

#include "base/check.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* Zeros: it is closed. */
struct cli_new_file {
    FILE *stream; /* for writing and reading. Its errors surface when it is synced */
    int directory;
    char temporary[PATH_MAX];
    bool is_published;
};

/* Creates the file `PREFIX.RANDOM.part`, which must lie beside the final one. The umask applies to
 * `mode`. To inherit an old file's rights, call file_attributes_keep() before writing. */
MUST_USE bool cli_new_file_open(struct cli_new_file *file, const char *prefix, mode_t mode);

/* Likewise in a directory that this process has to itself, with one fixed name, so that crashes
 * leave no growing litter. The final name is then relative to that directory too. */
MUST_USE bool cli_new_file_open_at(struct cli_new_file *file, int directory, mode_t mode);

/* Makes a signal that ends the process remove the temporary file. For one file in a process. */
void cli_new_file_remove_on_signal(const struct cli_new_file *file);

/* Puts the content on the disk. Needed only to complete several files before publishing any. */
MUST_USE bool cli_new_file_sync(struct cli_new_file *file);

/* Syncs the file, renames it, and syncs its directory. The stream stays open. */
MUST_USE bool cli_new_file_publish(struct cli_new_file *file, const char *path);

/* Removes the file unless it was published. Keeps errno. */
void cli_new_file_close(struct cli_new_file *file);

#endif
