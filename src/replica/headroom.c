#include "replica/headroom.h"

/* One step frees this part of the state. With less, a store under load would be full again at
 * once. */
#define STEP_DIVISOR 20
#define STEP_BYTES_MIN (256 * KIB)

bool replica__may_shorten_history(const struct replica *r) {
    const struct replica_config *config = &r->config;
    return config->history_ms > 0 && config->history_revisions == 0 && !config->is_history_fixed;
}

uint64_t replica__history_step_bytes(const struct replica *r) {
    uint64_t quota = r->config.state_bytes_max > 0 ? r->config.state_bytes_max : UINT64_MAX;
    return STEP_BYTES_MIN + least(r->status.state_file_bytes, quota) / STEP_DIVISOR;
}

/* As of the last flush. The store counts only half of the disk's space, as records waste some. */
static uint64_t headroom_bytes(const struct replica *r) {
    const struct kv_room *room = &r->state_room;
    uint64_t bytes = UINT64_MAX;
    if (room->quota_bytes > 0)
        bytes = room->quota_bytes - least(room->used_bytes, room->quota_bytes);
    if (room->large_bytes > 0)
        bytes = least(bytes, 2 * (room->large_bytes - least(ROOM_BYTES_MIN, room->large_bytes)));
    return bytes;
}

/* Only growth begins a step, so a store that is nearly full of live keys still keeps history. */
static uint64_t threshold_bytes(const struct replica *r) {
    return least(2 * replica__history_step_bytes(r), r->headroom.peak_bytes / 4 * 3);
}

static bool has_history(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    return replica__may_shorten_history(r) && meta->version_count > meta->key_count;
}

/* A new leader has no peak yet. */
static bool is_low(const struct replica *r) {
    if (!r->headroom.is_measured)
        return headroom_bytes(r) == 0;
    return headroom_bytes(r) < threshold_bytes(r);
}

static bool is_compacting(const struct replica *r) {
    return r->shortage.owed_bytes > 0 || kv_machine_meta(r->machine)->sweep_revision != 0;
}

static void begin_step(struct replica *r) {
    r->headroom.step_index = raft_status(r->raft)->last_index + 1; /* that of the compaction */
    if (is_compacting(r))
        return;
    r->shortage = (struct replica_shortage){.revision = kv_machine_meta(r->machine)->revision,
                                            .owed_bytes = replica__history_step_bytes(r)};
    r->compact_looked_ms = 0;
}

/* The pages that a flush frees count only after the next one. */
static void follow_step(struct replica *r) {
    raft_index *index = &r->headroom.step_index;
    raft_index last = raft_status(r->raft)->last_index;
    *index = is_compacting(r) ? last + 1 : least(*index, last);
    if (r->flushed_index >= *index + r->has_freed_pages)
        *index = 0;
}

void replica__headroom_watch(struct replica *r) {
    struct replica_headroom *headroom = &r->headroom;
    uint64_t bytes = headroom_bytes(r);
    if (headroom->step_index != 0)
        follow_step(r);
    if (bytes == UINT64_MAX)
        return;
    if (headroom->step_index == 0 && is_low(r)) {
        headroom->peak_bytes = bytes;
        if (has_history(r))
            begin_step(r);
    }
    headroom->peak_bytes = bytes > headroom->peak_bytes ? bytes : headroom->peak_bytes;
    headroom->is_measured = true;
}

uint64_t replica__headroom_usable_bytes(const struct replica *r) {
    uint64_t bytes = headroom_bytes(r);
    return bytes - least(bytes, has_history(r) ? threshold_bytes(r) / 4 * 3 : 0);
}

bool replica__headroom_wants_flush(const struct replica *r) {
    return r->headroom.step_index != 0 &&
           (!is_compacting(r) || replica__headroom_usable_bytes(r) == 0);
}

/* A step that is stuck itself makes nobody wait. */
bool replica__headroom_delays(const struct replica *r, const struct kv_request *request) {
    bool has_step = r->headroom.step_index != 0 || (is_low(r) && has_history(r));
    return has_step && replica__headroom_usable_bytes(r) == 0 && r->log_has_room &&
           !r->is_flush_stuck && !kv_request_is_freeing(request);
}
