/* Findings about a node's disk space and storage quota. */
#include "base/excess.h"
#include "base/text.h"
#include "findings/internal.h"
#include "findings/limits.h"

#include <inttypes.h>

/* Continues a sentence about the quota. */
static const char *obstacle_text(const struct node_status *status) {
    switch (status->defragment_obstacle) {
    case NODE_DEFRAGMENT_UNHINDERED: break;
    case NODE_DEFRAGMENT_OFF:
        return "{; defragmentation would free space, but STATE_AUTO_DEFRAG is off: run `phalanx "
               "defrag`|}";
    case NODE_DEFRAGMENT_NO_SPACE:
        return "{; defragmentation would free space, but the disk cannot hold a copy of the state: "
               "extend the volume|}";
    case NODE_DEFRAGMENT_FAILED:
        return "{; defragmentation would free space, but the last attempt failed: see the node's "
               "log|}";
    }
    return node_status_is_over_quota(status) ? "{; `phalanx du` shows what fills it|}" : "";
}

void findings__disk_full(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    char quota[TEXT_SIZE_BYTES];
    if (node_status_is_over_quota(status)) {
        look->section = "data";
        look->figure = NODE_QUOTA_FIGURE;
        findings__find(look, findings__self(look), 0,
                       "%s {exceeds|exceeded} its storage quota of %s and {refuses|refused} puts%s",
                       status->name, text_print_size(quota, status->state_bytes_max),
                       obstacle_text(status));
    } else if (status->disk_is_full) {
        findings__find(look, findings__self(look), 0, "%s {has|had} no disk space left for writes",
                       status->name);
    }
}

/* History that gives way fills the quota by design, so it does not count. */
void findings__quota(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    char quota[TEXT_SIZE_BYTES];
    if (status->state_bytes_max == 0 || node_status_is_over_quota(status))
        return;
    uint64_t kept_bytes = excess(status->state_used_bytes, look->view->report->expendable_bytes);
    uint64_t percent = kept_bytes * 100 / status->state_bytes_max;
    if (percent >= LIMIT_QUOTA_PERCENT)
        findings__find(look, findings__self(look), percent,
                       "%s {uses|used} %" PRIu64 " %% of its storage quota of %s%s", status->name,
                       percent, text_print_size(quota, status->state_bytes_max),
                       obstacle_text(status));
}

/* A volume can be nearly full without filling up. */
void findings__disk_low(struct findings_look *look) {
    const struct node_member *self = findings__self(look);
    const struct node_status *status = look->view->status;
    char size[TEXT_SIZE_BYTES];
    if (!self || (status->disk_is_full && !node_status_is_over_quota(status)))
        return;
    uint64_t free_bytes = self->digest.resources.disk_free_bytes;
    uint64_t total_bytes = self->digest.resources.disk_total_bytes;
    if (free_bytes >= least(total_bytes, LIMIT_DISK_FREE_GB * UINT64_C(1000000000)))
        return;
    uint64_t percent = (total_bytes - free_bytes) * 100 / total_bytes;
    if (percent >= LIMIT_DISK_PERCENT)
        findings__find(look, self, percent, "%s's disk {is|was} %" PRIu64 " %% full, with %s free",
                       self->name, percent, text_print_size(size, free_bytes));
}

void findings__no_repair_space(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    char size[TEXT_SIZE_BYTES];
    if (status->copy_missing_bytes > 0 && !status->lacks_snapshot_space)
        findings__find(look, findings__self(look), status->copy_missing_bytes,
                       "%s {lacks|lacked} %s of disk space for a second copy of the state, which a "
                       "snapshot, a restore or a defragmentation needs",
                       status->name, text_print_size(size, status->copy_missing_bytes));
}

void findings__snapshot_no_space(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    if (status->lacks_snapshot_space)
        findings__find(look, findings__self(look), 0,
                       "%s {cannot|could not} catch up: its disk {has|had} no space for the "
                       "snapshot that it {needs|needed}",
                       status->name);
}

void findings__history_short(struct findings_look *look) {
    const struct node_status *status = look->view->status;
    char reach[TEXT_DURATION_BYTES];
    bool is_known = status->history_ms > 0;
    if (status->early_compactions_total > findings__before(look, 60)->early_compactions)
        findings__find(look, findings__self(look), 0,
                       "%s compacted history early for lack of space%s%s: only the backup can undo "
                       "deletes up to revision %" PRId64,
                       status->name, is_known ? ", so it {reaches|reached} back " : "",
                       is_known ? text_print_duration(reach, status->history_ms) : "",
                       status->compact_revision);
}

void findings__disk_fills(struct findings_look *look) {
    const struct node_member *self = findings__self(look);
    uint64_t full_in_ms = self ? self->digest.resources.disk_full_in_ms : NODE_UNKNOWN;
    char in[TEXT_DURATION_BYTES];
    if (full_in_ms < (uint64_t)LIMIT_DISK_HOURS * 3600000)
        findings__find(look, self, UINT64_MAX - full_in_ms,
                       "%s's disk {will be|would have been} full in %s", self->name,
                       text_print_duration(in, full_in_ms));
}
