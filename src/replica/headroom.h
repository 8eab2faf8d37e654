/* Keeps the state below its quota and the end of its disk, for as long as history can give way.
 *
 * The headroom is the space that the state can still take. When it falls below a threshold, the
 * leader compacts one step of the oldest history. Writes continue meanwhile. If they outrun the
 * step, they wait for it instead of failing. */
#ifndef PHALANX_REPLICA_HEADROOM_H
#define PHALANX_REPLICA_HEADROOM_H

#include "replica/internal.h"

/* Only the default retention gives way. One that an operator chose never does. */
bool replica__may_shorten_history(const struct replica *r);

/* What one compaction for lack of space should free. */
uint64_t replica__history_step_bytes(const struct replica *r);

/* Begins and ends steps. The leader calls it in each run, before it compacts. */
void replica__headroom_watch(struct replica *r);

/* The space that writes may take before the next flush measures the state again. */
uint64_t replica__headroom_usable_bytes(const struct replica *r);

bool replica__headroom_wants_flush(const struct replica *r);
bool replica__headroom_delays(const struct replica *r, const struct kv_request *request);

#endif
