/* What a running cluster learns from the other clusters in its archive: the facts that it has to
 * record for a later restore, and what it has to report. */
#include "lifecycle/backup.h"

/* Surveys run this many times as often while their result may change at any moment. */
#define HURRY 6

/* How long a stopped cluster of another label is reported. It may be a retired neighbor. */
#define FOREIGNER_SHOWN_MS (UINT64_C(24) * 3600 * 1000)

/* ---- An empty cluster ------------------------------------------------------------------------ */

bool lifecycle__is_created(const struct lifecycle *l) {
    return l->storing.kind == BOOTSTRAP_FOUND || (l->first_index == 1 && l->last_index == 1);
}

void lifecycle__note_empty(struct lifecycle *l) {
    if (lifecycle__is_created(l) && l->config.has_backup && !l->standing.is_restored &&
        lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len == 0 && !PLANTED(empty_cluster_is_silent))
        lifecycle__write_note(l, LIFECYCLE_NOTE_EMPTY, bytes_of_text("1"));
}

/* Returns since when no cluster with this label has written. 0: one has, or the table is full. */
static uint64_t silent_since(struct lifecycle *l, const struct lifecycle_survey *survey,
                             uint64_t label) {
    uint64_t pulse = 0;
    for (size_t i = 0; i < survey->count; i++)
        if (survey->clusters[i].facts.label == label)
            pulse += lifecycle__pulse(&survey->clusters[i]);
    for (size_t i = 0; i < LIFECYCLE_NEIGHBORS_MAX; i++) {
        struct lifecycle_foreigner *known = &l->backup->check.foreigners[i];
        if (known->seen_at_ms == 0)
            *known = (struct lifecycle_foreigner){label, pulse, l->now_ms};
        if (known->label == label)
            return known->pulse == pulse ? known->seen_at_ms : 0;
    }
    return 0;
}

/* A cluster of another label that still writes only shares the archive. One that has stopped may be
 * what the operator wanted to restore. Sets `*is_pending` if it is too early to tell. */
static const struct node_archived *find_stopped_foreigner(struct lifecycle *l,
                                                          const struct lifecycle_survey *survey,
                                                          bool *is_pending) {
    const struct node_archived *found = NULL;
    for (size_t i = 0; i < survey->count; i++) {
        const struct node_archived *cluster = &survey->clusters[i];
        if (!cluster->is_complete || cluster->activity.cluster_id == l->status.cluster_id ||
            lifecycle__fit(l, survey, cluster) != LIFECYCLE_FIT_FOREIGN)
            continue;
        uint64_t since_ms = silent_since(l, survey, cluster->facts.label);
        if (since_ms == 0 || l->now_ms >= since_ms + FOREIGNER_SHOWN_MS)
            continue;
        if (!lifecycle__is_quiet(l, cluster, since_ms))
            *is_pending = true;
        else if (!found || cluster->activity.revision > found->activity.revision)
            found = cluster;
    }
    return found;
}

static void report_replaced(struct lifecycle *l, const struct lifecycle_survey *survey,
                            const struct node_archived *same_label) {
    if (lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len == 0)
        return;
    const struct node_archived *older = same_label;
    bool is_pending = false;
    if (!older && lifecycle__restores_unasked(l))
        older = find_stopped_foreigner(l, survey, &is_pending);
    l->status.lineage.replaced_id = older ? older->activity.cluster_id : 0;
    l->status.lineage.replaced_revision = older ? older->activity.revision : 0;
    l->status.lineage.has_other_label = older != same_label;
    if (!older && !is_pending)
        lifecycle__write_note(l, LIFECYCLE_NOTE_EMPTY, (struct bytes){0});
}

/* ---- Clusters that still write --------------------------------------------------------------- */

/* A sealed cluster accepts no writes. Without an automatic restore, clusters with different
 * derived labels may share an archive. */
static bool is_rival(const struct lifecycle *l, const struct node_archived *cluster) {
    if (cluster->seal != 0)
        return false;
    return lifecycle__restores_unasked(l) || cluster->facts.label == l->status.facts.label ||
           cluster->facts.source.cluster_id == l->status.cluster_id ||
           cluster->activity.cluster_id == l->standing.source.cluster_id;
}

static bool is_neighbor(const struct lifecycle *l, const struct lifecycle_survey *survey,
                        const struct node_archived *cluster) {
    uint64_t id = cluster->activity.cluster_id;
    return id != l->status.cluster_id && !lifecycle__is_trace(cluster) &&
           lifecycle__fit(l, survey, cluster) == LIFECYCLE_FIT_SAME &&
           (cluster->seal == 0 || id == l->standing.source.cluster_id);
}

static struct lifecycle_neighbor follow(struct lifecycle *l, const struct node_archived *cluster) {
    const struct lifecycle_neighbor seen = {.cluster_id = cluster->activity.cluster_id,
                                            .pulse = lifecycle__pulse(cluster),
                                            .changed_at_ms = l->now_ms,
                                            .has_written = l->backup->check.has_neighbors};
    for (size_t i = 0; i < LIFECYCLE_NEIGHBORS_MAX; i++) {
        const struct lifecycle_neighbor *known = &l->backup->check.neighbors[i];
        if (known->cluster_id == seen.cluster_id && known->pulse == seen.pulse)
            return *known;
    }
    return seen;
}

/* A test restore may keep running after production is lost. It counts as a successor only if
 * clients write to it after the loss, or if production had stopped before the test began. */
static bool outlives(const struct node_archived *own, const struct node_archived *silent,
                     int64_t revision_before) {
    const struct node_activity *seen = &own->facts.predecessor;
    return silent->activity.cluster_id == seen->cluster_id &&
           (lifecycle__is_silent(silent, seen) ||
            (silent->seal == 0 && own->activity.revision > revision_before));
}

/* Updates the activity of all neighbors. Returns whether a rival cluster may be running. */
static bool follow_all(struct lifecycle *l, const struct lifecycle_survey *survey,
                       const struct node_archived *own) {
    struct lifecycle_neighbor neighbors[LIFECYCLE_NEIGHBORS_MAX] = {0};
    size_t count = 0;
    bool is_any_running = false;
    l->status.lineage.rival_id = 0;
    for (size_t i = 0; i < survey->count && count < LIFECYCLE_NEIGHBORS_MAX; i++) {
        const struct node_archived *cluster = &survey->clusters[i];
        if (!is_neighbor(l, survey, cluster))
            continue;
        struct lifecycle_neighbor *n = &neighbors[count++];
        *n = follow(l, cluster);
        if (lifecycle__is_quiet(l, cluster, n->changed_at_ms)) {
            l->status.facts.has_outlived |= own && outlives(own, cluster, n->own_revision);
            continue;
        }
        n->own_revision = own ? own->activity.revision : 0;
        is_any_running |= is_rival(l, cluster);
        if (n->has_written && is_rival(l, cluster))
            l->status.lineage.rival_id = n->cluster_id;
    }
    memcpy(l->backup->check.neighbors, neighbors, sizeof neighbors);
    l->backup->check.has_neighbors = true;
    return is_any_running;
}

void lifecycle__forget_neighbors(struct lifecycle *l) {
    memset(l->backup->check.neighbors, 0, sizeof l->backup->check.neighbors);
    l->backup->check.has_neighbors = false;
    l->backup->check.survey_at_ms = 0;
    l->status.lineage.rival_id = l->status.lineage.candidate_id = 0;
}

/* ---- A later restore ------------------------------------------------------------------------- */

static void record_predecessor(struct lifecycle *l, const struct lifecycle_survey *survey,
                               struct lifecycle_choice others) {
    struct node_facts *facts = &l->status.facts;
    const struct node_source *source = &l->standing.source;
    if (facts->has_predecessor || source->seal != 0 ||
        (source->cluster_id == 0 && !l->standing.is_restored))
        return;
    const struct node_archived *from = lifecycle__archived(survey, source->cluster_id);
    facts->has_predecessor = true;
    if (others.first)
        facts->predecessor =
            from && others.second == from ? from->activity : others.first->activity;
    if (from)
        facts->source_then = from->activity;
}

static uint64_t other_candidate(const struct lifecycle *l, const struct lifecycle_survey *survey) {
    const struct lifecycle_choice choice = lifecycle__choose(l, survey, 0);
    bool is_own = choice.first && choice.first->activity.cluster_id == l->status.cluster_id;
    const struct node_archived *other = is_own ? choice.second : choice.first;
    return other ? other->activity.cluster_id : 0;
}

void lifecycle__observe(struct lifecycle *l, const struct lifecycle_survey *survey) {
    struct node_lineage *lineage = &l->status.lineage;
    const struct node_archived *own = lifecycle__archived(survey, l->status.cluster_id);
    const struct lifecycle_choice others = lifecycle__choose(l, survey, l->status.cluster_id);
    report_replaced(l, survey, others.first);
    record_predecessor(l, survey, others);
    bool is_hurried = follow_all(l, survey, own);
    bool is_settled = lifecycle__restores_unasked(l) && own && own->is_complete && !is_hurried;
    lineage->candidate_id = is_settled ? other_candidate(l, survey) : 0;
    uint64_t visits = is_hurried || lineage->is_sealed ? survey->cost / HURRY : survey->cost;
    l->backup->check.survey_at_ms =
        lifecycle__after_beats(l, l->backup->archive.began_at_ms, visits);
}
