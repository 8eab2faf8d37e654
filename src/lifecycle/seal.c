/* Whether a node with a cluster may accept writes. An automatic restore may have replaced that
 * cluster while the node did not run.
 *
 *              no seal, or no response in HOLD_RETRIES
 *       HELD ──────────────────────────────────────────► OPEN
 *        ▲ │ ◄────────── the process was paused ────────  │
 *        │ └───── a seal, or the successor connects ──┐   │
 *        └──── the seal is withdrawn ──── SEALED ◄────┴───┘
 *
 * While the cluster runs, its leader writes the heartbeat that keeps blank nodes from restoring. */
#include "lifecycle/internal.h"

#define HOLD_RETRIES 25
#define HELD_VISIT_RETRIES 3

/* After so long without an event the process was suspended, and may have missed heartbeats. */
#define PAUSE_RETRIES (2 * VISIT_RETRIES)

/* ---- The state ------------------------------------------------------------------------------- */

static bool knows_seal(const struct lifecycle *l) {
    return lifecycle__note(l, LIFECYCLE_NOTE_SEALED).len > 0;
}

static bool has_sealed_member(const struct lifecycle *l) {
    for (size_t i = 0; i < l->peer_count; i++)
        if (l->peers[i].standing.is_sealed && lifecycle__is_fellow(l, &l->peers[i]))
            return true;
    return false;
}

static bool was_paused(const struct lifecycle *l, uint64_t now_ms) {
    return l->config.has_backup && l->has_replica && !PLANTED(pause_goes_unnoticed) &&
           now_ms > lifecycle__after(l, l->now_ms, PAUSE_RETRIES);
}

enum node_writes lifecycle_writes(const struct lifecycle *l, uint64_t now_ms) {
    if (l->status.lineage.is_sealed && !PLANTED(seal_is_ignored))
        return NODE_WRITES_SEALED;
    bool is_held = l->check.is_held || was_paused(l, now_ms) || lifecycle__awaits_voters(l);
    return is_held ? NODE_WRITES_HELD : NODE_WRITES_OPEN;
}

void lifecycle__hold(struct lifecycle *l, uint64_t now_ms) {
    l->check.is_held = l->config.has_backup;
    l->check.held_at_ms = now_ms;
    l->archive.due_at_ms = 0;
}

void lifecycle__notice_pause(struct lifecycle *l, uint64_t now_ms) {
    if (was_paused(l, now_ms))
        lifecycle__hold(l, now_ms);
}

uint64_t lifecycle__hold_deadline_ms(const struct lifecycle *l) {
    return l->check.is_held ? lifecycle__after(l, l->check.held_at_ms, HOLD_RETRIES) : UINT64_MAX;
}

static void become_sealed(struct lifecycle *l) {
    if (knows_seal(l))
        return;
    lifecycle__write_note(l, LIFECYCLE_NOTE_SEALED, bytes_of_text("1"));
    l->check.is_contested = true;
    l->check.survey_at_ms = l->archive.due_at_ms = 0;
}

void lifecycle__successor_met(struct lifecycle *l, uint64_t cluster_id) {
    if (l->status.cluster_id == 0 || PLANTED(successor_is_ignored))
        return;
    l->status.lineage.successor_id = cluster_id;
    l->check.met_until_ms = lifecycle__after(l, l->now_ms, 4 * QUIET_RETRIES);
    become_sealed(l);
}

void lifecycle__tend_seal(struct lifecycle *l) {
    struct node_lineage *lineage = &l->status.lineage;
    l->standing.is_sealed = knows_seal(l);
    lineage->is_sealed = knows_seal(l) || has_sealed_member(l);
    if (l->now_ms >= lifecycle__hold_deadline_ms(l)) {
        l->check.is_held = false;
        lineage->is_unchecked = true;
    }
    l->status.may_upload = l->check.has_visited && !l->check.is_held && !lineage->is_sealed &&
                           !lifecycle__awaits_voters(l);
}

/* ---- Visits ---------------------------------------------------------------------------------- */

/* The leader writes heartbeats, and so does a member without a leader, which may be the last with
 * the data. A sealed one writes them to stop a restore that has produced no cluster yet. */
static bool writes_heartbeat(const struct lifecycle *l, bool is_checking) {
    const struct lifecycle_check *c = &l->check;
    bool speaks = (c->leads || !c->has_leader) && !l->standing.is_empty;
    if (knows_seal(l))
        return speaks && c->may_object;
    if (is_checking)
        return !l->standing.is_empty && !PLANTED(start_writes_no_heartbeat);
    return speaks && (l->config.restores_backup || c->is_contested);
}

/* A restore needs a silent source, so only a gap in the heartbeats can hide a seal. */
void lifecycle__plan_check(struct lifecycle *l, struct node_visit *visit) {
    const struct lifecycle_check *c = &l->check;
    const struct node_lineage *lineage = &l->status.lineage;
    bool is_checking = c->is_held || lineage->is_unchecked;
    bool is_new = !c->has_visited && l->standing.is_restored && l->standing.source.seal == 0;
    bool surveys = c->leads || is_new || lineage->is_sealed || lifecycle__seems_stranded(l) ||
                   lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len > 0;
    visit->writes_heartbeat = writes_heartbeat(l, is_checking);
    bool has_gap = visit->writes_heartbeat
                       ? l->now_ms > lifecycle__after(l, c->beat_at_ms, PAUSE_RETRIES)
                       : c->leads && l->now_ms >= lifecycle__after(l, c->looked_at_ms,
                                                                   LOOK_VISITS * VISIT_RETRIES);
    if (surveys && l->now_ms >= c->survey_at_ms && (!c->is_held || is_new || knows_seal(l)))
        visit->scope = NODE_SCOPE_ALL;
    else if (is_checking || has_gap || !c->has_visited)
        visit->scope = NODE_SCOPE_SEALS;
}

/* A later restore of its source replaces a restored cluster too. */
static bool find_seal(struct lifecycle *l, const struct lifecycle_survey *survey) {
    const struct node_source *from = &l->standing.source;
    const struct node_archived *own = lifecycle__archived(survey, l->status.cluster_id);
    const struct node_archived *source = lifecycle__archived(survey, from->cluster_id);
    const struct node_archived *successor = lifecycle__successor(l, survey, l->status.cluster_id);
    bool is_succeeded = successor && successor->facts.source.seal != 0;
    if (is_succeeded)
        l->status.lineage.successor_id = successor->activity.cluster_id;
    l->check.may_object =
        own && own->seal != 0 && !successor && l->status.lineage.successor_id == 0;
    return is_succeeded || (own && own->seal != 0) ||
           (from->seal != 0 && source && source->seal > from->seal &&
            !PLANTED(later_restore_is_ignored));
}

/* Only an archive that knows this cluster can say that it has no seal. */
static void unseal(struct lifecycle *l, const struct lifecycle_survey *survey) {
    const struct node_archived *own = lifecycle__archived(survey, l->status.cluster_id);
    if (!own || l->now_ms < l->check.met_until_ms)
        return;
    lifecycle__write_note(l, LIFECYCLE_NOTE_SEALED, (struct bytes){0});
    l->status.lineage.successor_id = 0;
    lifecycle__hold(l, l->now_ms);
}

void lifecycle__take_check(struct lifecycle *l, const struct lifecycle_survey *survey) {
    struct lifecycle_check *c = &l->check;
    struct lifecycle_archive *a = &l->archive;
    bool is_whole = !survey->problem && a->visit.scope == NODE_SCOPE_ALL;
    bool was_held = c->is_held;
    c->has_visited = true;
    if (!survey->problem && a->visit.writes_heartbeat)
        c->beat_at_ms = a->began_at_ms;
    if (!survey->problem && a->visit.scope != NODE_SCOPE_NOTHING && a->began_at_ms >= c->held_at_ms)
        c->is_held = l->status.lineage.is_unchecked = false;
    if (!survey->problem && a->visit.scope != NODE_SCOPE_NOTHING)
        c->looked_at_ms = a->began_at_ms;
    if (is_whole)
        lifecycle__observe(l, survey);
    if (find_seal(l, survey))
        become_sealed(l);
    else if (is_whole && knows_seal(l))
        unseal(l, survey);
    if (was_held || c->is_held)
        a->due_at_ms = least(a->due_at_ms, lifecycle__after(l, l->now_ms, HELD_VISIT_RETRIES));
    if (is_whole)
        lifecycle__leave_if_empty(l, survey);
}
