#include "mesh/way.h"

/* What a packet that is overtaken is late by: a part of the way, and at least this. */
#define LATE_US_MIN 1000

/* A link with limited bandwidth drops packets that would wait longer than this. */
#define QUEUE_US_MAX 100000

static bool is_lost(const struct mesh_way *way, struct sim_random *random, size_t bytes) {
    bool is_too_large = way->mtu_bytes != 0 && bytes > way->mtu_bytes;
    return way->is_cut || is_too_large || sim_random_ppm(random, way->loss_ppm);
}

static uint64_t leaves_at_us(struct mesh_way *way, size_t bytes, uint64_t now_us) {
    if (way->rate_kbit == 0)
        return now_us;
    if (way->idle_at_ns < now_us * 1000)
        way->idle_at_ns = now_us * 1000;
    way->idle_at_ns += bytes * 8000000 / way->rate_kbit;
    return way->idle_at_ns / 1000;
}

bool mesh_way_admit(struct mesh_way *way, struct sim_random *random, size_t bytes, uint64_t now_us,
                    uint64_t *ret_due_us) {
    if (is_lost(way, random, bytes) || way->idle_at_ns / 1000 > now_us + QUEUE_US_MAX) {
        way->lost++;
        return false;
    }
    way->passed++;
    uint64_t due_us = leaves_at_us(way, bytes, now_us) + way->delay_us +
                      sim_random_between(random, 0, way->jitter_us);
    if (sim_random_ppm(random, way->reorder_ppm)) {
        *ret_due_us = due_us + LATE_US_MIN + way->delay_us / 8;
        return true;
    }
    if (due_us < way->last_due_us)
        due_us = way->last_due_us;
    way->last_due_us = due_us;
    *ret_due_us = due_us;
    return true;
}
