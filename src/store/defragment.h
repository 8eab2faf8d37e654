/* Online defragmentation: copies the state's records to a new file in steps, and then renames that
 * file over the old one. Until the rename a crash leaves the old file, afterwards the new one. Both
 * have the same records then.
 *
 * The copy belongs to the thread that flushes. Flushes go on between its steps, and are repeated
 * in the part that is already copied. Readers of the old file are not disturbed. */
#ifndef PHALANX_STORE_DEFRAGMENT_H
#define PHALANX_STORE_DEFRAGMENT_H

#include "store/store.h"

struct store_defragment;

/* Whether the disk has space for a copy of `state`, or for the rest of a running one, and for the
 * writes that arrive meanwhile. Counts what the old file can lend. From the thread that flushes. */
bool store_defragment_fits(const struct store_state *state);

/* Borrows the directory and `state`, which is of `generation`. No snapshot may be installed until
 * store_defragment_free(). If the disk has little space for the copy, the free pages and the
 * reserve of the old file are returned to the file system first.
 *
 * STATUS_DISK_FULL  even that would not be enough.
 * STATUS_IO, STATUS_NO_MEMORY */
enum status store_defragment_new(struct store_directory *directory, struct store_state *state,
                                 uint64_t generation, struct store_defragment **ret_defragment);

/* Copies a few megabytes. The last step sets `ret_state`, which the caller owns and which takes all
 * further flushes. The old state can be read until it is closed.
 *
 * STATUS_BUSY       all is copied, but a flush is partly written: call again later.
 * STATUS_DISK_FULL  the copy or a flush ran out of space.
 * STATUS_CORRUPT    the records do not match their checksums or the meta record.
 * STATUS_IO, STATUS_NO_MEMORY
 *
 * After any of these the old state is still the current one. */
enum status store_defragment_step(struct store_defragment *defragment,
                                  struct store_state **ret_state);

/* Lets `state` count the file of `other` as free space, so that it refuses no puts while that file
 * is being freed. NULL ends that. From any thread. */
void store_defragment_promise(struct store_state *state, const struct store_state *other);

/* Removes an unfinished copy. */
void store_defragment_free(struct store_defragment *defragment);

/* Frees a few megabytes of a replaced state that has no readers left, from any thread. False: it is
 * ready to be closed. With the mount option `discard`, freeing gigabytes at once stalls every fsync
 * on the disk for seconds, which makes a leader step down. */
bool store_defragment_shrink(struct store_state *replaced);

#endif
