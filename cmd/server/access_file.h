/* The file `access` in the data directory keeps the record of reads (auth/access.h) across starts.
 * A thread of its own saves it, so no read waits for the disk. A node gets the file only once
 * authentication is enabled. docs/internals/access.md has the format. */
#ifndef PHALANX_SERVER_ACCESS_FILE_H
#define PHALANX_SERVER_ACCESS_FILE_H

#include "auth/auth.h"
#include "store/store.h"

struct access_file;

/* Loads the record, and starts the thread. Call it after store_log_start(), and before the first
 * read. Borrows `auth`. A file that cannot be used is a gap in the record, and no error. */
struct access_file *access_file_new(const char *data_dir, struct store_log *log,
                                    const struct kv_identity *identity, const struct auth *auth);

/* Saves the record as complete, so call it after the last read. Accepts null. */
void access_file_free(struct access_file *file);

#endif
