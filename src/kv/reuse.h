/* Tells a retry from a different write that reuses its request ID.
 *
 * A session stores the response to a write, but not the write. The history has the rest: a write
 * that changed a key left one version at the response's revision, and a write that changed nothing
 * found its key as it was at that revision. A request that could not have led to the stored
 * response is a different write. Where compaction has removed the evidence, it counts as a retry.
 *
 * The check only reads, so members with and without it keep the same state. */
#ifndef PHALANX_KV_REUSE_H
#define PHALANX_KV_REUSE_H

#include "kv/machine.h"

/* `response` is the one that is stored under the request's ID. Replaces it with STATUS_INVALID if
 * it certainly belongs to a different write.
 *
 * STATUS_CORRUPT, STATUS_IO, STATUS_NO_MEMORY: the history could not be read. */
enum status kv__reuse_check(struct kv_machine *m, const struct kv_request *request,
                            struct kv_response *response);

#endif
