/* The data directory, as the stores use it: paths, durable names, and the place for error
 * messages. */
#ifndef PHALANX_STORE_DIRECTORY_H
#define PHALANX_STORE_DIRECTORY_H

#include "store/store.h"

#include <limits.h>

/* store_directory_open() that creates and syncs nothing. It keeps servers out, unless the caller
 * does that already (`is_locked`). */
enum status store__directory_open_existing(const char *path, bool is_locked,
                                           struct store_directory **ret_directory);

/* The two halves of store_directory_open() for a restore, which writes as the owner (owner.h). The
 * directory must exist. `mark` gets its path before the lock file is created, and may be NULL. */
enum status store__directory_open_for_owner(const char *path,
                                            struct store_directory **ret_directory);
enum status store__directory_lock(struct store_directory *directory,
                                  bool (*mark)(const char *path));

/* Like mkdir -p. STATUS_IO: errno says why. */
enum status store__directory_make(const char *path);

/* Set the text of store_directory_problem(): what is wrong, and where. Returns `status`. */
__attribute__((format(printf, 3, 4))) enum status
store__directory_problem(struct store_directory *directory, enum status status, const char *format,
                         ...);

/* The path by which the stores reach the directory. It stays valid when the directory is
 * renamed. */
const char *store__directory_root(const struct store_directory *directory);

/* Lock an open file or directory until it is closed. STATUS_BUSY: another process, or another
 * opening in this one, has the lock. STATUS_IO: the file system does not support such locks; errno
 * says why. */
enum status store__lock(int file);

/* `<directory>/<name>`. STATUS_INVALID: longer than a path may be. */
enum status store__directory_join(const struct store_directory *directory, const char *name,
                                  char ret_path[PATH_MAX]);

bool store__path_exists(const char *path);
/* Certainly: not if permissions or an I/O error hide it. */
bool store__path_is_missing(const char *path);

/* Sync a directory, so that the names in it are durable; and the directory that contains `path`. */
enum status store__directory_sync(const char *path);
enum status store__parent_sync(const char *path);

/* Create the folder of a store, unless it exists. Its files must keep their allocated blocks. So
 * copy-on-write is switched off where the file system has it (btrfs): there, allocated blocks would
 * not guarantee space. STATUS_DISK_FULL, STATUS_IO. */
enum status store__store_make(const char *path);

/* Remove the folder of a store with its files. It is fine if there is none. */
enum status store__store_remove(const char *path);

#endif
