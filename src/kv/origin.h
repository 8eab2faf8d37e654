/* The origin of each revision: when, by whom and from where it was written.
 *
 * The records lie in KV_TABLE_CONFIGURATION. Only commands of KV_FORMAT_2_3 add or remove them.
 * They must not follow the versions: LMDB fills pages only by half unless it appends at the end.
 *
 *     0xfc                     the newest block (origin_block.h)
 *     0xfd                     the open page: the blocks before it, the oldest first, with lengths
 *     0xfe, revision, u32 ID   a user's name, for the 65,536 revisions that end with this one
 *     0xff, revision           a full page that ends with this revision
 *
 * Numbers in keys are big-endian. */
#ifndef PHALANX_KV_ORIGIN_H
#define PHALANX_KV_ORIGIN_H

#include "kv/machine.h"
#include "kv/origin_block.h"

/* After a command with `has_origin`: stores the origin of its revision, if it made one, and removes
 * the origins that its sweep has passed. `before` is the metadata before the command. */
MUST_USE enum status kv__origin_apply(struct kv_machine *m, const struct kv_request *request,
                                      const struct kv_meta *before);

/* Visits the origins that are not compacted, the oldest first. */
typedef void kv_origin_visit(void *context, const struct kv_stored_origin *origin);
MUST_USE enum status kv__origin_each(struct kv_machine *m, kv_origin_visit *visit, void *context);

/* KV_ORIGINS and KV_REVISION_AT. */
MUST_USE enum status kv__origins_read(struct kv_machine *m, const struct kv_request *request,
                                      struct kv_response *response);
MUST_USE enum status kv__revision_at(struct kv_machine *m, uint64_t at_ms,
                                     struct kv_moment *ret_moment);

#endif
