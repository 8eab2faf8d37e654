/* How much space the state has and lacks, and what could free some. */
#include "replica/headroom_internal.h"

#include "base/excess.h"
#include "replica/repair_space.h"

/* The space for the smallest backlog of unflushed writes, as a share of the capacity. */
#define SLACK_DIVISOR 32
#define SLACK_BYTES_MAX (512 * KIB)

/* A compaction frees this share of the state more than is missing, to serve many writes. */
#define MARGIN_DIVISOR 256

/* The disk space that is kept for the next growth of the state file, as a share of the state. */
#define GROWTH_DIVISOR 16
#define GROWTH_BYTES_MAX (8 * MIB)

/* The most that the state needs for a tombstone. */
#define TOMBSTONE_BYTES_MAX (4 * KIB)

/* ---- The space, as of the last flush --------------------------------------------------------- */

static uint64_t quota_bytes(const struct replica *r) {
    return r->state_room.quota_bytes > 0 ? r->state_room.quota_bytes : UINT64_MAX;
}

bool replica__quota_is_unknown(const struct replica *r) {
    return r->config.state_bytes_max > 0 && r->state_room.quota_bytes == 0;
}

bool replica__is_over_quota(const struct replica *r) {
    return r->state_room.used_bytes > quota_bytes(r);
}

/* The store reports the disk's space in bytes of records. Large values cannot use scattered free
 * pages. The file's next growth must leave the log space. */
uint64_t headroom__volume_bytes(const struct replica *r, bool is_large) {
    const struct kv_room *room = &r->state_room;
    uint64_t disk = is_large ? room->large_bytes : room->bytes;
    uint64_t kept = ROOM_BYTES_MIN + least(room->used_bytes / GROWTH_DIVISOR, GROWTH_BYTES_MAX);
    return disk > 0 ? room->used_bytes + PAGE_FACTOR * excess(disk, kept) : UINT64_MAX;
}

static uint64_t capacity_bytes(const struct replica *r, bool is_large) {
    return least(quota_bytes(r), headroom__volume_bytes(r, is_large));
}

/* Without the slack, each write would await a flush. */
uint64_t headroom__slack_bytes(const struct replica *r) {
    return least(SLACK_BYTES_MAX, capacity_bytes(r, false) / SLACK_DIVISOR);
}

uint64_t headroom__margin_bytes(const struct replica *r) {
    return headroom__slack_bytes(r) + r->state_room.used_bytes / MARGIN_DIVISOR;
}

/* How much the state must shrink for a write of this size. */
uint64_t headroom__missing_bytes(const struct replica *r, uint64_t size, uint64_t margin) {
    return excess(r->state_room.used_bytes + PAGE_FACTOR * size + margin,
                  capacity_bytes(r, size > LARGE_BYTES));
}

uint64_t headroom__backlog_bytes(const struct replica *r) {
    return r->pending_log.payload_bytes + kv_machine_unflushed_bytes(r->machine);
}

/* The backlog may fill the free space except for the slack, and may always take as much as that. */
uint64_t headroom__backlog_bytes_max(const struct replica *r) {
    uint64_t capacity = replica__quota_is_unknown(r) ? 0 : capacity_bytes(r, true);
    uint64_t slack = headroom__slack_bytes(r);
    uint64_t free_bytes = excess(capacity, r->state_room.used_bytes + slack);
    return (free_bytes > slack ? free_bytes : slack) / PAGE_FACTOR;
}

/* The one limit that history gives way to before any write has to wait. It ignores a brief loss of
 * disk space. Half of the disk's space would be the state's, as the log needs space too. */
uint64_t headroom__soft_limit_bytes(const struct replica *r, uint64_t disk_bytes) {
    uint64_t capacity = capacity_bytes(r, false);
    capacity += least(replica__recently_lost_bytes(r) / 2, quota_bytes(r) - capacity);
    return least(capacity - capacity / EARLY_DIVISOR, replica__repair_limit_bytes(r, disk_bytes));
}

uint64_t replica__soft_limit_bytes(const struct replica *r) {
    return headroom__soft_limit_bytes(r, replica__smallest_disk_bytes(r));
}

bool replica__nears_soft_limit(const struct replica *r) {
    uint64_t limit = replica__soft_limit_bytes(r);
    return r->state_room.used_bytes + PAGE_FACTOR * headroom__backlog_bytes(r) > limit - limit / 4;
}

/* A running flush changes the measured size in steps, so only its end counts. */
static int64_t unflushed_size_bytes(const struct replica *r) {
    const struct replica_headroom *h = &r->headroom;
    return (r->is_flushing ? h->frozen_bytes : (int64_t)r->state_room.used_bytes) + h->growth_bytes;
}

void replica__headroom_freeze(struct replica *r) {
    r->headroom.frozen_bytes = unflushed_size_bytes(r);
    r->headroom.growth_bytes = 0;
}

/* The size of the state once the backlog is flushed and a running defragmentation has ended. */
uint64_t headroom__expected_bytes(const struct replica *r) {
    int64_t bytes = unflushed_size_bytes(r);
    if (r->headroom.step == HEADROOM_DEFRAGMENTING)
        bytes -= (int64_t)r->state_room.fragmented_bytes;
    return bytes > 0 ? (uint64_t)bytes : 0;
}

static uint64_t overdraft_bytes(const struct replica *r) {
    return quota_bytes(r) / OVERDRAFT_DIVISOR;
}

/* The space that a running defragmentation frees counts as free. */
bool headroom__is_within_overdraft(const struct replica *r, uint64_t added_bytes) {
    bool is_copying = r->headroom.step == HEADROOM_DEFRAGMENTING;
    uint64_t bytes = is_copying ? replica__defragmented_bytes(r) : r->state_room.used_bytes;
    return excess(bytes + added_bytes, quota_bytes(r)) <= overdraft_bytes(r);
}

bool replica__needs_compaction(const struct replica *r) {
    return !headroom__is_within_overdraft(r, 0);
}

/* ---- What can free space --------------------------------------------------------------------- */

bool replica_compacts_early(const struct replica *r) {
    return r->config.history_ms > 0 && r->config.history_revisions == 0 &&
           !r->config.is_history_fixed;
}

bool headroom__has_history(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    if (!replica_compacts_early(r))
        return false;
    return meta->sweep_revision != 0 ||
           (meta->version_count > meta->key_count && meta->compact_revision < meta->revision &&
            r->headroom.searched_revision < meta->revision);
}

bool headroom__has_unflushed_compaction(const struct replica *r) {
    return r->freed_revision < kv_machine_meta(r->machine)->compact_revision;
}

/* Tombstones at the newest revision outlast every compaction. If they are what exceeds the quota,
 * only a put can help: it creates the revision that a compaction needs to remove them. */
bool headroom__fits_without_last_tombstones(const struct replica *r, uint64_t size) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    if (meta->deleted_count == 0 || meta->compact_revision != meta->revision ||
        headroom__has_unflushed_compaction(r))
        return false;
    uint64_t overhead = excess(r->state_room.used_bytes, meta->key_value_bytes);
    uint64_t each = least(overhead / (meta->key_count + meta->deleted_count), TOMBSTONE_BYTES_MAX);
    return headroom__missing_bytes(r, size, 0) <= each * meta->deleted_count;
}

/* While history remains, compaction adds to the yield, so fewer copies are needed. The node waits
 * for that until half of the overdraft is used. */
static bool is_last_resort_for_quota(const struct replica *r) {
    const struct kv_room *room = &r->state_room;
    bool is_short = room->used_bytes + room->used_bytes / EARLY_DIVISOR > quota_bytes(r);
    bool is_late = excess(room->used_bytes, quota_bytes(r)) > overdraft_bytes(r) / 2;
    return is_late || (is_short && !headroom__has_history(r));
}

bool headroom__copy_barely_fits(const struct replica *r) {
    return replica__copy_missing_bytes(r, r->state_room.used_bytes / YIELD_DIVISOR) > 0;
}

/* The gaps in pages that are worth a copy; UINT64_MAX: none are. Near the quota, history would grow
 * into the freed space, and overfill the members that cannot defragment. On a volume, the copy must
 * begin while it still fits. */
static uint64_t yield_bytes_min(const struct replica *r) {
    uint64_t used = r->state_room.used_bytes;
    if (is_last_resort_for_quota(r))
        return used / LAST_YIELD_DIVISOR;
    if (used >= quota_bytes(r) / 100 * KV_ROOM_NEAR_QUOTA_PERCENT)
        return r->has_fragmenting_peer ? UINT64_MAX : used / YIELD_DIVISOR;
    if (used + used / EARLY_DIVISOR < headroom__soft_limit_bytes(r, r->repair_space.disk_bytes))
        return UINT64_MAX;
    return ROOM_BYTES_MIN +
           used / (headroom__copy_barely_fits(r) ? LAST_YIELD_DIVISOR : YIELD_DIVISOR);
}

/* The file holds the space of the second copy as free pages, and far more of them than flushes
 * reuse. The log and other programs cannot use that space. */
static bool is_file_oversized(const struct replica *r) {
    const struct kv_room *room = &r->state_room;
    return room->free_page_bytes > room->reserve_bytes + room->used_bytes / YIELD_DIVISOR &&
           replica__copy_missing_bytes(r, room->free_page_bytes + room->reserve_bytes) > 0;
}

bool headroom__defragmentation_pays(const struct replica *r) {
    const struct kv_room *room = &r->state_room;
    return (room->fragmented_bytes > yield_bytes_min(r) || is_file_oversized(r)) &&
           replica__defragmented_bytes(r) < room->quota_bytes;
}

enum node_defragment_obstacle replica__defragment_obstacle(const struct replica *r) {
    if (r->headroom.step == HEADROOM_DEFRAGMENTING || !headroom__defragmentation_pays(r))
        return NODE_DEFRAGMENT_UNHINDERED;
    if (!r->ports->snapshots.defragment)
        return NODE_DEFRAGMENT_OFF;
    if (!r->state_room.has_space_for_copy)
        return NODE_DEFRAGMENT_NO_SPACE;
    return r->now_ms < r->headroom.retry_at_ms ? NODE_DEFRAGMENT_FAILED
                                               : NODE_DEFRAGMENT_UNHINDERED;
}

bool replica__is_able_to_defragment(const struct replica *r) {
    const struct kv_room *room = &r->state_room;
    return r->ports->snapshots.defragment && r->now_ms >= r->headroom.retry_at_ms &&
           (room->fragmented_bytes == 0 || room->has_space_for_copy);
}

bool headroom__can_defragment(const struct replica *r) {
    return headroom__defragmentation_pays(r) && r->state_room.has_space_for_copy &&
           replica__is_able_to_defragment(r);
}

bool headroom__can_free_space(const struct replica *r) {
    return r->headroom.step != HEADROOM_IDLE || headroom__has_history(r) ||
           headroom__has_unflushed_compaction(r) || headroom__can_defragment(r);
}

bool replica__quota_is_exhausted(const struct replica *r) {
    if (!replica__is_over_quota(r))
        return false;
    return replica__live_bytes_min(r) > quota_bytes(r) ||
           !(headroom__can_free_space(r) || headroom__fits_without_last_tombstones(r, 0));
}
