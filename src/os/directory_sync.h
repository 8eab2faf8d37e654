/* A file that was created, renamed or removed stays so after a power cut only once its directory is
 * synced. */
#ifndef PHALANX_OS_DIRECTORY_SYNC_H
#define PHALANX_OS_DIRECTORY_SYNC_H

#include "base/check.h"
#include "base/status.h"

/* Sets errno if it fails. STATUS_OVERLOAD means that the directory could not be opened for lack of
 * descriptors or memory, so the call may be repeated. */
enum status directory_sync(const char *path);

/* The same for the directory that contains `path`. */
enum status directory_sync_parent(const char *path);

#endif
