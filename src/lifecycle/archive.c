/* What a node does about a backup of an older cluster with its label.
 *
 * With BACKUP_RESTORE=auto, one blank node restores it and restarts, and then gets its cluster like
 * any restored node. Otherwise an empty cluster starts, and reports what it has replaced. */
#include "lifecycle/internal.h"

#include <stdio.h>

/* In multiples of retry_ms. A running cluster writes a heartbeat every SURVEY_RETRIES. */
#define SURVEY_RETRIES 25
#define QUIET_RETRIES (3 * SURVEY_RETRIES)
#define SLOW_RETRIES 300 /* between two replays, and between two surveys of a serving node */

/* ---- When the archive matters ---------------------------------------------------------------- */

void lifecycle__note_empty(struct lifecycle *l) {
    bool is_created =
        l->storing.kind == BOOTSTRAP_FOUND || (l->first_index == 1 && l->last_index == 1);
    l->archive.due_at_ms = 0;
    if (is_created && l->config.has_backup && !l->standing.is_restored &&
        lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len == 0 && !PLANTED(empty_cluster_is_silent))
        lifecycle__write_note(l, LIFECYCLE_NOTE_EMPTY, bytes_of_text("1"));
}

static bool may_have_replaced(const struct lifecycle *l) {
    return l->config.has_backup && l->status.phase == LIFECYCLE_SERVING &&
           lifecycle__note(l, LIFECYCLE_NOTE_EMPTY).len > 0;
}

static bool has_no_cluster_in_sight(const struct lifecycle *l) {
    for (size_t i = 0; i < l->peer_count; i++)
        if (l->peers[i].standing.is_restored && lifecycle__is_expected(l, &l->peers[i]))
            return false;
    return l->status.phase == LIFECYCLE_BLANK && bootstrap_is_free(l->bootstrap);
}

static bool is_first_of_its_name(const struct lifecycle *l, size_t place) {
    for (size_t i = 0; i < place; i++)
        if (strcmp(l->peers[i].name, l->peers[place].name) == 0)
            return false;
    return strcmp(l->name, l->peers[place].name) != 0;
}

/* An unreachable member is not a lost one: each has to be here, and blank. */
static bool are_all_lost(const struct lifecycle *l) {
    size_t count = 1;
    for (size_t i = 0; i < l->peer_count; i++)
        count += lifecycle__is_expected(l, &l->peers[i]) && is_first_of_its_name(l, i);
    return (count >= l->config.expect || PLANTED(unreachable_is_lost)) &&
           has_no_cluster_in_sight(l);
}

bool lifecycle__awaits_backup(const struct lifecycle *l) {
    return l->standing.restores_backup &&
           !(l->archive.is_known && l->archive.survey.cluster_id == 0);
}

const struct lifecycle_known *lifecycle__restorer(const struct lifecycle *l) {
    const struct lifecycle_known *first = NULL;
    for (size_t i = 0; i < l->peer_count; i++) {
        const struct lifecycle_known *peer = &l->peers[i];
        if (peer->standing.restores_backup && lifecycle__is_expected(l, peer) &&
            peer->id < (first ? first->id : l->self))
            first = peer;
    }
    return first;
}

/* ---- Jobs ------------------------------------------------------------------------------------ */

static void begin(struct lifecycle *l, enum lifecycle_job job) {
    l->archive.job = job;
    l->archive.began_at_ms = l->now_ms;
    lifecycle__do(l, (struct lifecycle_action){.kind = job == LIFECYCLE_JOB_SURVEY
                                                           ? LIFECYCLE_ACTION_SURVEY
                                                           : LIFECYCLE_ACTION_REPLAY_BACKUP,
                                               .cluster_id = l->archive.survey.cluster_id});
}

/* What a survey has found counts only as long as all nodes stay blank. */
void lifecycle__tend_archive(struct lifecycle *l) {
    struct lifecycle_archive *a = &l->archive;
    a->is_wanted = may_have_replaced(l) || (l->standing.restores_backup && are_all_lost(l));
    if (!a->is_wanted && a->job == LIFECYCLE_JOB_NONE)
        *a = (struct lifecycle_archive){0};
    if (a->is_wanted && a->job == LIFECYCLE_JOB_NONE && l->now_ms >= a->due_at_ms)
        begin(l, LIFECYCLE_JOB_SURVEY);
}

static void take(struct lifecycle *l, const struct lifecycle_survey *survey, uint64_t retries) {
    struct lifecycle_archive *a = &l->archive;
    CHECK(a->job != LIFECYCLE_JOB_NONE);
    bool was_known = a->is_known;
    a->job = LIFECYCLE_JOB_NONE;
    a->due_at_ms = l->now_ms + retries * l->config.retry_ms;
    a->is_known = !survey->problem || PLANTED(unreachable_archive_is_empty);
    (void)snprintf(a->problem, sizeof a->problem, "%s", survey->problem ? survey->problem : "");
    if (!was_known || survey->pulse != a->survey.pulse ||
        survey->cluster_id != a->survey.cluster_id) {
        a->is_written = was_known;
        a->changed_at_ms = l->now_ms;
    }
    a->survey = *survey;
    a->survey.problem = NULL;
    a->is_quiet = a->is_known && survey->cluster_id != 0 &&
                  (a->began_at_ms >= a->changed_at_ms + QUIET_RETRIES * l->config.retry_ms ||
                   PLANTED(restore_beside_heartbeat));
}

static void report_replaced(struct lifecycle *l, const struct lifecycle_survey *survey) {
    l->status.replaced_cluster_id = survey->cluster_id;
    l->status.replaced_revision = survey->revision;
    if (survey->cluster_id == 0)
        lifecycle__write_note(l, LIFECYCLE_NOTE_EMPTY, (struct bytes){0});
}

void lifecycle__surveyed(struct lifecycle *l, const struct lifecycle_survey *survey) {
    const struct lifecycle_archive *a = &l->archive;
    bool is_report = may_have_replaced(l) && !survey->problem;
    take(l, survey, is_report ? SLOW_RETRIES : SURVEY_RETRIES);
    if (is_report && survey->cluster_id != l->status.cluster_id) /* it may predate the cluster */
        report_replaced(l, survey);
    else if (a->is_quiet && l->standing.restores_backup && are_all_lost(l) &&
             !lifecycle__restorer(l))
        begin(l, LIFECYCLE_JOB_REPLAY);
}

/* A replay can take long. Meanwhile the old cluster may have come back. */
enum status lifecycle__backup_replayed(struct lifecycle *l, const struct lifecycle_survey *survey) {
    take(l, survey, survey->problem ? SLOW_RETRIES : SURVEY_RETRIES);
    if (!l->archive.is_quiet || !has_no_cluster_in_sight(l))
        return STATUS_STALE;
    lifecycle__stop(l, LIFECYCLE_REASON_RESTORED);
    return STATUS_OK;
}
