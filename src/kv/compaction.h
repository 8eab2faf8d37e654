/* Compaction: old revisions are forgotten at once, and what only they had is removed little by
 * little.
 *
 * The sweep walks the versions up to the compacted revision, once. A version that replaced another
 * one makes that one superfluous. A tombstone is superfluous itself, unless it lies at exactly the
 * compacted revision: a watch from there has to see it. Each command continues the sweep by some
 * steps, so all nodes do the same at the same index. While there are no commands, the leader
 * proposes KV_SWEEP. */
#ifndef PHALANX_KV_COMPACTION_H
#define PHALANX_KV_COMPACTION_H

#include "kv/machine.h"

/* `request->revision` becomes the oldest revision that can be read. */
enum status kv__compact(struct kv_machine *m, const struct kv_request *request,
                        struct kv_response *response);

/* Ends the sweep, or continues it by at least one version and at most `*steps`, which it counts
 * down. How many one call takes differs between replicas. */
enum status kv__sweep(struct kv_machine *m, uint64_t *steps);

#endif
