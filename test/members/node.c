/* A process: the replica and src/members in one event loop. */
#include "world.h"

#include "base/deadline.h"
#include "runtime/callback.h"

#include <inttypes.h>
#include <stdio.h>

#define STEP_US 50
#define LEADER_MOVE_MS 300000

struct change {
    LIST_ENTRY(change) link;
    struct replica_change *replica;
};

/* ---- The event loop -------------------------------------------------------------------------- */

static void step(void *context, void *data, uint64_t life);

static void plan_step(struct node *node, uint64_t at_us) {
    at_us = at_us > world.now_us ? at_us : world.now_us + STEP_US;
    if (at_us >= node->step_at_us)
        return;
    node->step_at_us = at_us;
    world_plan(at_us - world.now_us, step, node, NULL, node->life);
}

void node_wake(struct node *node) {
    plan_step(node, 0);
}

void node_post(struct node *node, struct replica_event *event) {
    if (event->kind == REPLICA_CHANGE) {
        struct change *change =
            world_copy(&(struct change){.replica = (struct replica_change *)event}, sizeof *change);
        LIST_INSERT_HEAD(&node->changes, change, link);
    }
    STAILQ_INSERT_TAIL(&node->events, event, link);
    node_wake(node);
}

static void run_callbacks(struct node *node, struct replica_events *ret_others) {
    STAILQ_INIT(ret_others);
    while (!STAILQ_EMPTY(&node->events)) {
        struct replica_event *event = STAILQ_FIRST(&node->events);
        STAILQ_REMOVE_HEAD(&node->events, link);
        if (event->kind == CALLBACK)
            ((struct callback *)event)->run((struct callback *)event);
        else
            STAILQ_INSERT_TAIL(ret_others, event, link);
    }
}

static void step(void *context, void *data, uint64_t life) {
    struct node *node = context;
    struct replica_events events;
    (void)data;
    if (life != node->life || world.now_us != node->step_at_us)
        return;
    node->step_at_us = UINT64_MAX;
    run_callbacks(node, &events);
    replica_run(node->replica, clock_ms(), &events);
    if (clock_ms() >= node->report_due_ms)
        report_make(node);
    members_tend(node->members);
    listing_check(node);
    if (node->is_stopping && !replica_hand_over(node->replica)) {
        node_crash(node);
        return;
    }
    uint64_t due_ms = earliest(node->report_due_ms, members_deadline_ms(node->members));
    plan_step(node, 1000 * earliest(due_ms, replica_deadline_ms(node->replica)));
}

/* ---- Ports ----------------------------------------------------------------------------------- */

static void keep_message(void *node, struct replica_message *message) {
    (void)node, (void)message; /* it is in the world's memory */
}

static void finish_change(void *context, struct replica_change *replica) {
    struct node *node = context;
    struct change *change = LIST_FIRST(&node->changes);
    while (change->replica != replica)
        change = LIST_NEXT(change, link);
    LIST_REMOVE(change, link);
    world_trace("n%zu ends change %d of %" PRIu64 ": %s %s", node->number, replica->kind,
                replica->member, status_name(replica->status), replica->detail);
    members_change_done(node->members, replica);
}

static void set_members(void *context, const struct raft_configuration *configuration) {
    struct node *node = context;
    listing_note_committed(configuration);
    members_set(node->members, configuration);
}

static void publish(void *context, const struct node_status *status) {
    struct node *node = context;
    const struct node_status *was = &node->status;
    bool awaits_promotion =
        health_awaits_promotion(status, replica_configuration(node->replica),
                                members_is_to_vote(node->members, node->identity.id),
                                was->awaits_promotion);
    if (was->leader != status->leader || was->role != status->role ||
        was->disk_is_full != status->disk_is_full ||
        was->needs_compaction != status->needs_compaction ||
        was->cannot_vote_yet != status->cannot_vote_yet ||
        was->is_changing_voters != status->is_changing_voters ||
        was->awaits_promotion != awaits_promotion)
        node->report_due_ms = 0;
    if (status->role == NODE_LEADER && was->role != NODE_LEADER)
        world_trace("n%zu leads term %" PRIu64, node->number, status->term);
    node->status = *status;
    node->status.awaits_promotion = awaits_promotion;
}

static void fail(void *node, enum status status, raft_index index) {
    (void)node;
    world_fail("entry %" PRIu64 " cannot be applied: %s", index, status_name(status));
}

/* ---- Start and stop -------------------------------------------------------------------------- */

void node_create(struct node *node) {
    node->identity = (struct kv_identity){.id = ++world.last_id, .cluster_id = 1};
    snprintf(node->identity.name, sizeof node->identity.name, "n%zu", node->number);
    snprintf(node->address, sizeof node->address, "n%zu:2380", node->number);
    snprintf(node->profile.peer_urls, URLS_BYTES_MAX, "http://n%zu:2380", node->number);
    disk_create(&node->disk);
}

void node_destroy(struct node *node) {
    node_crash(node);
    disk_destroy(&node->disk);
    node->identity.id = 0;
}

/* seams.c takes each handle for the node. */
static void start_members(struct node *node) {
    static const struct node_lineage lineage;
    static const struct node_conversion absent;
    const struct members_config config = {.identity = &node->identity,
                                          .address = node->address,
                                          .region = "",
                                          .election_ms = world.election_ms,
                                          .autopilot = world.autopilot,
                                          .lineage = &lineage,
                                          .absent = &absent,
                                          .placement.wait_ms = LEADER_MOVE_MS,
                                          .log = (void *)node,
                                          .log_writer = (void *)node,
                                          .event_queue = (void *)node,
                                          .peers = (void *)node};
    CHECK(members_new(&config, &node->members) == STATUS_OK);
}

void node_start(struct node *node) {
    struct replica_config config = {
        .ports = {.peers = {node, network_send_raft, keep_message},
                  .changes = {node, finish_change},
                  .context = node,
                  .reply = clients_reply,
                  .forward = clients_forward,
                  .history = clients_history,
                  .members = set_members,
                  .publish = publish,
                  .fail = fail},
        .raft = {.self = node->identity.id,
                 .election_timeout_ms = world.election_ms,
                 .heartbeat_ms = world.election_ms / 4,
                 .silence_ms = node->identity.start_counter++ > 0 ? world.election_ms : 0,
                 .has_lease_reads = true,
                 .seed = sim_random_next(&world.random),
                 .now_ms = clock_ms()},
        .address = node->address,
        .flush_ms = world_between(2000, 30000),
        .state_bytes_max = node->quota_bytes,
        .history_ms = node->history_ms,
        .alone_ms = 3 * world.election_ms,
        .stop_ms = 1000,
    };
    world_trace("n%zu starts as %" PRIu64, node->number, node->identity.id);
    config.identity = node->identity;
    node->life++;
    node->step_at_us = UINT64_MAX;
    node->report_due_ms = 0;
    STAILQ_INIT(&node->events);
    disk_open(node, &config);
    start_members(node);
    CHECK(replica_new(&config, &node->replica) == STATUS_OK);
    members_follow(node->members, node->replica);
    node_wake(node);
}

/* src/members frees an operator's request when it ends. */
static void abort_changes(struct node *node) {
    struct replica_events dropped;
    run_callbacks(node, &dropped);
    while (!LIST_EMPTY(&node->changes)) {
        struct replica_change *change = LIST_FIRST(&node->changes)->replica;
        change->status = STATUS_ABORTED;
        STAILQ_INIT(&node->events);
        finish_change(node, change);
    }
}

void node_crash(struct node *node) {
    if (!node->replica)
        return;
    world_trace("n%zu is down", node->number);
    abort_changes(node);
    network_disconnect(node);
    replica_free(node->replica);
    members_free(node->members);
    node->replica = NULL;
    node->life++;
    node->is_stopping = false;
    node->status = (struct node_status){0};
    node->listed_version = node->listed_voters = 0;
}

static bool is_down(const void *node) {
    return !((const struct node *)node)->replica;
}

void node_shut_down(struct node *node) {
    node->is_stopping = true;
    node_wake(node);
    if (!world_await(is_down, node, 5 * world.election_ms))
        world_fail("n%zu does not shut down", node->number);
}
