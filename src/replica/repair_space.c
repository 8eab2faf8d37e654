#include "replica/repair_space.h"

#include "base/excess.h"

/* The state's share of its disk space. The copy takes as much, and the rest is for the writes that
 * arrive while the copy is made. */
#define STATE_PERCENT 40
_Static_assert(KV_ROOM_NEAR_DISK_PERCENT < STATE_PERCENT,
               "the store estimates its fragmentation before space gets short");

/* Without flushes, the disk is measured this often, since other programs can fill or free it. */
#define MEASURE_MS 5000

/* The time that the file system may take to free the file that a copy has replaced. */
#define SETTLE_MS 1000

/* The reported disk space falls by at most this share per second, so it halves in 90 s. A file that
 * fills one member's disk for a moment then costs the cluster no history. */
#define DECLINE_DIVISOR 128

/* What the state needs for a key besides its name and value, at least. */
#define KEY_OVERHEAD_BYTES_MIN 48

/* A copy in progress takes the space that was kept for it. If that counted as a smaller disk, every
 * defragmentation would cost history. */
void replica_set_disks(struct replica *r, struct replica_disks disks) {
    struct replica_repair_space *space = &r->repair_space;
    space->disks = disks;
    if (disks.has_copied)
        space->settled_at_ms = r->now_ms + SETTLE_MS;
    if (space->measured_at_ms >= space->settled_at_ms)
        space->disk_bytes = r->state_room.disk_bytes;
    r->status.state_disk_bytes -= r->status.state_disk_bytes / DECLINE_DIVISOR;
    if (r->now_ms >= space->measured_at_ms + MEASURE_MS && !r->is_stopping)
        replica__room_check(r);
}

uint64_t replica__live_bytes_min(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    return meta->key_value_bytes + meta->key_count * KEY_OVERHEAD_BYTES_MIN;
}

uint64_t replica__defragmented_bytes(const struct replica *r) {
    CHECK(r->state_room.fragmented_bytes <= r->state_room.used_bytes);
    return r->state_room.used_bytes - r->state_room.fragmented_bytes;
}

bool replica__live_data_fits_twice(const struct replica *r, uint64_t disk_bytes) {
    return 2 * replica__live_bytes_min(r) < disk_bytes;
}

/* A peer counts only if a shorter history can help it. */
uint64_t replica__smallest_disk_bytes(const struct replica *r) {
    uint64_t own = r->repair_space.disk_bytes;
    uint64_t peer = r->repair_space.disks.peer_disk_bytes;
    return replica__live_data_fits_twice(r, peer) ? least(own, peer) : own;
}

uint64_t replica__repair_limit_bytes(const struct replica *r, uint64_t disk_bytes) {
    if (disk_bytes == 0)
        return UINT64_MAX;
    return excess(disk_bytes, r->state_room.reserve_bytes) / 100 * STATE_PERCENT;
}

uint64_t replica__copy_missing_bytes(const struct replica *r, uint64_t spare_bytes) {
    const struct kv_room *room = &r->state_room;
    uint64_t disk = r->repair_space.disk_bytes;
    uint64_t needed = room->used_bytes + room->reserve_bytes + replica__defragmented_bytes(r);
    return disk > 0 ? excess(needed + spare_bytes, disk) : 0;
}

/* No compaction reaches a member that waits for a snapshot, so only the copy can shrink, and must
 * fit beside the old state. */
uint64_t replica__reported_disk_bytes(const struct replica *r) {
    uint64_t disk = r->repair_space.disk_bytes;
    if (r->repair_space.disks.lacks_snapshot_space)
        return least(disk, 2 * excess(disk, r->state_room.used_bytes));
    return disk > r->status.state_disk_bytes ? disk : r->status.state_disk_bytes;
}
