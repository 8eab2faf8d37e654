/* Findings about other clusters in the backup archive: seals, rivals and restore candidates. */
#include "base/date.h"
#include "findings/internal.h"

#include <inttypes.h>

/* Outlasts a long weekend. The alert in deploy/alerts.yaml has the same limit. */
#define RESTORED_SHOWN_MS (UINT64_C(5) * 24 * 3600 * 1000)

void findings__sealed(struct findings_look *look) {
    const struct node_lineage *lineage = &look->view->status->lineage;
    if (lineage->is_sealed)
        findings__find(look, NULL, 0, "%s", lineage->seal_text);
}

void findings__replaced(struct findings_look *look) {
    const struct node_lineage *lineage = &look->view->status->lineage;
    if (lineage->has_other_label)
        findings__find(look, NULL, 0,
                       "this cluster started empty: the backup {holds|held} the stopped cluster "
                       "%016" PRIx64 ", up to revision %" PRId64 ", but under another label "
                       "(CLUSTER; with Helm, the release's name and namespace)",
                       lineage->replaced_id, lineage->replaced_revision);
    else if (lineage->replaced_id != 0)
        findings__find(look, NULL, 0,
                       "this cluster started empty, but the backup {holds|held} cluster %016" PRIx64
                       ", up to revision %" PRId64
                       ": restore it, or move its folder out of BACKUP_URL if it is obsolete",
                       lineage->replaced_id, lineage->replaced_revision);
}

void findings__archive_shared(struct findings_look *look) {
    const struct node_lineage *lineage = &look->view->status->lineage;
    if (lineage->rival_id != 0 && !lineage->is_sealed)
        findings__find(look, NULL, 0,
                       "cluster %016" PRIx64 " {writes|wrote} to the same backup under the same "
                       "label: stop one of the two clusters, or give it another BACKUP_URL",
                       lineage->rival_id);
}

void findings__restore_at_risk(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    if (status->lineage.is_sealed)
        return;
    if (status->lineage.is_unchecked)
        findings__find(look, findings__self(look), 0,
                       "%s {serves|served} although it could not check in BACKUP_URL whether an "
                       "automatic restore has replaced its cluster",
                       status->name);
    else if (status->lineage.candidate_id != 0)
        findings__find(look, NULL, 0,
                       "an automatic restore would not choose this cluster, as the backup also "
                       "{holds|held} cluster %016" PRIx64 ": move that folder out of BACKUP_URL if "
                       "it is obsolete",
                       status->lineage.candidate_id);
}

void findings__restored(struct findings_look *look) {
    const struct node_restore *restore = &look->view->status->lineage.restore;
    char date[DATE_TEXT_BYTES];
    if (restore->done_at_ms == 0 ||
        look->view->report->unix_ms > restore->done_at_ms + RESTORED_SHOWN_MS)
        return;
    findings__find(
        look, NULL, 0,
        "the cluster was restored automatically from its backup, to %s (revision %" PRId64
        "): any later writes were lost",
        date_print(date, restore->point_at_ms), restore->revision);
}

void findings__voters_missing(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    const char *name = status->lineage.outsider;
    if (status->role != NODE_LEADER || status->lineage.voters_expected == 0)
        return;
    if (*name)
        findings__find(look, NULL, 0,
                       "the restored cluster {has|had} %" PRIu32 " of %zu voters: run `phalanx "
                       "member add %s`, then `phalanx member promote %s`",
                       status->voter_count, status->lineage.voters_expected, name, name);
    else
        findings__find(look, NULL, 0,
                       "the restored cluster {has|had} %" PRIu32
                       " of %zu voters%s: start or convert the others",
                       status->voter_count, status->lineage.voters_expected,
                       status->voter_count < 3 ? ", too few to tolerate a failure" : "");
}
