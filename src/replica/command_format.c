/* Which commands the leader writes in KV_FORMAT_3_1. A member of 3.0 cannot apply them, so only
 * those get it that need it: a write with a message, and every command that may carry a sweep
 * along. Outside of those, a node can go back to 3.0 at any time. */
#include "replica/internal.h"

static bool has_older_member(const struct replica *r) {
    return r->ports->has_older_member && r->ports->has_older_member(r->ports->context);
}

/* The entries from before this start are not in memory, so any of them may be a compaction. */
static bool may_sweep(const struct replica *r, const struct kv_request *request) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    return meta->sweep_revision != 0 || meta->applied_index < r->compaction_index ||
           meta->applied_index + 1 < r->pending_log.first || kv_request_may_compact(request);
}

bool replica__keeps_origins(const struct replica *r, const struct kv_request *request) {
    return request->sender.message.len > 0 || (may_sweep(r, request) && !has_older_member(r));
}

bool replica__refuses_message(const struct replica *r, const struct kv_request *request) {
    return request->sender.message.len > 0 && has_older_member(r);
}
