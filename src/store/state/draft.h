/* A state that is being built offline, in bounded memory. Nobody relies on it until it is finished,
 * so its transactions are not synced and need no journal.
 *
 * Records get in two ways, which may alternate: appended in key order, or through a machine. */
#ifndef PHALANX_STORE_STATE_DRAFT_H
#define PHALANX_STORE_STATE_DRAFT_H

#include "store/internal.h"

struct store_draft;

/* Create it in `<directory>/<name>`, which must not exist; its parent must. All functions may
 * return STATUS_DISK_FULL, STATUS_IO or STATUS_NO_MEMORY, after which it can only be freed. */
enum status store__draft_new(struct store_directory *directory, const char *name,
                             struct store_draft **ret_draft);
/* Does not remove its files. */
void store__draft_free(struct store_draft *draft);

/* Save page checksums in the draft's folder `path`, so that opening the state need not read it all.
 * Call this before the first record; the caller verifies the records and their totals. */
enum status store__draft_keep_sums(struct store_draft *draft, const char *path);

/* Write a sealed record whose key is greater than all that were written or flushed. */
enum status store__draft_append(struct store_draft *draft, struct bytes key, struct bytes record);

/* Start the machine on the records so far, which `meta` describes. Once. */
enum status store__draft_start(struct store_draft *draft, const struct kv_meta *meta);
/* NULL: store__draft_start() has not been called. */
struct kv_machine *store__draft_machine(const struct store_draft *draft);

/* Write the machine's memtable, and let the machine see what was appended. */
enum status store__draft_flush(struct store_draft *draft);
/* The same, if the memtable is full. */
enum status store__draft_make_room(struct store_draft *draft);

/* The size of what was flushed, as the storage quota counts it. */
uint64_t store__draft_used_bytes(struct store_draft *draft);

/* Write all that is left and `meta`, and sync. */
enum status store__draft_finish(struct store_draft *draft, const struct kv_meta *meta);

#endif
