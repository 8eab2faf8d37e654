/* Runs the placement on what this node reports of the members, and transfers leadership if it
 * leads. */
#include "base/wire.h"
#include "members/internal.h"
#include "members/readers.h"
#include "os/clock.h"
#include "os/logger.h"

#include <stdio.h>
#include <string.h>

/* The replica gives up a transfer that takes longer. */
#define MOVE_MS 10000

/* The setting of the cluster that holds the identity (u64) of the member to which an operator last
 * transferred leadership; 0: it did not begin. */
#define HELD_SETTING "leader held"

/* ---- What operators want --------------------------------------------------------------------- */

/* What cannot be read is a later version's: this one then leaves the leader alone. */
static struct placement_wish read_wish(struct members *m, uint64_t *ret_age_ms) {
    struct placement_wish wish = {.mode = PLACEMENT_AUTO};
    struct kv_setting setting;
    *ret_age_ms = UINT64_MAX;
    enum status status =
        replica_setting(m->replica, bytes_of_text(PLACEMENT_SETTING), &setting, ret_age_ms);
    if (status == STATUS_NOT_FOUND)
        return wish;
    if (status != STATUS_OK || !placement_wish_read(setting.value, &wish))
        wish = (struct placement_wish){.mode = PLACEMENT_OFF};
    return wish;
}

/* A transfer by hand counts for a while, unless an operator has said since what is wanted. */
static raft_id read_held(struct members *m, uint64_t wish_age_ms) {
    struct kv_setting setting;
    uint64_t age_ms;
    if (replica_setting(m->replica, bytes_of_text(HELD_SETTING), &setting, &age_ms) != STATUS_OK)
        return 0;
    struct wire_reader r = wire_reader_of(setting.value);
    raft_id held = wire_get_u64(&r);
    bool counts = age_ms < placement_hold_ms(&m->placer.placement) && age_ms < wish_age_ms;
    return counts && !r.has_failed ? held : 0;
}

struct bytes members__placer_setting(const struct members *m) {
    return m->placer.matters ? bytes_of_text(HELD_SETTING) : (struct bytes){0};
}

/* ---- Moving ---------------------------------------------------------------------------------- */

static uint64_t cost_ms(const struct node_placement *placement, raft_id id) {
    uint64_t us = node_place_cost_us(placement, id);
    return us != NODE_UNKNOWN ? us / 1000 : 0;
}

static const char *reason_of(const struct node_placement *placement) {
    if (placement->unserved != 0)
        return "more members are reachable from there";
    if (placement->held != 0)
        return "an operator transferred leadership there";
    return placement->wish.mode == PLACEMENT_PINNED ? "an operator pinned it there"
                                                    : "client latency is lower there";
}

static void move(struct members *m, raft_id to, const struct node_placement *placement) {
    struct replica_change *change = &m->placer.change;
    const struct raft_member *member =
        raft_configuration_find(replica_configuration(m->replica), to);
    *change = (struct replica_change){.event.kind = REPLICA_CHANGE,
                                      .kind = REPLICA_CHANGE_TRANSFER,
                                      .member = to,
                                      .deadline_ms = clock_ms() + MOVE_MS};
    snprintf(change->name, sizeof change->name, "%s", member ? member->name : "");
    log_info("transferring leadership", log_text("node", change->name),
             log_text("reason", reason_of(placement)),
             log_u64("request_ms", cost_ms(placement, m->config.identity->id)),
             log_u64("request_ms_there", cost_ms(placement, to)));
    m->placer.is_moving = true;
    event_queue_post(m->config.event_queue, &change->event);
}

void members__placer_change_done(struct placement_runner *placer) {
    const struct replica_change *change = &placer->change;
    placer->is_moving = false;
    if (change->status != STATUS_OK)
        log_warn("leadership transfer failed", log_text("node", change->name),
                 log_status("status", change->status), log_text("reason", change->detail));
}

/* ---- Reads ----------------------------------------------------------------------------------- */

static void appoint_readers(struct members *m, const struct placement_view *view,
                            struct node_reads *reads) {
    uint64_t division;
    struct raft_holder holders[MEMBERS_MAX];
    const struct read_rules *rules = replica_read_rules(m->replica, &division);
    readers_look(&m->placer.placement, view, rules, reads);
    if (replica_leads(m->replica))
        replica_set_holders(m->replica, division, holders, readers_list(view, reads, holders));
}

/* ---- Once a second --------------------------------------------------------------------------- */

void members_place(struct members *m, struct node_report *report) {
    struct placement_runner *placer = &m->placer;
    report->placement = (struct node_placement){.moves_in_ms = NODE_UNKNOWN};
    if (!m->replica)
        return;
    uint64_t wish_age_ms;
    struct placement_wish wish = read_wish(m, &wish_age_ms);
    uint64_t division;
    const struct read_rules *rules = replica_read_rules(m->replica, &division);
    struct placement_view view = {
        .now_ms = clock_ms(),
        .leader = replica_leader(m->replica),
        .wish = &wish,
        .held = read_held(m, wish_age_ms),
        .members = report->members,
        .member_count = report->member_count,
        .is_changing = report->is_joint || m->runner.is_changing || placer->is_moving,
        .has_quorum_reads = rules->rules[0].mode == READ_QUORUM,
    };
    struct placement_advice advice = placement_look(&placer->placement, &view, &report->placement);
    appoint_readers(m, &view, &report->reads);
    placer->matters = advice.matters;
    replica_set_successor(m->replica, advice.successor);
    /* A leader whose appends reach no quorum never becomes ready, and has to move all the more. */
    bool may_move = report->placement.unserved != 0 ? view.leader == m->config.identity->id
                                                    : replica_leads(m->replica);
    if (advice.move_to != 0 && may_move && !placer->is_moving)
        move(m, advice.move_to, &report->placement);
}
