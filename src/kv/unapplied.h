/* What a leader can tell about commands that it has not applied yet. */
#ifndef PHALANX_KV_UNAPPLIED_H
#define PHALANX_KV_UNAPPLIED_H

#include "kv/kv.h"

/* The most work that a request's ranges can have with the keys of unapplied entries, which
 * kv_machine_estimate() does not see. `work` is the sum of those entries' own estimates. */
size_t kv_request_unseen_work(const struct kv_request *request, size_t entry_count,
                              size_t payload_bytes, size_t work);

/* About the size of a transaction's response on the current state. Reads no values, and returns
 * KV_BUDGET_RETURNED_BYTES if `work_max` is not enough to find out. */
size_t kv_machine_estimate_response(struct kv_machine *m, const struct kv_request *request,
                                    size_t work_max);

#endif
