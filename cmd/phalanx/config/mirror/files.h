/* Files below a directory. No function follows a symbolic link, so a name cannot lead outside.
 * After a failure, errno says why. */
#ifndef PHALANX_CLI_MIRROR_FILES_H
#define PHALANX_CLI_MIRROR_FILES_H

#include "base/bytes.h"
#include "phalanx/shared/mirrors/file_name.h"

#include <sys/stat.h>

/* So many changes are synced one by one. More share one sync of the whole file system, which small
 * updates avoid because it also waits for the data of other programs. */
#define MIRROR_SYNCS_MAX 1000

/* As unlinkat(), and durable if `syncs`. A name that is missing counts as removed. */
bool mirror_remove(int root, const char *name, int flags, bool syncs);

uint64_t mirror_hash(struct bytes content);

/* Whether `name` is a regular file whose content has this hash. Sets `ret_info` if it exists. */
bool mirror_file_matches(int root, const char *name, uint64_t hash, struct stat *ret_info);

/* Writes a new file, with the attributes of the file `like` below `root`; NULL: none. */
bool mirror_file_write(int directory, const char *name, struct bytes content, int root,
                       const char *like);

/* Makes the content of a file durable. */
bool mirror_file_sync(int directory, const char *name);

/* Atomically replaces a file of the state directory, unless it has this content already. */
bool mirror_file_replace(int state, const char *name, struct bytes content);

#endif
