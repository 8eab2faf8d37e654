/* The leader's part in hiding old values (node/hiding.h). Applying an entry ignores the hidings, so
 * the leader checks the writes that concern them before it proposes these. */
#ifndef PHALANX_REPLICA_HIDING_H
#define PHALANX_REPLICA_HIDING_H

#include "replica/replica.h"

/* Whether a new leader must first apply the entries of earlier terms, which may hide values. */
bool replica__hiding_waits(const struct replica *r, const struct kv_request *request);

/* Whether the leader refuses a transaction that reads hidden values, or a hiding that would have no
 * effect. If so, `ret_response` says why. */
bool replica__hiding_refuses(struct replica *r, const struct kv_request *request,
                             struct kv_response *ret_response);

#endif
