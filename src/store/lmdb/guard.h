/* Checks the pages between the root and a record, while the node runs.
 *
 * A start checks the whole file, but it may be damaged later: the disk returns other bytes when it
 * reads a page again, or somebody writes to the file. Each record has a checksum of its own. But a
 * damaged branch page leads past a record, and "no such key" has no checksum. So the guard keeps a
 * checksum of each page of the tree in memory (eight bytes a page), and a lookup compares the pages
 * on its way.
 *
 * A commit never changes a page in place: it writes new pages that replace old ones. So after a
 * commit the guard reads only the new pages. It also compares the old pages that were replaced,
 * since a commit copies the parts that it does not change, and would copy damage too.
 *
 * The checksums are also in a file (sums.h), so that the next process can go on with them.
 *
 * store__guard_follow() belongs to the thread that writes, all else to the one that reads. The
 * latter calls store__guard_look() between two commits. */
#ifndef PHALANX_STORE_LMDB_GUARD_H
#define PHALANX_STORE_LMDB_GUARD_H

#include "store/lmdb/lookup.h"

struct store_guard;

/* Create the guard of an environment. With `is_known` it takes the checksums from `sums`. Otherwise
 * the environment was just checked completely, and the guard computes them. Takes over `sums`, also
 * when it fails. STATUS_NO_MEMORY; otherwise as for store__guard_follow(). */
enum status store__guard_new(struct store_env *env, struct store_sums *sums, bool is_known,
                             struct store_guard **ret_guard);
void store__guard_free(struct store_guard *guard);

/* Update the checksums after each commit, before the next one. STATUS_CORRUPT: a page that the
 * commit replaced had been damaged. */
enum status store__guard_follow(struct store_guard *guard);

/* From now on, look up records in the state that `reader` sees. STATUS_CORRUPT: the end of the file
 * is missing. */
enum status store__guard_look(struct store_guard *guard, struct store_reader *reader);

/* Valid after store__guard_look(). */
struct store_lookup *store__guard_lookup(struct store_guard *guard);

/* For the thread that writes. */
struct store_sums *store__guard_sums(struct store_guard *guard);

#endif
