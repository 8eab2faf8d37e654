/* Continuous backup of a running node. The leader uploads its applied entries each second, takes
 * bases, prunes and verifies. Other members upload entries only while no leader does, and when they
 * stop. Committed entries are equal everywhere, so several uploaders only overlap.
 *
 * Two threads do the work. Call these functions on the thread that runs the replica. Only
 * backup_uploader_free() waits for the store. */
#ifndef PHALANX_BACKUP_UPLOADER_H
#define PHALANX_BACKUP_UPLOADER_H

#include "backup/archive.h"
#include "node/backup_taking.h"
#include "node/node_report.h"
#include "runtime/state_ref.h"

/* The pointers are borrowed until backup_uploader_free(). */
struct backup_uploader_config {
    struct backup_location location;
    uint64_t retention_ms;       /* 0: delete nothing */
    uint64_t verify_interval_ms; /* 0: only after a fault, and on request */
    const char *label;           /* the cluster's label */
    const char *data_dir;
    struct store_log *log;
    struct state_refs *states;
};

struct backup_uploader;

/* Logs a failure. */
enum status backup_uploader_new(const struct backup_uploader_config *config,
                                struct backup_uploader **ret_uploader);

/* Tries for a few seconds to upload the remaining entries. */
void backup_uploader_free(struct backup_uploader *uploader);

/* The replica after a step. */
struct backup_step {
    uint64_t began_at_ms; /* since 1970 */
    const struct kv_meta *meta;
    const struct node_status *status;
    bool leads;
    const struct node_facts *facts; /* NULL: a cluster without a base must not begin to upload */
    uint64_t confirmed; /* a quorum has confirmed the leader since this question was returned */
};

/* Returns the index after which the log is still needed. */
raft_index backup_uploader_step(struct backup_uploader *uploader, const struct backup_step *step);

/* The number of the uploader's latest question whether this node still leads, as of the last
 * step. It grows with each new question. */
uint64_t backup_uploader_question(const struct backup_uploader *uploader);

/* Whether a base waits for the state to be flushed, as of the last step. */
bool backup_uploader_awaits_flush(const struct backup_uploader *uploader);

/* Any thread, on the leader. Ticket 0 requests a base; any other polls that request's progress. */
void backup_uploader_take(struct backup_uploader *uploader, uint64_t ticket,
                          struct node_backup_taking *ret_taking);

/* Asks for a base that includes all applied entries. If this node does not lead, it takes that base
 * when it does, unless the archive has one by then. */
void backup_uploader_renew_base(struct backup_uploader *uploader);

/* Records why this node could not write the heartbeat, for its reports. NULL: it could. */
void backup_uploader_note_heartbeat(struct backup_uploader *uploader, const char *problem);

/* Learn the leader's progress from the report's members, and fill in this node's. */
void backup_uploader_report(struct backup_uploader *uploader, struct node_report *report);

#endif
