/* Findings about a first start that the operator has probably not meant. */
#include "findings/internal.h"

#include <inttypes.h>

void findings__started_alone(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    if (status->lineage.voters_configured > 0)
        findings__find(look, findings__self(look), 0,
                       "%s first started without PEERS or SEEDS, and created a cluster of its "
                       "own, which {has|had} %" PRIu32
                       " of the %zu voters in its settings, and %" PRIu64 " keys%s",
                       status->name, status->voter_count, status->lineage.voters_configured,
                       status->key_count,
                       status->voter_count > 1 ? "{: keep all its voters running|}" : "");
}

void findings__volume_missing(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    if (status->lineage.may_lack_volume)
        findings__find(look, findings__self(look), 0,
                       "%s started with an empty DATA_DIR on the system disk, and replaced the "
                       "member of the same name: its volume {may not be|may not have been} mounted",
                       status->name);
}
