/* A follower hears its leader, but cannot keep up. It must turn unready and end its watches, and
 * recover with the fault. Members that are only busy must stay ready. */
#include "world.h"

#define ELECTION_MS UINT64_C(1000)
#define NOTICE_MS (7 * ELECTION_MS)
#define FAULT_MS (2 * NOTICE_MS)
#define HUNG_MS (30 * ELECTION_MS)

enum cause { NO_APPENDS, HUNG_LOG, HUNG_STATE, CAUSE_COUNT };

static bool is_ready(const void *node) {
    return health_passes(HEALTH_PROBE_READY, &((const struct node *)node)->status);
}

static bool is_any_other_unready(const void *except) {
    FOR_EACH_NODE (node)
        if (node->replica && node != except && (!is_ready(node) || !node->is_watched))
            return true;
    return false;
}

static void expect_others_ready(const struct node *except, uint64_t ms) {
    if (world_await(is_any_other_unready, except, ms))
        world_fail("a healthy member is unready, or has ended its watch");
}

static enum status put_in_bulk(void) {
    static const uint8_t value[64 * KIB];
    const struct kv_request request = {.operation = KV_PUT,
                                       .key = bytes_of_text("bulk"),
                                       .value = bytes_of(value, sizeof value)};
    return clients_write(&request);
}

/* Fills both memtables, so that entries wait for a flush. */
static void load_in_bulk(const struct node *except) {
    for (int i = 0; i < 12; i++) {
        CHECK(put_in_bulk() == STATUS_OK);
        expect_others_ready(except, 10);
    }
}

static void hold_back(struct node *node, enum cause cause) {
    uint64_t until_us = world.now_us + 1000 * (FAULT_MS + NOTICE_MS);
    world_trace("n%zu is held back by cause %d", node->number, cause);
    switch (cause) {
    case NO_APPENDS:
        FOR_EACH_NODE (peer)
            node->from[peer->number].fault = FAULT_NO_APPENDS;
        break;
    case HUNG_LOG: node->disk.idle_at_us = until_us; break;
    case HUNG_STATE: node->disk.flushes_at_us = until_us; break;
    case CAUSE_COUNT: break;
    }
}

static bool looks_healthy(const void *context) {
    const struct node *node = context;
    return is_ready(node) || node->is_watched ||
           health_passes(HEALTH_PROBE_ETCD_LINEARIZABLE_READ, &node->status);
}

static bool is_outpaced(const struct node *node) {
    FOR_EACH_NODE (other)
        if (other->replica && other->status.applied_index > node->status.applied_index)
            return true;
    return false;
}

/* The members stall at different entries, and nobody does better than those that got furthest. A
 * disk that stays hung must still show in the probes. */
static void stall_all_flushes(void) {
    FOR_EACH_NODE (node)
        node->disk.flushes_at_us = world.now_us + 1000 * (10 * HUNG_MS);
    for (int timeout_count = 0; timeout_count < 12;)
        timeout_count += put_in_bulk() != STATUS_OK;
    world_elapse(HUNG_MS + NOTICE_MS);
    FOR_EACH_NODE (node)
        if (node->replica && (is_ready(node) || !(node->is_watched || is_outpaced(node))))
            world_fail("n%zu is ready on a hung disk, or has ended its watch in vain",
                       node->number);
}

void lag_run(void) {
    size_t voter_count = world_chance(70) ? 3 : 5, count = voter_count + world_chance(25);
    world.election_ms = ELECTION_MS;
    world.think_ms = world_chance(50) ? 500 : 4000;
    world_bootstrap(voter_count, count - voter_count);
    world_elapse(2 * ELECTION_MS);
    clients_set(PLACEMENT_SETTING, bytes_of_text("off"));
    for (struct node *node = world.nodes; node < world.nodes + count; node++) {
        node->disk.flush_us = world_between(1000, 1500000);
        clients_watch(node);
    }
    struct node *victim =
        &world.nodes[(world_leader()->number + world_between(1, count - 1)) % count];
    hold_back(victim, (enum cause)world_between(0, CAUSE_COUNT - 1));
    load_in_bulk(victim);
    raft_index committed = world_leader()->status.commit_index;
    expect_others_ready(victim, NOTICE_MS);
    if (world_await(looks_healthy, victim, FAULT_MS - NOTICE_MS))
        world_fail("n%zu stays ready or keeps its watch without following", victim->number);

    FOR_EACH_NODE (peer)
        victim->from[peer->number].fault = FAULT_NONE;
    if (!world_await(is_ready, victim, 2 * FAULT_MS) || victim->status.applied_index < committed)
        world_fail("n%zu is not ready once it has caught up, or before", victim->number);
    clients_watch(victim);
    expect_others_ready(NULL, NOTICE_MS);
    stall_all_flushes();
}
