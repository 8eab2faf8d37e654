#include "replica/leases.h"

#include "base/plant.h"

#include <stdlib.h>

/* After this time, the leader looks again whether a renewal is still waiting. */
#define SPARE_MS 100

static int id_order(struct lease_timer *a, struct lease_timer *b) {
    return (a->id > b->id) - (a->id < b->id);
}

static int end_order(struct lease_timer *a, struct lease_timer *b) {
    if (a->ends_ms != b->ends_ms)
        return a->ends_ms < b->ends_ms ? -1 : 1;
    return id_order(a, b);
}

static int due_order(struct lease_timer *a, struct lease_timer *b) {
    if (a->due_at_ms != b->due_at_ms)
        return a->due_at_ms < b->due_at_ms ? -1 : 1;
    return id_order(a, b);
}

RB_GENERATE_INTERNAL(leases_by_due, lease_timer, by_due, due_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(leases_by_id, lease_timer, by_id, id_order, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(leases_by_end, lease_timer, by_end, end_order, __attribute__((unused)) static)

void leases_init(struct leases *leases) {
    RB_INIT(&leases->by_id);
    RB_INIT(&leases->by_end);
    RB_INIT(&leases->by_due);
    leases->checkpoint_count = 0;
    leases->scanned_index = 0;
}

void leases_clear(struct leases *leases) {
    struct lease_timer *timer;
    while ((timer = RB_ROOT(&leases->by_id))) {
        RB_REMOVE(leases_by_id, &leases->by_id, timer);
        free(timer);
    }
    leases_init(leases);
}

struct lease_timer *leases_find(struct leases *leases, int64_t id) {
    struct lease_timer key = {.id = id};
    return RB_FIND(leases_by_id, &leases->by_id, &key);
}

static void set_checkpoint(struct leases *leases, struct lease_timer *timer,
                           enum lease_checkpoint checkpoint, uint64_t due_at_ms) {
    leases->checkpoint_count -= timer->checkpoint == LEASE_CHECKPOINT_CURRENT;
    leases->checkpoint_count += checkpoint == LEASE_CHECKPOINT_CURRENT;
    timer->checkpoint = checkpoint;
    if (timer->due_at_ms != UINT64_MAX)
        RB_REMOVE(leases_by_due, &leases->by_due, timer);
    timer->due_at_ms = due_at_ms;
    if (due_at_ms != UINT64_MAX)
        CHECK(!RB_INSERT(leases_by_due, &leases->by_due, timer));
}

/* Whole seconds let many leases share one entry. */
static void plan_checkpoint(struct leases *leases, struct lease_timer *timer, uint64_t at_ms) {
    uint64_t due_at_ms = (at_ms + 999) / 1000 * 1000;
    set_checkpoint(leases, timer, LEASE_CHECKPOINT_NONE,
                   timer->ttl_s >= LEASE_LONG_TTL_S ? due_at_ms : UINT64_MAX);
}

/* After a removal, the next checkpoint leaves time for the renewal that asked for it. */
void leases_checkpointed(struct leases *leases, struct lease_timer *timer, raft_index index,
                         uint64_t now_ms) {
    if (timer->checkpoint != LEASE_CHECKPOINT_OUTDATED) {
        set_checkpoint(leases, timer, LEASE_CHECKPOINT_CURRENT, UINT64_MAX);
        return;
    }
    timer->removal_index = index;
    plan_checkpoint(leases, timer, now_ms + REQUEST_WAIT_MS_MAX);
}

enum status leases_add(struct leases *leases, const struct kv_lease *lease, uint64_t now_ms,
                       uint64_t left_ms) {
    if (PLANTED(keep_lease_times) && leases_find(leases, lease->id))
        return STATUS_OK;
    struct lease_timer *timer = calloc(1, sizeof *timer);
    if (!timer)
        return STATUS_NO_MEMORY;
    timer->id = lease->id;
    timer->ttl_s = lease->ttl_s;
    timer->granted_index = lease->granted_index;
    timer->ends_ms = now_ms + left_ms;
    timer->due_at_ms = UINT64_MAX;
    if (lease->ends_at_ms != 0)
        set_checkpoint(leases, timer, LEASE_CHECKPOINT_CURRENT, UINT64_MAX);
    else
        plan_checkpoint(leases, timer, now_ms + LEASE_IDLE_MS);
    CHECK(!RB_INSERT(leases_by_id, &leases->by_id, timer));
    CHECK(!RB_INSERT(leases_by_end, &leases->by_end, timer));
    return STATUS_OK;
}

void leases_remove(struct leases *leases, int64_t id) {
    struct lease_timer *timer = leases_find(leases, id);
    if (!timer)
        return;
    if (!timer->is_ending)
        RB_REMOVE(leases_by_end, &leases->by_end, timer);
    set_checkpoint(leases, timer, LEASE_CHECKPOINT_NONE, UINT64_MAX);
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

int64_t leases_renew(struct leases *leases, struct lease_timer *timer, uint64_t now_ms) {
    if (timer->is_ending)
        return 0;
    if (timer->checkpoint != LEASE_CHECKPOINT_NONE && !PLANTED(keep_checkpoint)) {
        set_checkpoint(leases, timer, LEASE_CHECKPOINT_OUTDATED, 0);
        return 0;
    }
    uint64_t ttl_ms = (uint64_t)timer->ttl_s * 1000;
    move(leases, timer, now_ms + ttl_ms);
    timer->spared_until_ms = 0;
    if (timer->checkpoint == LEASE_CHECKPOINT_NONE)
        plan_checkpoint(leases, timer, now_ms + least(ttl_ms / 2, LEASE_IDLE_MS_MAX));
    return timer->ttl_s;
}

void leases_spare(struct leases *leases, struct lease_timer *timer, uint64_t now_ms) {
    if (timer->is_ending || timer->ends_ms > now_ms)
        return;
    if (timer->spared_until_ms == 0)
        timer->spared_until_ms = timer->ends_ms + LEASE_SPARED_MS_MAX;
    move(leases, timer, least(now_ms + SPARE_MS, timer->spared_until_ms));
}

int64_t leases_left_s(struct leases *leases, int64_t id, uint64_t now_ms) {
    const struct lease_timer *timer = leases_find(leases, id);
    if (!timer)
        return -1;
    if (timer->is_ending || timer->ends_ms <= now_ms)
        return 0;
    return (int64_t)((timer->ends_ms - now_ms - 1) / 1000);
}

/* The leftmost node: the tree's own macro wants to be able to change it. */
struct lease_timer *leases_first(const struct leases *leases) {
    struct lease_timer *timer = RB_ROOT(&leases->by_end);
    while (timer && RB_LEFT(timer, by_end))
        timer = RB_LEFT(timer, by_end);
    return timer;
}

struct lease_timer *leases_next(struct lease_timer *timer) {
    return RB_NEXT(leases_by_end, NULL, timer);
}

struct lease_timer *leases_first_due(const struct leases *leases) {
    struct leases_by_due tree = leases->by_due;
    return RB_MIN(leases_by_due, &tree);
}

struct lease_timer *leases_next_due(struct lease_timer *timer) {
    return RB_NEXT(leases_by_due, NULL, timer);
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
