/* Schedules visits (rounds of reads and writes) to the backup archive, one at a time. restore.c
 * plans them for a node without a cluster, and seal.c for a serving node. */
#include "lifecycle/backup.h"

#include <stdlib.h>

struct lifecycle_backup *lifecycle__backup_new(void) {
    return calloc(1, sizeof(struct lifecycle_backup));
}

static bool is_wanted(const struct node_visit *visit) {
    return visit->withdrawn.cluster_id != 0 || visit->writes_heartbeat ||
           visit->scope != NODE_SCOPE_NOTHING;
}

void lifecycle__tend_archive(struct lifecycle *l) {
    struct lifecycle_archive *a = &l->backup->archive;
    a->is_wanted = false;
    if (!l->config.has_backup || !l->is_started || l->is_closed ||
        l->status.reason == LIFECYCLE_REASON_RESTORED)
        return;
    struct node_visit visit = {.cluster_id = l->status.cluster_id, .source = l->standing.source};
    lifecycle__plan_restore(l, &visit);
    if (l->status.phase == LIFECYCLE_SERVING)
        lifecycle__plan_check(l, &visit);
    a->is_wanted = is_wanted(&visit) && !a->is_visiting;
    if (!a->is_wanted || l->now_ms < a->due_at_ms)
        return;
    a->is_wanted = false;
    a->is_visiting = true;
    a->visit = visit;
    a->began_at_ms = l->now_ms;
    lifecycle__do(l, (struct lifecycle_action){.kind = LIFECYCLE_ACTION_VISIT, .visit = &a->visit});
}

void lifecycle__visited(struct lifecycle *l, const struct lifecycle_survey *survey) {
    struct lifecycle_archive *a = &l->backup->archive;
    CHECK(a->is_visiting);
    a->is_visiting = false;
    a->due_at_ms = lifecycle__after_beats(l, l->now_ms, 1);
    (void)snprintf(a->problem, sizeof a->problem, "%s", survey->problem ? survey->problem : "");
    l->status.facts.label = survey->label;
    l->status.facts.label_kind = l->config.has_set_label ? NODE_LABEL_SET : NODE_LABEL_DERIVED;
    l->status.facts.is_silent_when_idle = !lifecycle__restores_unasked(l);
    l->status.facts.heartbeat_ms = l->config.heartbeat_ms;
    lifecycle__take_restore_survey(l, survey);
    if (l->status.phase != LIFECYCLE_SERVING)
        return;
    if (a->visit.cluster_id != 0)
        lifecycle__take_check(l, survey);
    else
        a->due_at_ms = 0; /* the visit began before the node had a cluster */
}
