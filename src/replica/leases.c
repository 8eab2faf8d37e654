#include "replica/leases.h"

#include "base/plant.h"

#include <stdlib.h>

static int id_order(struct lease_timer *a, struct lease_timer *b) {
    return (a->id > b->id) - (a->id < b->id);
}

static int end_order(struct lease_timer *a, struct lease_timer *b) {
    if (a->ends_ms != b->ends_ms)
        return a->ends_ms < b->ends_ms ? -1 : 1;
    return id_order(a, b);
}

RB_GENERATE_INTERNAL(leases_by_id, lease_timer, by_id, id_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(leases_by_end, lease_timer, by_end, end_order, __attribute__((unused)) static)

void leases_init(struct leases *leases) {
    RB_INIT(&leases->by_id);
    RB_INIT(&leases->by_end);
}

void leases_clear(struct leases *leases) {
    struct lease_timer *timer;
    while ((timer = RB_ROOT(&leases->by_id))) {
        RB_REMOVE(leases_by_id, &leases->by_id, timer);
        free(timer);
    }
    leases_init(leases);
}

static struct lease_timer *find(struct leases *leases, int64_t id) {
    struct lease_timer key = {.id = id};
    return RB_FIND(leases_by_id, &leases->by_id, &key);
}

/* A time that cannot come is as good as the end of all time. */
static uint64_t end_of(const struct lease_timer *timer, uint64_t now_ms) {
    return now_ms + (uint64_t)timer->ttl_s * 1000;
}

enum status leases_add(struct leases *leases, const struct kv_lease *lease, uint64_t now_ms) {
    if (PLANTED(keep_lease_times) && find(leases, lease->id))
        return STATUS_OK;
    struct lease_timer *timer = calloc(1, sizeof *timer);
    if (!timer)
        return STATUS_NO_MEMORY;
    timer->id = lease->id;
    timer->ttl_s = lease->ttl_s;
    timer->granted_index = lease->granted_index;
    timer->ends_ms = end_of(timer, now_ms);
    CHECK(!RB_INSERT(leases_by_id, &leases->by_id, timer));
    CHECK(!RB_INSERT(leases_by_end, &leases->by_end, timer));
    return STATUS_OK;
}

void leases_remove(struct leases *leases, int64_t id) {
    struct lease_timer *timer = find(leases, id);
    if (!timer)
        return;
    if (!timer->is_ending)
        RB_REMOVE(leases_by_end, &leases->by_end, timer);
    RB_REMOVE(leases_by_id, &leases->by_id, timer);
    free(timer);
}

/* Out of the order by end, then back in at its new place. */
static void move(struct leases *leases, struct lease_timer *timer, uint64_t ends_ms) {
    if (!timer->is_ending)
        RB_REMOVE(leases_by_end, &leases->by_end, timer);
    timer->is_ending = false;
    timer->ends_ms = ends_ms;
    CHECK(!RB_INSERT(leases_by_end, &leases->by_end, timer));
}

int64_t leases_renew(struct leases *leases, int64_t id, uint64_t now_ms) {
    struct lease_timer *timer = find(leases, id);
    if (!timer || timer->is_ending || timer->ends_ms <= now_ms)
        return 0;
    move(leases, timer, end_of(timer, now_ms));
    return timer->ttl_s;
}

int64_t leases_left_s(struct leases *leases, int64_t id, uint64_t now_ms) {
    const struct lease_timer *timer = find(leases, id);
    if (!timer || timer->is_ending || timer->ends_ms <= now_ms)
        return -1;
    return (int64_t)((timer->ends_ms - now_ms - 1) / 1000);
}

/* The leftmost node: the tree's own macro wants to be able to change it. */
struct lease_timer *leases_first(const struct leases *leases) {
    struct lease_timer *timer = RB_ROOT(&leases->by_end);
    while (timer && RB_LEFT(timer, by_end))
        timer = RB_LEFT(timer, by_end);
    return timer;
}

struct lease_timer *leases_ended(const struct leases *leases, uint64_t now_ms) {
    struct lease_timer *timer = leases_first(leases);
    return timer && timer->ends_ms <= now_ms ? timer : NULL;
}

void leases_end(struct leases *leases, struct lease_timer *timer) {
    CHECK(!timer->is_ending);
    RB_REMOVE(leases_by_end, &leases->by_end, timer);
    timer->is_ending = true;
}

void leases_retry(struct leases *leases, struct lease_timer *timer, uint64_t at_ms) {
    move(leases, timer, at_ms);
}
