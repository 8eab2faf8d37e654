/* Whether a node with a cluster may serve. An automatic restore may have replaced that cluster
 * while the node did not run. Only the node's own archive can say so.
 *
 *                  no seal, or no response in HOLD_RETRIES
 *       CHECKING ──────────────────────────────────────────► OPEN
 *         ▲  │   ◄────────── the process was paused ────────  │
 *         │  └─────── a seal ────────────┐                    │ a seal from a time
 *         │                              ▼                    │ when the cluster
 *         └── the seal is withdrawn ── SEALED ◄───────────────┘ did not serve
 *
 * A running cluster (service.c) is never sealed: it objects, by withdrawing the seal. Its leader
 * writes the heartbeat that keeps blank nodes from restoring. */
#include "lifecycle/backup.h"

#define HOLD_RETRIES 25
#define HELD_VISIT_RETRIES 3

/* After so long without an event the process was suspended, and may have missed heartbeats. */
#define PAUSE_BEATS 2

#define SAY_SEALED(text, ...) \
    (void)snprintf(text, NODE_SEAL_TEXT_BYTES, NODE_SEALED_TEXT ". " __VA_ARGS__)

/* ---- The state ------------------------------------------------------------------------------- */

static bool knows_seal(const struct lifecycle *l) {
    return lifecycle__note(l, LIFECYCLE_NOTE_SEALED).len > 0;
}

static bool was_paused(const struct lifecycle *l, uint64_t now_ms) {
    return l->config.has_backup && l->has_replica && !PLANTED(pause_goes_unnoticed) &&
           now_ms > lifecycle__after_beats(l, l->now_ms, PAUSE_BEATS);
}

enum node_writes lifecycle_writes(const struct lifecycle *l, uint64_t now_ms) {
    if (knows_seal(l) && !PLANTED(seal_is_ignored))
        return l->status.lineage.is_sealed ? NODE_WRITES_SEALED : NODE_WRITES_CHECKING;
    if (l->backup->check.is_held || l->outvoted_at_ms != 0 || was_paused(l, now_ms))
        return NODE_WRITES_CHECKING;
    return lifecycle__awaits_voters(l) ? NODE_WRITES_HELD : NODE_WRITES_OPEN;
}

static void hold(struct lifecycle *l, uint64_t now_ms) {
    l->backup->check.is_held = l->config.has_backup;
    l->backup->check.needs_preview = !knows_seal(l);
    l->backup->check.held_at_ms = now_ms;
    l->backup->archive.due_at_ms = 0;
}

void lifecycle__begin_serving(struct lifecycle *l) {
    lifecycle__note_empty(l);
    lifecycle__open_service(l);
    bool is_new = lifecycle__is_created(l) || l->storing.kind == BOOTSTRAP_JOIN;
    if (!is_new || l->standing.source.seal != 0)
        hold(l, l->now_ms);
    l->backup->archive.due_at_ms = 0;
}

/* Whether this node is sealed although its cluster served when the seal was written. */
static bool is_seal_refuted(const struct lifecycle *l) {
    const struct lifecycle_fence *fence = &l->backup->check.fence;
    return knows_seal(l) && fence->seal.rank != 0 &&
           lifecycle__has_served_at(l, fence->sealed_at_ms);
}

void lifecycle__tend_serving(struct lifecycle *l, bool leads, uint64_t write_count) {
    struct lifecycle_check *c = &l->backup->check;
    if (c->leads != leads)
        lifecycle__forget_neighbors(l);
    c->leads = leads;
    if (is_seal_refuted(l) && c->objection.rank == 0) {
        c->objection = c->fence.seal;
        c->survey_at_ms = l->backup->archive.due_at_ms = 0;
    }
    lifecycle__tend_service(l, write_count, lifecycle_writes(l, l->now_ms) == NODE_WRITES_OPEN);
}

void lifecycle__notice_pause(struct lifecycle *l, uint64_t now_ms) {
    if (!was_paused(l, now_ms))
        return;
    l->backup->service.was_paused = true;
    hold(l, now_ms);
}

uint64_t lifecycle__backup_deadline_ms(const struct lifecycle *l) {
    const struct lifecycle_backup *b = l->backup;
    uint64_t at_ms = b->archive.is_wanted ? b->archive.due_at_ms : UINT64_MAX;
    return b->check.is_held ? least(at_ms, lifecycle__after(l, b->check.held_at_ms, HOLD_RETRIES))
                            : at_ms;
}

static void become_sealed(struct lifecycle *l) {
    if (knows_seal(l))
        return;
    lifecycle__write_note(l, LIFECYCLE_NOTE_SEALED, bytes_of_text("1"));
    l->backup->service.until_at_ms = 0;
    l->backup->check.survey_at_ms = l->backup->archive.due_at_ms = 0;
}

static void unseal(struct lifecycle *l) {
    lifecycle__clear_note(l, LIFECYCLE_NOTE_SEALED);
    l->backup->check.fence = (struct lifecycle_fence){0};
    hold(l, l->now_ms);
}

static void explain_seal(const struct lifecycle *l, char text[static NODE_SEAL_TEXT_BYTES]) {
    const struct lifecycle_fence *fence = &l->backup->check.fence;
    if (!l->status.lineage.is_sealed)
        *text = '\0';
    else if (fence->is_overruled)
        SAY_SEALED(text,
                   "The restore was withdrawn, because cluster " ID " kept running: use that "
                   "cluster. If it is lost too, start these nodes on new data directories",
                   l->standing.source.cluster_id);
    else if (fence->successor_id != 0 || PLANTED(any_seal_advises_rejoin))
        SAY_SEALED(text,
                   "If its successor " ID " is running, join it: start each node once with "
                   "--rejoin, which sets this data aside. To keep this data, run `phalanx recover`",
                   fence->successor_id);
    else if (fence->lacks_folder)
        SAY_SEALED(text, "Check BACKUP_URL, which lacks its folder. If it never accepted a write "
                         "and no other cluster runs, start these nodes on new data directories");
    else if (fence->seal.rank != 0)
        SAY_SEALED(text,
                   "The backup holds no restored cluster. If none is running, lift the seal with "
                   "`phalanx backup unseal $BACKUP_URL " ID "`",
                   fence->seal.rank);
    else
        SAY_SEALED(text, "Keep its data until it has read its backup, which shows whether a "
                         "restored cluster exists: check that BACKUP_URL is set and reachable");
}

/* Members may use different archives, or none. A node waits while more of them have read a seal
 * than have read that there is none. It stores nothing, and looks at its own archive again. */
static void count_sealed_members(struct lifecycle *l) {
    int lead = -(l->standing.is_running && !l->backup->check.lacks_own_folder);
    for (size_t i = 0; i < l->peer_count && !PLANTED(sealed_members_are_ignored); i++)
        if (lifecycle__is_fellow(l, &l->peers[i]))
            lead += l->peers[i].standing.is_sealed - l->peers[i].standing.is_running;
    if (lead <= 0 || knows_seal(l)) {
        l->outvoted_at_ms = 0;
    } else if (l->outvoted_at_ms == 0) {
        l->outvoted_at_ms = l->now_ms;
        l->backup->archive.due_at_ms = 0;
    }
}

/* A node reports its seal only once a crash cannot lose it, or if its disk is full. */
void lifecycle__tend_seal(struct lifecycle *l) {
    struct node_lineage *lineage = &l->status.lineage;
    bool is_storing = l->notes[LIFECYCLE_NOTE_SEALED].write == LIFECYCLE_WRITE_IN_FLIGHT &&
                      !PLANTED(sealed_before_durable);
    lineage->is_sealed = knows_seal(l) && (lineage->is_sealed || !is_storing);
    explain_seal(l, lineage->seal_text);
    if (l->backup->check.is_held &&
        l->now_ms >= lifecycle__after(l, l->backup->check.held_at_ms, HOLD_RETRIES)) {
        l->backup->check.is_held = false;
        lineage->is_unchecked = true;
    }
    l->standing.is_running = lifecycle__is_running(l) && !lineage->is_unchecked && !knows_seal(l) &&
                             !PLANTED(one_sealed_member_decides);
    l->standing.is_sealed = knows_seal(l) && !is_seal_refuted(l);
    l->standing.serving_at_ms = lifecycle__serving_since(l);
    count_sealed_members(l);
    l->status.may_upload =
        l->backup->check.has_visited && lifecycle_writes(l, l->now_ms) == NODE_WRITES_OPEN;
}

/* ---- Visits ---------------------------------------------------------------------------------- */

/* The leader writes heartbeats, and so does a member without a leader, which may be the last with
 * the data. A sealed one writes them to stop a restore that has produced no cluster yet. */
static bool writes_heartbeat(const struct lifecycle *l, bool is_checking) {
    const struct lifecycle_check *c = &l->backup->check;
    bool speaks = (c->leads || !l->has_leader) && !l->standing.is_empty;
    if (knows_seal(l))
        return speaks && c->fence.seal.cluster_id == l->status.cluster_id &&
               c->fence.successor_id == 0;
    if (is_checking)
        return !l->standing.is_empty && !PLANTED(start_writes_no_heartbeat);
    bool is_due = l->now_ms >= lifecycle__after_beats(l, c->beat_at_ms, RARE_BEATS) &&
                  !PLANTED(idle_cluster_is_silent);
    return speaks && (lifecycle__restores_unasked(l) || is_due);
}

/* A restore needs a silent source, so only a gap in the heartbeats can hide a seal. A restore that
 * decided during the gap may write its seal just after it, and die before it withdraws that. */
static bool has_gap_at(const struct lifecycle *l, uint64_t at_ms) {
    return l->backup->check.beat_at_ms == 0 ||
           at_ms > lifecycle__after_beats(l, l->backup->check.beat_at_ms, PAUSE_BEATS);
}

/* A cluster that was restored by hand surveys the archive before its first upload. Otherwise a
 * drill that ends early leaves a folder that cannot be told from a successor. */
static bool may_lack_predecessor(const struct lifecycle *l) {
    const struct node_source *source = &l->standing.source;
    return source->seal == 0 &&
           (l->standing.is_restored || (source->cluster_id != 0 && l->members.count <= 1));
}

void lifecycle__plan_check(struct lifecycle *l, struct node_visit *visit) {
    const struct lifecycle_check *c = &l->backup->check;
    if (c->needs_preview) {
        visit->scope = NODE_SCOPE_SEALS;
        return;
    }
    bool is_checking = c->is_held || l->status.lineage.is_unchecked || c->objection.rank != 0 ||
                       lifecycle__note(l, LIFECYCLE_NOTE_SERVED).len > 0 ||
                       l->outvoted_at_ms != 0 || !(lifecycle__is_running(l) || knows_seal(l));
    bool is_new = !c->has_visited && may_lack_predecessor(l);
    bool surveys = c->leads || is_new || knows_seal(l) || lifecycle__seems_stranded(l) ||
                   lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len > 0;
    visit->writes_heartbeat = writes_heartbeat(l, is_checking);
    if (visit->withdrawn.rank == 0)
        visit->withdrawn = c->objection;
    bool has_gap =
        visit->writes_heartbeat && (has_gap_at(l, l->now_ms) || l->now_ms < c->watch_until_at_ms);
    if (surveys && l->now_ms >= c->survey_at_ms && (!c->is_held || is_new || knows_seal(l)))
        visit->scope = NODE_SCOPE_ALL;
    else if (is_checking || has_gap || !c->has_visited)
        visit->scope = NODE_SCOPE_SEALS;
}

/* The seal on the folder of `cluster`, which may be NULL, if its rank is above `rank`. */
static struct lifecycle_fence fence_of(const struct lifecycle *l,
                                       const struct lifecycle_survey *survey,
                                       const struct node_archived *cluster, uint64_t rank) {
    if (!cluster)
        return (struct lifecycle_fence){0};
    struct lifecycle_fence fence = {.seal = {cluster->activity.cluster_id, cluster->seal},
                                    .sealed_at_ms = cluster->sealed_at_ms};
    const struct node_archived *successor = lifecycle__successor(l, survey, fence.seal.cluster_id);
    if (successor && successor->facts.source.seal > rank) {
        fence.successor_id = successor->activity.cluster_id;
        fence.seal.rank = successor->facts.source.seal;
    }
    bool is_standing = fence.seal.rank > rank && fence.seal.rank != l->backup->check.withdrawn_rank;
    return is_standing ? fence : (struct lifecycle_fence){0};
}

/* A restored cluster also gives way to a later restore of its source, and to the source itself if
 * that has objected before this cluster began its backup. */
static struct lifecycle_fence find_fence(const struct lifecycle *l,
                                         const struct lifecycle_survey *survey) {
    const struct node_source *from = &l->standing.source;
    const struct node_archived *own = lifecycle__archived(survey, l->status.cluster_id);
    struct lifecycle_fence fence = fence_of(l, survey, own, 0);
    if (fence.seal.rank == 0 && from->seal != 0 && !PLANTED(later_restore_is_ignored))
        fence = fence_of(l, survey, lifecycle__archived(survey, from->cluster_id), from->seal);
    fence.is_overruled =
        own && own->is_overruled && !own->has_facts && !PLANTED(objection_is_ignored);
    fence.lacks_folder = !own && from->seal != 0 && lifecycle__archived(survey, from->cluster_id);
    return fence;
}

/* Only an archive that knows this cluster can say that its seal is gone. */
static void take_fence(struct lifecycle *l, const struct lifecycle_survey *survey, bool is_current,
                       bool is_whole) {
    struct lifecycle_check *c = &l->backup->check;
    const struct lifecycle_fence fence = find_fence(l, survey);
    bool is_fenced = fence.seal.rank != 0 || fence.is_overruled;
    c->objection = (struct node_seal){0};
    if (is_whole)
        c->fence = fence;
    if (is_fenced && lifecycle__has_served_at(l, fence.sealed_at_ms) &&
        !PLANTED(seal_stops_running_cluster)) {
        c->objection = fence.seal;
        if (!knows_seal(l))
            lifecycle__confirm_service(l);
    } else if (is_fenced) {
        become_sealed(l);
    } else if (knows_seal(l) && is_whole && lifecycle__archived(survey, l->status.cluster_id)) {
        unseal(l);
    } else if (!knows_seal(l) && is_current) {
        lifecycle__confirm_service(l);
    } else if (l->outvoted_at_ms != 0 && l->backup->archive.began_at_ms >= l->outvoted_at_ms) {
        /* The others reach the store, so a write that this node has accepted proves no outage. */
        l->backup->service.is_confirmed = false;
        lifecycle__clear_note(l, LIFECYCLE_NOTE_SERVED);
    }
    if (is_current && c->objection.rank == 0)
        lifecycle__clear_note(l, LIFECYCLE_NOTE_SERVED);
}

/* A hold begins with a visit that only reads, because a slow PUT could outlast the hold. That visit
 * can find a seal. Only a read after the heartbeat proves that there is none. */
static void take_preview(struct lifecycle *l, const struct lifecycle_survey *survey) {
    const struct lifecycle_fence fence = find_fence(l, survey);
    l->backup->check.needs_preview = false;
    l->backup->archive.due_at_ms = 0;
    if (fence.seal.rank != 0 || fence.is_overruled)
        take_fence(l, survey, false, false);
}

void lifecycle__take_check(struct lifecycle *l, const struct lifecycle_survey *survey) {
    struct lifecycle_check *c = &l->backup->check;
    struct lifecycle_archive *a = &l->backup->archive;
    if (c->needs_preview && a->began_at_ms >= c->held_at_ms) {
        take_preview(l, survey);
        return;
    }
    bool is_whole = !survey->problem && a->visit.scope == NODE_SCOPE_ALL;
    bool is_current = !survey->problem && a->visit.scope != NODE_SCOPE_NOTHING &&
                      (a->began_at_ms >= c->held_at_ms || PLANTED(visit_before_pause_counts));
    bool was_held = c->is_held;
    c->has_visited = true;
    if (!survey->problem && a->visit.withdrawn.rank != 0)
        c->withdrawn_rank = a->visit.withdrawn.rank;
    if (!survey->problem && a->visit.writes_heartbeat) {
        if (has_gap_at(l, l->now_ms))
            c->watch_until_at_ms = lifecycle__after_beats(l, l->now_ms, QUIET_BEATS);
        c->beat_at_ms = a->began_at_ms;
        c->lacks_own_folder = survey->lacks_own_folder;
    }
    if (is_current)
        c->is_held = l->status.lineage.is_unchecked = false;
    if (is_whole)
        lifecycle__observe(l, survey);
    take_fence(l, survey, is_current, is_whole);
    if (c->objection.rank != 0)
        c->survey_at_ms = 0; /* the restored cluster may be running too */
    if (was_held || c->is_held || (c->objection.rank != 0 && a->visit.withdrawn.rank == 0))
        a->due_at_ms = least(a->due_at_ms, lifecycle__after(l, l->now_ms, HELD_VISIT_RETRIES));
    if (is_whole)
        lifecycle__leave_if_empty(l, survey);
}
