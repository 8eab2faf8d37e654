#include "replica/repair_space.h"

#include "base/excess.h"

/* The state's share of its disk space. The copy takes as much, and the rest is for the writes that
 * arrive while the copy is made, or for the gaps that a replay of the backup leaves in pages. */
#define STATE_PERCENT 35
_Static_assert(KV_ROOM_NEAR_DISK_PERCENT < STATE_PERCENT,
               "the store estimates its fragmentation before space gets short");

/* Without flushes, the disk is measured this often, since other programs can fill or free it. */
#define MEASURE_MS 5000

/* The time that the file system may take to free the file that a copy has replaced. */
#define SETTLE_MS 1000

/* A loss of disk space costs history only once it has lasted this long. The leader cannot wait
 * long, as all writes depend on its disk. For another member, an operator has time to react. */
#define OWN_DELAY_MS 40000
#define PEER_DELAY_MS 300000
#define PERIOD_MS (PEER_DELAY_MS / (DISK_PERIOD_COUNT - 1))

/* What the state needs for a key besides its name and value, at least. */
#define KEY_OVERHEAD_BYTES_MIN 48

static uint64_t greatest(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* A start forgets the earlier measurements. If the state is too large for the disk, the shortage
 * may be brief, so the node assumes a disk on which the state can still grow a little. */
static uint64_t assumed_disk_bytes(const struct kv_room *room) {
    return room->reserve_bytes + (room->used_bytes + room->reserve_bytes / 2) * 100 / STATE_PERCENT;
}

/* The log's size is added, because its growth is no passing shortage. */
static void remember_disk(struct replica *r) {
    struct replica_repair_space *space = &r->repair_space;
    uint64_t *largest = space->largest_bytes;
    if (space->assumed_bytes == 0) {
        space->assumed_bytes = assumed_disk_bytes(&r->state_room);
        space->assumed_at_ms = space->period_at_ms = r->now_ms;
    }
    if (r->now_ms >= space->period_at_ms + PERIOD_MS) {
        memmove(largest + 1, largest, (DISK_PERIOD_COUNT - 1) * sizeof *largest);
        largest[0] = 0;
        space->period_at_ms += PERIOD_MS;
    }
    largest[0] = greatest(largest[0], space->disk_bytes + space->log_bytes);
}

/* The most disk space that this node has had within `delay_ms`; 0: unknown. */
static uint64_t lasting_disk_bytes(const struct replica *r, uint64_t delay_ms) {
    const struct replica_repair_space *space = &r->repair_space;
    uint64_t bytes = r->now_ms < space->assumed_at_ms + delay_ms ? space->assumed_bytes : 0;
    for (size_t i = 0; i <= delay_ms / PERIOD_MS; i++)
        bytes = greatest(bytes, excess(space->largest_bytes[i], space->log_bytes));
    return bytes;
}

void replica__note_copy(struct replica *r) {
    r->repair_space.settled_at_ms = r->now_ms + SETTLE_MS;
}

bool replica__measurement_includes_copy(const struct replica *r) {
    return r->repair_space.measured_at_ms < r->repair_space.settled_at_ms;
}

/* A copy in progress takes the space that was kept for it. If that counted as a smaller disk, every
 * defragmentation would cost history. */
void replica_set_disks(struct replica *r, struct replica_disks disks) {
    struct replica_repair_space *space = &r->repair_space;
    space->disks = disks;
    if (disks.has_copied)
        replica__note_copy(r);
    if (!replica__measurement_includes_copy(r)) {
        space->disk_bytes = r->state_room.disk_bytes;
        space->log_bytes = space->measured_log_bytes;
    }
    if (space->disk_bytes > 0)
        remember_disk(r);
    if (r->now_ms >= space->measured_at_ms + MEASURE_MS && !r->is_stopping)
        replica__room_check(r);
}

uint64_t replica__recently_lost_bytes(const struct replica *r) {
    return excess(lasting_disk_bytes(r, OWN_DELAY_MS), r->state_room.disk_bytes);
}

uint64_t replica__live_bytes_min(const struct replica *r) {
    const struct kv_meta *meta = kv_machine_meta(r->machine);
    return meta->key_value_bytes + meta->key_count * KEY_OVERHEAD_BYTES_MIN;
}

uint64_t replica__defragmented_bytes(const struct replica *r) {
    CHECK(r->state_room.fragmented_bytes <= r->state_room.used_bytes);
    return r->state_room.used_bytes - r->state_room.fragmented_bytes;
}

/* False: no compaction can make a copy fit. */
static bool live_data_fits_twice(const struct replica *r, uint64_t disk_bytes) {
    return 2 * replica__live_bytes_min(r) < disk_bytes;
}

uint64_t replica__smallest_disk_bytes(const struct replica *r) {
    uint64_t own = lasting_disk_bytes(r, OWN_DELAY_MS);
    uint64_t peer = r->repair_space.disks.peer_disk_bytes;
    if (peer == UINT64_MAX || !live_data_fits_twice(r, peer))
        return live_data_fits_twice(r, own) ? own : 0;
    return live_data_fits_twice(r, own) ? least(own, peer) : peer;
}

/* On a disk that is little larger than the reserve, the share of the remaining space is almost
 * nothing. A copy may use the reserve, so the state may always take half of the reserve's size. */
uint64_t replica__repair_limit_bytes(const struct replica *r, uint64_t disk_bytes) {
    uint64_t reserve = r->state_room.reserve_bytes;
    if (disk_bytes == 0)
        return UINT64_MAX;
    return greatest(excess(disk_bytes, reserve) / 100 * STATE_PERCENT, reserve / 2);
}

uint64_t replica__copy_missing_bytes(const struct replica *r, uint64_t spare_bytes) {
    const struct kv_room *room = &r->state_room;
    uint64_t disk = r->repair_space.disk_bytes;
    uint64_t needed = room->used_bytes + room->reserve_bytes + replica__defragmented_bytes(r);
    return disk > 0 ? excess(needed + spare_bytes, disk) : 0;
}

/* A member that lacks the space for a snapshot applies no entries, so a compaction cannot shrink
 * its old state. The snapshot must fit beside that state. The member therefore reports twice the
 * space that is left, which makes the leader compact until its own state fits there. */
uint64_t replica__reported_disk_bytes(const struct replica *r) {
    uint64_t disk = r->repair_space.disk_bytes;
    if (r->repair_space.disks.lacks_snapshot_space)
        return least(disk, 2 * excess(disk, r->state_room.used_bytes));
    return lasting_disk_bytes(r, PEER_DELAY_MS);
}
