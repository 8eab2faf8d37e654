/* The folder restore/, in which new stores are built. A crash at any step leaves the old data, a
 * directory that servers refuse, or the complete result:
 *
 *     1  create restore/; without a log/ beside it, store_log_open() refuses the directory
 *     2  fill and sync restore/state, then create restore/log
 *     3  to replace old data: create restore/complete, then set the old data aside. From here on
 *        store_restore_resume() finishes the work
 *     4  move restore/state to state and sync
 *     5  move restore/log to log and sync; from here on the directory belongs to the new node
 *     6  remove restore/ */
#ifndef PHALANX_STORE_RESTORE_STAGING_H
#define PHALANX_STORE_RESTORE_STAGING_H

#include "store/internal.h"

#define STORE_STAGED_STATE STORE_RESTORE_FOLDER "/state"
#define STORE_STAGED_LOG STORE_RESTORE_FOLDER "/log"

/* Step 1, after removing what an earlier attempt has left. STATUS_BUSY: as for
 * store_restore_new(). */
enum status store__staging_begin(struct store_directory *directory, bool is_replacing);

/* Steps 3 to 6. */
enum status store__staging_commit(struct store_directory *directory, bool is_replacing,
                                  char ret_aside[STORE_ASIDE_NAME_BYTES]);

/* Remove the new stores after a failure, as far as possible. */
void store__staging_abandon(struct store_directory *directory, bool is_replacing);

#endif
