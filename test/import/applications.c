/* The clients of the source: they put and delete keys, take locks, and let some leases expire. */
#include "world.h"

#include <inttypes.h>
#include <stdio.h>

static int64_t grant(int64_t ttl_s) {
    const struct kv_request request = {KV_LEASE_GRANT, .lease = ++world.newest_lease,
                                       .ttl_s = ttl_s};
    CHECK(cluster_serve(world_source(), &request).status == STATUS_OK);
    return request.lease;
}

static int64_t recent_lease_or_none(void) {
    int64_t id = world.newest_lease - (int64_t)world_below(8);
    return id > 0 && cluster_has_lease(world_source(), id) ? id : 0;
}

void applications_write(void) {
    static const int64_t ttls_s[] = {5, 15, 60, 600};
    char key[32], value[24];
    if (world_below(12) == 0 && world.newest_lease + 1 < CLUSTER_LEASES_MAX)
        (void)grant(ttls_s[world_below(4)]);
    int64_t lease = recent_lease_or_none();
    snprintf(key, sizeof key, "key/%" PRIu64, world_below(world.key_count));
    snprintf(value, sizeof value, "%" PRIu64, world_below(1000000));
    if (lease != 0 && world_below(10) == 0)
        snprintf(key, sizeof key, "key/lock/%" PRIx64, lease);
    if (world_below(4) == 0)
        cluster_delete(world_source(), key);
    else if (world_below(3) == 0 && cluster_has_key(world_source(), bytes_of_text(key)))
        cluster_move_to_lease(world_source(), key, lease);
    else
        cluster_put(world_source(), key, value, lease);
    if (lease != 0 && world_below(40) == 0)
        (void)cluster_serve(world_source(), &(struct kv_request){KV_LEASE_REVOKE, .lease = lease});
}

void applications_fill(void) {
    /* Only a fault deletes the second key. Without the first, every key may be deleted. */
    cluster_put(world_source(), world_below(2) == 0 ? STABLE_KEY : "key/job", "1", 0);
    for (uint64_t i = 0; i < world.key_count; i++)
        applications_write();
}

/* Owners renew their leases in the last second, but those of some IDs have died. */
static bool has_owner(int64_t id) {
    return id % 2 == 0 || world_source()->leases[id].ttl_s == 10;
}

void applications_register(size_t count) {
    for (size_t i = 0; i < count; i++) {
        char key[48];
        snprintf(key, sizeof key, "key/host-%zu/up", i);
        cluster_put(world_source(), key, "1", grant(10));
    }
}

void applications_tick(void) {
    struct cluster *source = world_source();
    for (int64_t id = 1; world.now_ms % 500 == 0 && id <= world.newest_lease; id++)
        if (has_owner(id) && source->leases[id].ends_at_ms <= world.now_ms + 500)
            source->leases[id].ends_at_ms =
                world.now_ms + (uint64_t)source->leases[id].ttl_s * 1000;
    /* Writes would raise an emptied source's revision, and make it look like a restored one. */
    if (world.now_ms < world.writes_end_at_ms && !(world.struck & FAULTS_OF_LOST_SOURCE) &&
        world_happens_every(500))
        applications_write();
}
