#include "replica/quota.h"

#include "replica/headroom.h"

bool replica__quota_is_unknown(const struct replica *r) {
    return r->config.state_bytes_max > 0 && r->state_room.quota_bytes == 0;
}

bool replica__is_over_quota(const struct replica *r) {
    return r->state_room.quota_bytes > 0 && r->state_room.used_bytes > r->state_room.quota_bytes;
}

const char *replica__disk_refusal(const struct replica *r) {
    if (replica__is_over_quota(r))
        return "the storage quota is exceeded: delete keys (`phalanx du` lists the largest) or "
               "raise STATE_MAX_MB, and `ulimit -v` if it is set";
    if (r->is_quorum_full && !replica__disk_is_full(r))
        return "most members have exceeded their storage quota or filled their volume: see "
               "`phalanx doctor` and `phalanx du`";
    return "the disk is nearly full";
}

/* The unflushed bytes allowed just below the quota. With less, each write would await a flush. */
#define BACKLOG_BYTES_MIN (256 * KIB)

/* A record may take twice its size in the state's pages. */
static uint64_t backlog_bytes_max(const struct replica *r) {
    if (replica__quota_is_unknown(r))
        return BACKLOG_BYTES_MIN;
    uint64_t half = replica__headroom_usable_bytes(r) / 2;
    return half > BACKLOG_BYTES_MIN ? half : BACKLOG_BYTES_MIN;
}

bool replica__quota_wants_flush(const struct replica *r) {
    if (replica__headroom_wants_flush(r))
        return true;
    return !replica__is_over_quota(r) &&
           kv_machine_unflushed_bytes(r->machine) > backlog_bytes_max(r) / 2;
}

bool replica__quota_delays(const struct replica *r, const struct kv_request *request) {
    if (replica__headroom_delays(r, request))
        return true;
    uint64_t backlog = r->pending_log.payload_bytes + kv_machine_unflushed_bytes(r->machine);
    return backlog > backlog_bytes_max(r) && !kv_request_is_freeing(request);
}
