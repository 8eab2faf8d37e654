#include "members/distance.h"

#include "base/check.h"
#include "members/placement_cost.h"

static const struct distance *find(const struct distances *distances, raft_id one, raft_id other) {
    for (size_t i = 0; i < distances->count; i++) {
        const struct distance *distance = &distances->list[i];
        if ((distance->one == one && distance->other == other) ||
            (distance->one == other && distance->other == one))
            return distance;
    }
    return NULL;
}

static struct distance look(const struct distances *before, const struct node_member *one,
                            const struct node_member *other, uint64_t now_ms) {
    const struct distance *known = find(before, one->identity, other->identity);
    struct distance distance = {.one = one->identity, .other = other->identity};
    uint64_t trip_us = placement_trip_us(one, other);
    if (known)
        distance = *known;
    if (trip_us != NODE_UNKNOWN && distance.known_at_ms == 0)
        distance.known_at_ms = now_ms;
    if (trip_us < FAR_US)
        distance.short_at_ms = now_ms;
    return distance;
}

void distances_look(struct distances *distances, const struct node_member *members, size_t count,
                    uint64_t now_ms) {
    const struct distances before = *distances;
    CHECK(now_ms > 0 && count <= MEMBERS_MAX + 1);
    distances->count = 0;
    for (size_t i = 0; i < count; i++)
        for (size_t j = 0; j < i; j++)
            distances->list[distances->count++] = look(&before, &members[i], &members[j], now_ms);
}

bool distances_are_far(const struct distances *distances, raft_id one, raft_id other,
                       uint64_t now_ms) {
    const struct distance *distance = find(distances, one, other);
    if (!distance || distance->known_at_ms == 0)
        return false;
    return distance->short_at_ms == 0 ? now_ms >= distance->known_at_ms + FAR_AFTER_MS
                                      : now_ms >= distance->short_at_ms + FAR_AGAIN_MS;
}
